// Writes and checks what all records of the kv column family have in common: a version and a
// checksum before the body (mvcc.h describes them). The encoders and decoders of records use this.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::store {

inline constexpr size_t kRecordHeaderBytes = 5;  // version and CRC

// Starts a record in `out`, which it replaces. SealRecord fills in the CRC when the body is there.
void BeginRecord(std::string* out);
// Fills in the CRC of the record in `out`. `rest` is the end of the body, if the caller keeps that
// part outside `out`.
void SealRecord(std::string_view key, std::string* out, std::string_view rest = {});
// Does both for a body that is ready.
std::string EncodeRecord(std::string_view key, std::string_view body);

// Checks version and checksum, and returns the body, which points into `bytes`.
Status OpenRecord(std::string_view key, std::string_view bytes, std::string_view* body);
// Does the same for a record whose version and minimum size the caller has checked.
Status OpenAnyVersion(std::string_view key, std::string_view bytes, std::string_view* body);

// Returns a kCorruption error that says that `key` is not a `what` key.
Status BadKey(std::string_view key, const char* what);
// Returns a kCorruption error that names the record under `key`. `what` says what is wrong with it.
Status BadRecord(std::string_view key, const std::string& what);

}  // namespace raftkv::store
