// Answers GET /v1/decode, which shows a key's value decoded, or what has changed in it.
#pragma once

#include <string>

#include "common/status.h"
#include "server/api/methods.h"
#include "server/http/http_target.h"

namespace raftkv::server {

inline constexpr char kDecodePath[] = "/v1/decode";

// Reads the key with the caller's rights, and returns JSON. Blocks.
StatusOr<std::string> DecodeKey(const Methods& methods, const Target& target,
                                const RequestContext& caller);

}  // namespace raftkv::server
