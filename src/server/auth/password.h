// Hashes passwords and compares them, with bcrypt. That is slow on purpose (65 ms for a cost of 10
// in 2026), so never do it on a thread that others wait for.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::server {

// The limits and the default of bcrypt's cost. The work doubles with each step.
inline constexpr int kBcryptCostMin = 4;
inline constexpr int kBcryptCostMax = 31;
inline constexpr int kBcryptCostDefault = 10;

// Returns the hash, made with a random salt. Returns kInvalidArgument if the password has more than
// 72 bytes or a zero byte, because bcrypt would ignore a part of it. Thread-safe.
StatusOr<std::string> HashPassword(const std::string& password, int cost);

// Returns the hash in a request's hashedPassword, which is a bcrypt hash in base64, as in etcd.
// Returns kInvalidArgument for anything else, because no password would match it.
StatusOr<std::string> DecodePasswordHash(const std::string& base64);

// Returns whether bcrypt would ignore a part of the password. No user can have such a password.
bool WouldBeCut(const std::string& password);

// Returns whether `hash` was made from `password`. Hashes from etcd work too. Thread-safe.
bool IsPassword(const std::string& password, const std::string& hash);

}  // namespace raftkv::server
