// Encodes and decodes versions whose values are kept apart from their keys.
//
// A RocksDB iterator loads every value that it passes. So that counts, compares and deletes don't pay
// for that, a version with a large value is stored as two records:
//
//   "d" key revision   a stub, with format version 2. Its body is four varints: revision in the key -
//                      create revision, version, lease, and the size of the value
//   "v" key revision   the whole version, byte for byte as it would be under the "d" key, which is
//                      also the key that its checksum covers
//
// Snapshots and backups have only whole versions (mvcc/whole_records.h), so they keep format 1.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/records/mvcc.h"
#include "store/records/record_frame.h"

namespace raftkv::store {

// Values of this size or more are kept apart. Passing a smaller one costs a scan about as much as a
// second record would cost its put and get. This is no part of the format.
inline constexpr size_t kApartValueBytes = 512;

inline constexpr char kStubVersion = 2;

// Returns whether a record under a data key claims to be a stub.
inline bool IsStub(std::string_view record) {
  return record.size() >= kRecordHeaderBytes && record.front() == kStubVersion;
}

// Turn the key of a stub into that of its value, and back.
std::string ValueKeyOf(std::string_view data_key);
std::string DataKeyOf(std::string_view value_key);

// Replaces `out` by the stub of `record`, which must have a value.
void EncodeStub(std::string_view data_key, const DataRecord& record, std::string* out);

// Decodes a whole version or a stub. For a stub, `record` has no value and `apart_bytes` is the
// value's size. Otherwise `apart_bytes` is 0.
Status DecodeVersionOrStub(std::string_view data_key, std::string_view bytes, DataRecord* record,
                           size_t* apart_bytes);

// Returns the value in the record `bytes`, which must have the size that its stub says.
StatusOr<std::string_view> DecodeApartValue(std::string_view data_key, std::string_view bytes,
                                            size_t apart_bytes);

// Returns the kCorruption error for a stub without its value.
Status ErrValueMissing(std::string_view data_key);

}  // namespace raftkv::store
