// Encodes and decodes the versions of keys, the revision index and the applied record.
// record_kinds.h lists all kinds of record in the kv column family.
//
// Keys (docs/reference/on-disk-format.md has all of them). The first byte is the kind of record,
// so that `ldb` output can be read by eye:
//
//   "a"                                                 the applied record, one
//   "d" escaped-key 00 01  ^revision(8) ^sub(4)         one version of a key, newest first
//   "r" revision(8) sub(4)                              which key changed in that revision
//   "v" and the rest of a "d" key                       a large value (value_record.h)
//
// Numbers in keys are big-endian; ^ means every bit inverted, so that a higher number sorts first.
// A zero byte in a user key is written 00 FF, and the key ends with 00 01. So encoded keys sort
// like the user keys, none is a prefix of another, and keys that start with the same bytes still
// stand together.
//
// Every record starts the same way:
//
//   0   u8   format version (1; in the applied record up to 6)
//   1   u32  CRC32C, little-endian, of: the record's key, byte 0, and everything from byte 5 on
//   5   ...  the body
//
// The checksum covers the key, so that a record found under another key is detected.
//
//   a   u64 x 8: index, term, revision, compact revision, compacted-to, clock in ms, number of
//       sessions, bumped-to; little-endian. Version 2 adds the two session limits, 3 the numbers
//       of leases that exist and that were granted, 4 the auth revision, and 6 two bytes:
//       whether a raise is awaited, and the layout of values
//   d   u8 flags (bit 0: tombstone). A tombstone ends here. Else: varint (revision in the key -
//       create revision), varint version, varint lease, the value's bytes
//   r   u8 flags (bit 0: tombstone; bit 1: there is a previous version). With bit 1: varint
//       (revision in the key - its revision), varint its sub. Then the key's bytes, not escaped
//
// `r` names the version that its change replaced. So compaction can remove old versions by reading
// only the revision index in order, without a seek into `d` for each of them, and a watch finds the
// previous value with one Get.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/types.h"
#include "store/engine/kv_kinds.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

inline constexpr uint8_t kRecordVersion = 1;
// The later versions of the applied record. A store writes the last one. A snapshot has no layout, and
// takes the lowest version that has all its fields.
inline constexpr uint8_t kAppliedVersionWithLimits = 2;     // the limits are not the defaults
inline constexpr uint8_t kAppliedVersionWithLeases = 3;     // a lease was ever granted
inline constexpr uint8_t kAppliedVersionWithAuth = 4;       // there was a user or a role
inline constexpr uint8_t kAppliedVersionAwaitingRaise = 5;  // has the fields of version 4
inline constexpr uint8_t kAppliedVersionWithLayout = 6;

// Says when a version was written: the store's revision, and the place within the transaction.
struct Revision {
  int64_t main = 0;  // 0: none
  uint32_t sub = 0;

  bool none() const { return main == 0; }
  auto operator<=>(const Revision&) const = default;
};

// Returns the highest Revision within `main`, to find the newest version at or below `main`.
inline Revision LastOf(int64_t main) { return {main, UINT32_MAX}; }

// --- Keys ---

inline constexpr size_t kRevisionBytes = 12;

std::string AppliedKey();

// Appends the prefix that all versions of `user_key` share: "d", the escaped key and its end mark.
void AppendDataPrefix(std::string* out, std::string_view user_key);
std::string DataPrefix(std::string_view user_key);
// Returns "d" and the escaped `prefix` without an end mark. If a user key starts with `prefix`, its
// data keys start with these bytes.
std::string DataKeysStartingWith(std::string_view prefix);
// Appends the inverted revision to a data prefix.
void AppendInvertedRevision(std::string* out, Revision revision);
std::string DataKey(std::string_view user_key, Revision revision);
// Returns the part of a well-formed data key that all versions of the user key share.
inline std::string_view DataPrefixOf(std::string_view data_key) {
  return data_key.substr(0, data_key.size() - kRevisionBytes);
}
// Returns the revision in a data key, or none if the key is too short to have one.
Revision DataKeyRevision(std::string_view data_key);
// Splits a data key into user key and revision. Returns kCorruption if `data_key` is not a data
// key.
Status DecodeDataKey(std::string_view data_key, std::string* user_key, Revision* revision);

std::string RevisionKey(Revision revision);
Status DecodeRevisionKey(std::string_view revision_key, Revision* revision);

// --- Records ---
//
// Encoders replace `out`. Decoders return kCorruption for a wrong checksum, an unknown version or a
// malformed body; the message names the key and what is wrong. The views they return point into
// `bytes`.

struct DataRecord {
  bool tombstone = false;
  int64_t create_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;
  std::string_view value = {};
};

// Encodes one version of a key. `data_key` is the record's key; its revision must be
// `mod_revision`.
void EncodeDataRecord(std::string_view data_key, int64_t mod_revision, const DataRecord& record,
                      std::string* out);
// Encodes as EncodeDataRecord does, without copying the value. The record is `out` followed by the
// returned bytes.
std::string_view EncodeDataRecordHead(std::string_view data_key, int64_t mod_revision,
                                      const DataRecord& record, std::string* out);
Status DecodeDataRecord(std::string_view data_key, std::string_view bytes, DataRecord* record);
// Does the same for a record whose checksum is known to be right, without reading its value.
Status DecodeCheckedDataRecord(std::string_view data_key, std::string_view bytes,
                               DataRecord* record);

struct RevisionRecord {
  bool tombstone = false;
  Revision previous = {};  // the version this change replaced; none if the key did not exist
  std::string_view user_key = {};
};

void EncodeRevisionRecord(std::string_view revision_key, Revision revision,
                          const RevisionRecord& record, std::string* out);
Status DecodeRevisionRecord(std::string_view revision_key, std::string_view bytes,
                            RevisionRecord* record);

std::string EncodeAppliedRecord(const AppliedRecord& record);
StatusOr<AppliedRecord> DecodeAppliedRecord(std::string_view bytes);

// Encodes a record without a body, whose key says everything: a key attached to a lease, an alarm,
// or the time of a session.
std::string EncodeEmptyRecord(std::string_view key);
Status DecodeEmptyRecord(std::string_view key, std::string_view bytes);

// Checks what every record must satisfy: a known version and a right checksum.
Status CheckRecord(std::string_view key, std::string_view bytes);

// Formats bytes for people: printable ASCII as it is, the rest as \xNN, cut at 80 bytes.
std::string Printable(std::string_view bytes);

}  // namespace raftkv::store
