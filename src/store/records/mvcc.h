// Encodes and decodes the keys of the kv column family, and the records under them.
//
// Keys (docs/reference/on-disk-format.md has the same table). The first byte is the kind of record, so that
// `ldb` output can be read by eye:
//
//   "a"                                                 the applied record, one
//   "c"                                                 the configuration, one
//   "d" escaped-key 00 01  ^revision(8) ^sub(4)         one version of a key, newest first
//   "h"                                                 authentication, on or off, one (auth.h)
//   "k" lease id(8) key                                 a key attached to a lease (lease.h)
//   "l" lease id(8)                                     a lease (lease.h)
//   "m" node id(8)                                      a member's published attributes
//   "o" name                                            a role (auth.h)
//   "r" revision(8) sub(4)                              which key changed in that revision
//   "s" client id                                       a client session
//   "u" name                                            a user (auth.h)
//   "w" member id(8) type(1)                            an alarm that is raised
//   "x" second(8) client id                             sessions by when they were last used
//
// Numbers in keys are big-endian; ^ means every bit inverted, so that a higher number sorts first.
// A zero byte in a user key is written 00 FF, and the key ends with 00 01. So encoded keys sort
// like the user keys, none is a prefix of another, and keys that start with the same bytes still
// stand together.
//
// Every record starts the same way:
//
//   0   u8   format version (1; in the applied record up to 4)
//   1   u32  CRC32C, little-endian, of: the record's key, byte 0, and everything from byte 5 on
//   5   ...  the body
//
// The checksum covers the key, so that a record found under another key is detected.
//
//   a   u64 x 8: index, term, revision, compact revision, compacted-to, clock in ms, number of
//       sessions, bumped-to; little-endian. Version 2 adds the two session limits, 3 the numbers
//       of leases that exist and that were granted, and 4 the auth revision
//   c   the membership (common/membership_codec.h)
//   d   u8 flags (bit 0: tombstone). A tombstone ends here. Else: varint (revision in the key -
//       create revision), varint version, varint lease, the value's bytes
//   m   etcdserverpb.Member, as protobuf: ID, name, clientURLs
//   r   u8 flags (bit 0: tombstone; bit 1: there is a previous version). With bit 1: varint
//       (revision in the key - its revision), varint its sub. Then the key's bytes, not escaped
//   s   in version 2 first varint length and bytes of the user's name. Then varint sequence,
//       varint last used in ms, u8 answer kind (AnswerKind), varint status code (canonical gRPC
//       number), varint length and bytes of the status message, answer bytes
//   w   nothing
//   x   nothing
//
// `r` names the version that its change replaced. So compaction can remove old versions by reading
// only the revision index in order, without a seek into `d` for each of them, and a watch finds the
// previous value with one Get.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "store/engine/kv_kinds.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

inline constexpr uint8_t kRecordVersion = 1;
// The version of a session's record that names its user.
inline constexpr uint8_t kSessionVersionWithUser = 2;
// The version of the applied record when the session limits are not the defaults. An older program,
// which would use other limits, then refuses the state instead of diverging.
inline constexpr uint8_t kAppliedVersionWithLimits = 2;
// The version of the applied record once a lease was ever granted. An older program, which would
// leave keys attached to leases it does not know, then refuses the state.
inline constexpr uint8_t kAppliedVersionWithLeases = 3;
// The version of the applied record once there was a user or a role. An older program, which would
// let everybody do everything, then refuses the state.
inline constexpr uint8_t kAppliedVersionWithAuth = 4;
// The version of the applied record while it awaits a raise; the fields are those of version 4. An
// older program, which would give out revisions a second time, then refuses the state.
inline constexpr uint8_t kAppliedVersionAwaitingRaise = 5;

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

std::string SessionKey(std::string_view client);
Status DecodeSessionKey(std::string_view session_key, std::string_view* client);

// Returns a session's key in the index by time. Sessions are ordered by the second in which they
// were last used, not the millisecond, so that a busy session moves in the index once a second and
// not with every write.
std::string SessionTimeKey(uint64_t last_used_ms, std::string_view client);
// Decodes a SessionTimeKey. `second_ms` is the start of the second of the session's last use.
Status DecodeSessionTimeKey(std::string_view key, uint64_t* second_ms, std::string_view* client);

std::string MemberKey(NodeId node);
Status DecodeMemberKey(std::string_view key, NodeId* node);

std::string ConfigKey();

// Returns the key of an alarm. `type` is etcdserverpb.AlarmType.
std::string AlarmKey(NodeId member, uint8_t type);
Status DecodeAlarmKey(std::string_view key, NodeId* member, uint8_t* type);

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

// Gives the type of a session's stored answer. The numbers are on disk, so never change them.
enum class AnswerKind : uint8_t {
  kNone = 0,         // the command has no response message
  kPut = 1,          // etcdserverpb.PutResponse
  kDeleteRange = 2,  // etcdserverpb.DeleteRangeResponse
  kTxn = 3,          // etcdserverpb.TxnResponse
  kCompact = 4,      // etcdserverpb.CompactionResponse
  kTooLarge = 5,     // not kept; holds only the revision it reported, as a varint
  kAlarm = 6,        // etcdserverpb.AlarmResponse
  kLeaseGrant = 7,   // etcdserverpb.LeaseGrantResponse
  kLeaseRevoke = 8,  // etcdserverpb.LeaseRevokeResponse
  kAuth = 9,         // etcdserverpb.AuthStatusResponse
};

struct SessionRecord {
  std::string user = {};  // whose session it is; empty: authentication was off
  uint64_t sequence = 0;
  uint64_t last_used_ms = 0;
  Status status = {};  // the status of the first answer
  AnswerKind kind = AnswerKind::kNone;
  std::string answer = {};
};

std::string EncodeSessionRecord(std::string_view session_key, const SessionRecord& record);
StatusOr<SessionRecord> DecodeSessionRecord(std::string_view session_key, std::string_view bytes);

// Encodes a record without a body, whose key says everything: a key attached to a lease, an alarm,
// or the time of a session.
std::string EncodeEmptyRecord(std::string_view key);
Status DecodeEmptyRecord(std::string_view key, std::string_view bytes);

// Encodes a member's published attributes. `member` is etcdserverpb.Member, serialized.
std::string EncodeMemberRecord(std::string_view key, std::string_view member);
StatusOr<std::string_view> DecodeMemberRecord(std::string_view key, std::string_view bytes);

std::string EncodeConfigRecord(const Membership& membership);
StatusOr<Membership> DecodeConfigRecord(std::string_view bytes);

// Checks what every record must satisfy: a known version and a right checksum.
Status CheckRecord(std::string_view key, std::string_view bytes);

// Formats bytes for people: printable ASCII as it is, the rest as \xNN, cut at 80 bytes.
std::string Printable(std::string_view bytes);

}  // namespace raftkv::store
