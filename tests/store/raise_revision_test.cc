// The revision at which a cluster goes on after a restore or a migration.
#include <gtest/gtest.h>

#include <chrono>

#include "common/etcd_errors.h"
#include "revisions.pb.h"
#include "store/mvcc/revision_clock.h"
#include "store/records/mvcc.h"
#include "store/snapshot/restore.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

std::chrono::system_clock::time_point NewYear(int year) {
  return std::chrono::sys_days(std::chrono::year(year) / 1 / 1);
}

int64_t ApplyRaise(TestNode* node, int64_t revision, int64_t restored_at = 0) {
  raftkvpb::RaiseCommand raise;
  raise.set_revision(revision);
  raise.set_restored_at(restored_at);
  return HeaderRevision(node->Apply(CommandType::kRaiseRevision, raise));
}

// Leaves the node as a restore to `revision` does.
void PretendRestore(TestNode* node, int64_t revision, bool awaits_raise) {
  node->Put("k", "v");
  AppliedRecord applied = node->store().applied();
  applied.revision = applied.bumped_to = applied.compact_revision = revision;
  applied.awaits_raise = awaits_raise;
  node->WriteRaw(AppliedKey(), EncodeAppliedRecord(applied));
  node->Restart();
}

TEST(RevisionClock, ALaterClusterBeginsAboveAllThatAnEarlierOneWrote) {
  const auto first = NewYear(2030);
  const auto second = first + std::chrono::minutes(1);
  const int64_t written = RevisionToGoOnAt(5000, first) + int64_t{60} * 90'000;
  EXPECT_GT(RevisionToGoOnAt(7, second), written) << "from an older backup";
  // The backup of a restored cluster, restored at once, must not get ahead of the clock.
  const int64_t again = RevisionToGoOnAt(RestoredRevision(written, RestoreOptions()), second);
  EXPECT_GT(again, written);
  EXPECT_GT(RevisionToGoOnAt(7, second + std::chrono::seconds(1)), again);
}

TEST(RevisionClock, RevisionsFitTheNumbersOfLuaAndJavaScript) {
  EXPECT_LT(RevisionToGoOnAt(1, NewYear(2056)), 100'000'000'000'000);
  EXPECT_LT(RevisionToGoOnAt(1, std::chrono::system_clock::time_point::max()), int64_t{1} << 53);
}

TEST(RevisionClock, AClockThatIsBehindStillRaises) {
  const int64_t high = RevisionToGoOnAt(1, NewYear(2040));
  EXPECT_GE(RevisionToGoOnAt(high, NewYear(1970)), high + kRevisionBump);
  EXPECT_GT(RevisionToGoOnAt(high, NewYear(2030) + std::chrono::seconds(1)),
            RevisionToGoOnAt(high, NewYear(2030)));
}

TEST(RaiseRevision, SkipsRevisionsAndCompactsWithinABatch) {
  TestNode node;
  raftkvpb::RaiseCommand raise;
  raise.set_revision(100);
  node.Append(CommandType::kPut, PutOf("before", "1"));
  node.Append(CommandType::kRaiseRevision, raise);
  node.Append(CommandType::kPut, PutOf("after", "2"));
  EXPECT_EQ(HeaderRevision(node.ApplyPending().back()), 101);
  EXPECT_EQ(node.Get("before")->kvs(0).mod_revision(), 2);
  EXPECT_EQ(node.Get("before", 99).status(), ErrCompacted());
  EXPECT_EQ(ApplyRaise(&node, 50), 101) << "it never lowers the revision";
  EXPECT_EQ(ApplyRaise(&node, 200), 200);
  node.CompactAll();
  EXPECT_EQ(node.TryRestart(), Status::Ok());
  EXPECT_EQ(node.Get("after")->kvs(0).value(), "2");
}

TEST(RaiseRevision, OnlyTheFirstRaiseAfterARestoreCounts) {
  // An older raftkvctl leaves a directory that awaits no raise.
  for (const bool awaits_raise : {true, false}) {
    TestNode node;
    PretendRestore(&node, 1000, awaits_raise);
    EXPECT_EQ(node.store().applied().awaits_raise, awaits_raise);
    EXPECT_EQ(ApplyRaise(&node, 5000, /*restored_at=*/1000), 5000);
    EXPECT_FALSE(node.store().applied().awaits_raise);
    EXPECT_EQ(ApplyRaise(&node, 6000, /*restored_at=*/1000), 5000);
  }
}

}  // namespace
}  // namespace raftkv::store
