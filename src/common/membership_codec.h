// Encodes a membership as bytes. They are the payload of a configuration entry, the body of
// raft_meta's membership record, and part of a snapshot's header.
//
// Version 2, integers as LEB128 varints:
//   u8 version (2)
//   voters, outgoing, learners, removed: each a count and ascending ids
//   info: a count, then for each member, by ascending id: id, u8 flags (bit 0: promote),
//         a count of peer URLs, each a length and its bytes
//
// Version 3 is written only if a member has a placement (MemberInfo::has_placement), so that older
// programs can read all other clusters. Bit 1 of the flags is returns_as_learner. After its peer URLs,
// each member has u8 leader priority, and its site as a length and bytes.
//
// Version 1 had no version byte of its own (the record's was 1) and ended after the learners; only
// raft_meta ever held it (src/wal/entry_codec.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/membership.h"
#include "common/status.h"

namespace raftkv {

inline constexpr uint8_t kMembershipVersion = 3;  // the highest that can be read

// Encodes `membership`. The result starts with the version byte.
std::string EncodeMembership(const Membership& membership);

// Decodes `bytes`, all of which must be one membership. Returns kInvalidArgument when they are
// malformed, and kFailedPrecondition when they have a newer version.
StatusOr<Membership> DecodeMembership(std::string_view bytes);

// Decodes the body of version 1; none when it is malformed.
std::optional<Membership> DecodeMembershipV1(std::string_view body);

}  // namespace raftkv
