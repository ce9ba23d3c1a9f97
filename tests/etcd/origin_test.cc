// Which member's state a cluster goes on with, after all were converted from etcd.
#include "etcd/origin.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace raftkv::etcd {
namespace {

struct Stopped {
  uint64_t term;
  uint64_t last_term;
  uint64_t last_index;
  int64_t revision;
  int64_t stored_revision = 1;
  const char* keys = "";
};

// Returns the chosen member, counted from 1, or 0 for a refusal. Each member must choose the same.
uint64_t Choose(const std::vector<Stopped>& members) {
  std::vector<pb::Origin> origins;
  for (const Stopped& member : members) {
    pb::Origin& origin = origins.emplace_back();
    origin.set_member(origins.size());
    origin.set_term(member.term);
    origin.set_last_term(member.last_term);
    origin.set_last_index(member.last_index);
    origin.set_revision(member.revision);
    origin.set_stored_revision(member.stored_revision);
    origin.set_keys_digest(std::to_string(member.revision) + member.keys);
  }
  const auto choose = [&origins] {
    const StatusOr<pb::Origin> chosen = ChooseOrigin(origins);
    return chosen.ok() ? chosen->member() : 0;
  };
  const uint64_t chosen = choose();
  while (std::ranges::next_permutation(origins, {}, &pb::Origin::member).found) {
    EXPECT_EQ(choose(), chosen);
  }
  return chosen;
}

TEST(ChooseOrigin, TheNewestLogWins) {
  EXPECT_EQ(Choose({{2, 2, 10, 5}, {2, 2, 12, 7}, {2, 2, 11, 6}}), 2U);
  EXPECT_EQ(Choose({{2, 2, 10, 5}, {2, 2, 10, 5}, {2, 2, 10, 5}}), 3U);
  EXPECT_EQ(Choose({{3, 3, 11, 6}, {2, 2, 20, 15}, {3, 2, 10, 5}}), 1U)
      << "the deposed leader's last entries were never committed";
}

TEST(ChooseOrigin, DifferentHistoriesAreRefused) {
  EXPECT_EQ(Choose({{1, 1, 3, 5}, {1, 1, 3, 5}, {1, 1, 3, 5, 1, "other keys"}}), 0U);
  EXPECT_EQ(Choose({{2, 2, 10, 9}, {2, 2, 11, 6}, {2, 2, 11, 6}}), 0U);
  EXPECT_EQ(Choose({{7, 7, 900, 800}, {2, 2, 9, 500}, {2, 2, 9, 500}}), 0U)
      << "two were restored, and the third was not";
  EXPECT_EQ(Choose({{3, 3, 11, 6}, {2, 2, 20, 15, 15}, {3, 3, 11, 6}}), 0U)
      << "revision 15 was committed";
}

TEST(ChooseOrigin, MembersMustAgreeOnWhoTheyAre) {
  std::vector<pb::Origin> origins(2);
  origins[0].add_members()->set_id(1);
  origins[1].add_members()->set_id(1);
  origins[1].mutable_members(0)->set_name("published later");
  EXPECT_TRUE(ChooseOrigin(origins).ok());
  origins[1].add_members()->set_id(2);
  EXPECT_FALSE(ChooseOrigin(origins).ok());
}

}  // namespace
}  // namespace raftkv::etcd
