// Adds and checks the seal, which is a checksum at the end of every record that this project
// stores, whatever the record's version.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/coding.h"
#include "common/crc32c.h"

namespace raftkv {

// The number of bytes that Seal adds.
inline constexpr size_t kSealBytes = 4;

// Returns the checksum of the key followed by the body. So a record does not verify if any bit
// changed, or if it is found under another key than it was written for.
inline uint32_t SealOf(std::string_view key, std::string_view body) {
  return ExtendCrc32c(Crc32c(key), body);
}

// Appends the seal to `body`, which is to be stored under `key`.
inline void Seal(std::string_view key, std::string* body) {
  AppendLittleEndian32(body, SealOf(key, *body));
}

// Returns the body of a sealed record, pointing into `record`; nothing when the seal is wrong.
// Check the seal before looking at a version number. Newer formats keep the seal in the same place,
// so a flipped bit in the version byte is not mistaken for a newer version.
inline std::optional<std::string_view> OpenSealed(std::string_view key, std::string_view record) {
  if (record.size() < kSealBytes) return std::nullopt;
  const std::string_view body = record.substr(0, record.size() - kSealBytes);
  std::string_view tail = record.substr(body.size());
  uint32_t stored = 0;
  if (!ConsumeLittleEndian32(&tail, &stored) || stored != SealOf(key, body)) return std::nullopt;
  return body;
}

}  // namespace raftkv
