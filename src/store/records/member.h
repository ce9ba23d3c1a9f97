// Encodes and decodes what the applied state knows about the cluster's members.
//
// Keys in the kv column family (docs/reference/on-disk-format.md):
//
//   "c"               the configuration
//   "m" node id(8)    a member's published attributes
//
// Records, after the header that all records have (mvcc.h):
//
//   c   the membership (common/membership_codec.h)
//   m   etcdserverpb.Member, as protobuf: ID, name, clientURLs
#pragma once

#include <string>
#include <string_view>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"

namespace raftkv::store {

std::string MemberKey(NodeId node);
Status DecodeMemberKey(std::string_view key, NodeId* node);

std::string ConfigKey();

// Encodes a member's published attributes. `member` is etcdserverpb.Member, serialized.
std::string EncodeMemberRecord(std::string_view key, std::string_view member);
StatusOr<std::string_view> DecodeMemberRecord(std::string_view key, std::string_view bytes);

std::string EncodeConfigRecord(const Membership& membership);
StatusOr<Membership> DecodeConfigRecord(std::string_view bytes);

}  // namespace raftkv::store
