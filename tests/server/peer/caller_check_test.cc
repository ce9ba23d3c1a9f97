#include "server/peer/caller_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/net/peer_metadata.h"

namespace raftkv::server {
namespace {

TEST(CallerCheck, RefusesAMemberThatLastRanATooOldVersionUntilItTellsItsLevel) {
  CallerRules rules;
  rules.old_members = [] {
    return datadir::OldMembers{{NodeId(2), {"n2", "0.4.0"}}, {NodeId(3), {"held", ""}}};
  };
  const CallerCheck check(ClusterId(7), NodeId(1), nullptr, rules);
  const auto call = [&check](uint64_t from, bool tells_level) {
    return check.Check({.version = kPeerProtocolVersion,
                        .tells_level = tells_level,
                        .cluster = 7,
                        .from = NodeId(from),
                        .to = NodeId(1)});
  };
  EXPECT_THAT(call(2, false).error_message(), testing::HasSubstr("n2 last ran version 0.4.0"));
  EXPECT_TRUE(call(2, true).ok());
  EXPECT_TRUE(call(3, false).ok());
  EXPECT_TRUE(call(4, false).ok());
}

}  // namespace
}  // namespace raftkv::server
