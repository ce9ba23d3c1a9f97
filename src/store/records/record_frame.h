// What all records of the kv column family have in common: a version and a checksum before the body
// (mvcc.h describes them). For those who encode and decode records.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::store {

inline constexpr size_t kRecordHeaderBytes = 5;  // version and CRC

// Starts a record in `out`, which it replaces. SealRecord fills in the CRC when the body is there.
void BeginRecord(std::string* out);
// `rest` is the end of the body, if the caller keeps that outside `out`.
void SealRecord(std::string_view key, std::string* out, std::string_view rest = {});

// Checks version and checksum, and returns the body, which points into `bytes`.
Status OpenRecord(std::string_view key, std::string_view bytes, std::string_view* body);

// kCorruption: `key` is not a `what` key.
Status BadKey(std::string_view key, const char* what);
// kCorruption: the record under `key`, then `what` is wrong with it.
Status BadRecord(std::string_view key, const std::string& what);

}  // namespace raftkv::store
