// Tests the entries that a recovery adds to the survivor's log.

#include "datadir/force_new_cluster.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "revisions.pb.h"
#include "store/records/command.h"
#include "wal/wal_testing.h"

namespace raftkv::datadir {
namespace {

TEST(ForceNewClusterTest, TheRevisionRisesAboveARaiseThatIsOnlyInTheLog) {
  constexpr int64_t kRaisedTo = 5'000'000'000'000;
  const wal::TempDir dir(wal::TempDir::kMemory);
  ASSERT_TRUE(wal::BootstrapNode(dir.Sub("db")).ok());
  const auto engine = wal::ScanAndOpen(dir.Sub("db")).value();
  const auto recover = [&] { return Recover(engine.get(), {dir.path()}).value(); };
  {
    Recovered member = recover();
    ASSERT_TRUE(BeginRun(engine.get(), {dir.path()}, 1, &member).ok());
    raftkvpb::RaiseCommand raise;
    raise.set_revision(kRaisedTo);
    raft::AppendTask task;
    task.entries = {wal::MakeEntry(1, 1,
                                   store::EncodeCommand(store::CommandType::kRaiseRevision, 1, {},
                                                        raise.SerializeAsString()))};
    task.last = task.entries.back().position();
    task.hard_state = {Term(1), NodeId(), Index(1)};
    rocksdb::WriteBatch batch;
    ASSERT_TRUE(member.log_store->AddToBatch(task, &batch).ok());
    ASSERT_TRUE(engine->db()->Write({}, &batch).ok());
  }
  Recovered survivor = recover();
  // The clock is at 1970, so it can't supply the revision.
  const ForceOptions options{.new_cluster = ClusterId(9), .new_history = HistoryId(9)};
  ASSERT_TRUE(ForceNewCluster(engine.get(), &survivor, options).ok());

  std::vector<Entry> entries;
  ASSERT_TRUE(survivor.log_store->Read(Index(1), Index(3), UINT64_MAX, &entries).ok());
  std::vector<store::ApplyResult> results;
  survivor.kv_store->Apply(entries, &results);
  EXPECT_GT(survivor.kv_store->revision(), kRaisedTo);
}

}  // namespace
}  // namespace raftkv::datadir
