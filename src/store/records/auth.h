// Encodes users, roles and the state of authentication as records of the kv column family.
//
// Keys (docs/reference/on-disk-format.md):
//
//   "h"        the head: authentication on or off, the auth revision, the key that signs tokens
//   "o" name   a role
//   "u" name   a user
//
// Records, after the header that all records have (mvcc.h): the messages Head, Role and User of
// proto/rights.proto.
#pragma once

#include <string>
#include <string_view>

#include "common/status.h"
#include "rights.pb.h"

namespace raftkv::store {

std::string AuthKey();

std::string RoleKey(std::string_view name);
Status DecodeRoleKey(std::string_view key, std::string_view* name);

std::string UserKey(std::string_view name);
Status DecodeUserKey(std::string_view key, std::string_view* name);

// Encodes the record for `key`. `message` must be a Head, Role or User, as the kind of `key`
// demands.
std::string EncodeAuthRecord(std::string_view key, const google::protobuf::MessageLite& message);
// Decodes a record into `message`. Returns kCorruption for a wrong checksum, an unknown version or
// a malformed body.
Status DecodeAuthRecord(std::string_view key, std::string_view bytes,
                        google::protobuf::MessageLite* message);

}  // namespace raftkv::store
