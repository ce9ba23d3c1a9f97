// How histories are told apart, with and without ids.

#include <gtest/gtest.h>

#include "start/rules.h"

namespace raftkv::start {
namespace {

const ClusterId kSameFlags(7);

ClusterHistory FoundedIn(uint64_t a, uint64_t b, uint64_t c) {
  return FoundedHistory(kSameFlags, {{NodeId(1), a}, {NodeId(2), b}, {NodeId(3), c}});
}

ClusterHistory OfOlderVersion(const ClusterHistory& history) {
  return {HistoryId(), history.cluster, HistoryOrigin::kAdopted, history.founders};
}

bool Differ(const ClusterHistory& a, const ClusterHistory& b) {
  EXPECT_EQ(AreDifferent(a, NodeId(1), b, NodeId(2)), AreDifferent(b, NodeId(2), a, NodeId(1)));
  return AreDifferent(a, NodeId(1), b, NodeId(2));
}

TEST(ClusterHistory, TwinsDifferWithAndWithoutIds) {
  const ClusterHistory first = FoundedIn(11, 12, 13), twin = FoundedIn(21, 22, 23);
  EXPECT_FALSE(Differ(first, FoundedIn(11, 12, 13)));
  EXPECT_FALSE(Differ(OfOlderVersion(first), first));
  EXPECT_TRUE(Differ(first, twin));
  EXPECT_TRUE(Differ(OfOlderVersion(first), twin));
  EXPECT_TRUE(Differ(OfOlderVersion(first), OfOlderVersion(twin)));
  EXPECT_FALSE(Differ(OfOlderVersion(first), OfOlderVersion(FoundedIn(11, 12, 99))));
}

TEST(ClusterHistory, OnlyAMemberThatJoinedMayLackTheFounders) {
  const ClusterHistory bare{HistoryId(), kSameFlags};
  EXPECT_TRUE(AreDifferent(bare, NodeId(1), FoundedIn(11, 12, 13), NodeId(2)));
  EXPECT_FALSE(AreDifferent(bare, NodeId(77), FoundedIn(11, 12, 13), NodeId(2)));
}

TEST(ClusterHistory, RestoresOfOneRevisionBelongTogetherButNotToTheirSource) {
  const ClusterHistory source = FoundedIn(11, 12, 13);
  const auto restored = [&](uint64_t index, int64_t revision) {
    return RestoredHistory(source, {Index(index), Term(2)}, revision, kSameFlags,
                           {NodeId(1), NodeId(2), NodeId(3)});
  };
  EXPECT_FALSE(Differ(restored(40, 30), restored(41, 30)));
  EXPECT_TRUE(Differ(restored(40, 30), restored(41, 31)));
  EXPECT_TRUE(Differ(restored(40, 30), source));
  EXPECT_FALSE(FindRecovery(restored(40, 30), source));
}

TEST(ClusterHistory, ARecoveryLeavesOutItsOwnMembersButNotATwins) {
  const ClusterHistory first = FoundedIn(11, 12, 13);
  const ClusterHistory once =
      RecoveredHistory(first, {Index(9), Term(2)}, 5, ClusterId(8), HistoryId(1));
  const Standing twice{.history = RecoveredHistory(once, {}, 6, ClusterId(9), HistoryId(2))};
  EXPECT_EQ(FindRecovery(twice.history, first), once.ancestors.front());
  EXPECT_EQ(AdmitCaller(twice, {.history = OfOlderVersion(first)}), Admission::kLeftOut);
  EXPECT_EQ(AdmitCaller(twice, {.history = FoundedIn(21, 22, 23)}), Admission::kOtherHistory);
}

TEST(ClusterHistory, TheRecordNoticesEveryFlippedBit) {
  const ClusterHistory history =
      RecoveredHistory(FoundedIn(11, 12, 13), {Index(9), Term(2)}, 5, ClusterId(8), HistoryId(1));
  const std::string record = EncodeClusterHistory(history);
  EXPECT_EQ(DecodeClusterHistory(record).value(), history);
  for (size_t bit = 0; bit < 8 * record.size(); ++bit) {
    std::string flipped = record;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
    EXPECT_EQ(DecodeClusterHistory(flipped).status().code(), Code::kCorruption) << bit;
  }
}

}  // namespace
}  // namespace raftkv::start
