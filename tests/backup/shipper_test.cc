// The shipper and the retention, with a log and a place in memory.
#include "backup/shipper.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/histories.h"
#include "backup/retention.h"
#include "common/rng.h"
#include "rpc.pb.h"
#include "sim/recovery/memory_place.h"
#include "store/records/command.h"

namespace raftkv::backup {
namespace {

constexpr ClusterId kCluster(7);
constexpr int64_t kWallMs = 1'800'000'000'000;
constexpr uint64_t kRetentionMs = 1000;

// Stands for a member, all of whose log is applied, and for its place.
struct Shipping final : ShipperSource, raft::LogReader {
  Shipping() { notes.Add({.offset_ms = kWallMs}, /*clock_ms=*/0, /*revision=*/1); }

  const raft::LogReader& log() const override { return *this; }
  Index log_first() const override { return first; }
  store::Calendar calendar() const override { return notes; }
  ClusterHistory history() const override { return own_history; }
  Membership membership() const override {
    Membership members;
    members.info[NodeId(1)].peer_urls = {peer_url};
    return members;
  }
  uint64_t Random() override { return ++unique; }
  Status Read(Index from, Index to, uint64_t bytes_max, std::vector<Entry>* out) const override {
    for (uint64_t bytes = 0; from <= to && bytes <= bytes_max; ++from) {
      out->push_back(entries.at(from.value() - 1));
      bytes += EntryBytes(out->back());
    }
    return Status::Ok();
  }

  void Append(EntryKind kind, std::string payload) {
    applied.position = {Index(entries.size() + 1), Term(1)};
    entries.push_back({applied.position.index, Term(1), kind,
                       std::make_shared<const std::string>(std::move(payload))});
  }
  void Put(size_t value_bytes = 1) {
    etcdserverpb::PutRequest put;
    put.set_key("k");
    put.set_value(std::string(value_bytes, 'v'));
    std::string command =
        store::EncodeCommand(store::CommandType::kPut, ++unique, {}, put.SerializeAsString());
    store::StampCommandTime(&command, applied.time_ms = clock_ms);
    Append(EntryKind::kCommand, std::move(command));
    ++applied.revision;
  }

  void ChangeLeader() { shipper = std::make_unique<Shipper>(options, &place, this); }
  Status Round() { return shipper->ShipAndMark(applied, clock_ms).status(); }
  void Copy() {
    ASSERT_EQ(Round(), Status::Ok());
    place.Put(FullCopy{applied.position, applied.revision, applied.time_ms}.Path(shipper->series()),
              "copy");
    ASSERT_EQ(Round(), Status::Ok());
  }
  Series Own() { return ReadSeries(&place, shipper->series()).value(); }
  Status Tidy() { return DeleteExpired(&place, Own(), kRetentionMs); }
  size_t CountSeries() { return place.Folders()->size(); }

  // Returns whether some copy, and the files after it, give the log up to `index`.
  bool CanRestore(const Series& series, Index index) {
    Index at;
    for (const FullCopy& copy : series.copies) {
      if (copy.position.index <= index) at = copy.position.index;
    }
    if (at.none()) return false;
    for (const ChangesFile& file : series.changes) {
      if (at >= index || file.last <= at || file.first > at + 1) continue;
      const Changes changes = ReadChanges(&place, series.name, file).value();
      for (const Entry& entry : changes.entries) {
        EXPECT_EQ(entry.bytes(), entries.at(entry.index.value() - 1).bytes());
      }
      at = file.last;
    }
    return at >= index;
  }

  // Starts the node again, which notes the time that it was down.
  void Restart() {
    notes.Add({notes.offset_ms() + 100, applied.revision, Index(entries.size())}, clock_ms,
              applied.revision);
    ChangeLeader();
  }
  // Starts the node on an empty directory.
  void FoundAgain(HistoryId id) {
    entries.clear();
    own_history = {id, kCluster};
    notes = {};
    notes.Add({.offset_ms = kWallMs}, ++clock_ms, /*revision=*/1);
    ChangeLeader();
  }
  void CutLogBeyondBackup() {
    for (int i = 0; i < 10; ++i) Put();
    first = applied.position.index;
  }
  void OutliveRetention() {
    clock_ms += 2 * kRetentionMs;
    for (int i = 0; i < 10; ++i) Put();
    Copy();
    ASSERT_EQ(Tidy(), Status::Ok());
  }
  std::vector<ForeignSeries> Foreign() {
    return FindForeignSeries(&place, shipper->series()).value();
  }

  store::Calendar notes;
  ClusterHistory own_history{HistoryId(1), kCluster};
  std::string peer_url = "http://a:2380";
  std::vector<Entry> entries;
  Index first{1};
  store::AppliedRecord applied;
  uint64_t clock_ms = 1;
  uint64_t unique = 0;
  bool fails_writes = false;
  bool stores_failed_writes = false;
  sim::MemoryPlace place{{[] { return Status::Ok(); },
                          [this](const std::string& path, const std::string& bytes) {
                            if (!fails_writes || stores_failed_writes) place.Put(path, bytes);
                            return fails_writes ? Status(Code::kUnavailable, "down") : Status::Ok();
                          }}};
  ShipperOptions options{kCluster, /*full_every_ms=*/500, /*file_bytes=*/200,
                         /*changes_bytes_min=*/5000};
  std::unique_ptr<Shipper> shipper = std::make_unique<Shipper>(options, &place, this);
};

TEST(Shipper, ANewLeaderCountsTheBytesThatOthersShipped) {
  Shipping s;
  s.Put();
  s.Copy();
  s.Put(3000);
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_FALSE(s.shipper->IsCopyDue(s.clock_ms));
  s.ChangeLeader();
  s.Put(3000);
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_TRUE(s.shipper->IsCopyDue(s.clock_ms));
  s.Copy();
  s.Put();
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_FALSE(s.shipper->IsCopyDue(s.clock_ms));
}

TEST(Shipper, TimeMakesACopyDueOnlyAfterAChange) {
  Shipping s;
  s.Put();
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_TRUE(s.shipper->IsCopyDue(s.clock_ms));
  s.Copy();
  EXPECT_FALSE(s.shipper->IsCopyDue(s.clock_ms + 10'000));
  s.Put();
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_FALSE(s.shipper->IsCopyDue(s.clock_ms + 499));
  EXPECT_TRUE(s.shipper->IsCopyDue(s.clock_ms + 500));
}

TEST(Shipper, ACutLogOrAnotherLogBeginsANewSeries) {
  Shipping s;
  s.Put();
  s.Copy();
  s.Put();
  s.Put();
  s.first = Index(3);
  s.Copy();
  EXPECT_EQ(s.CountSeries(), 2u);

  // A cluster that is made anew has the same id, indexes and terms.
  s.entries.clear();
  s.first = Index(1);
  for (int i = 0; i < 4; ++i) s.Put();
  s.ChangeLeader();
  s.Copy();
  EXPECT_EQ(s.CountSeries(), 3u);
}

TEST(Retention, AnOlderSeriesGoesOnlyWhenItHasExpiredAndTheNewOneIsWhole) {
  Shipping s;
  s.Put();
  s.Copy();
  const Series old = s.Own();
  const std::string foreign = NameSeries({ClusterId(8), kWallMs}, 1);
  s.place.Put(LatestPath(foreign), EncodeLatest(*old.latest));
  const std::string of_unknown_age = NameSeries({kCluster, kWallMs}, 99);
  s.place.Put(old.copies.front().Path(of_unknown_age), "copy");
  s.Put();
  s.Put();
  s.first = Index(3);
  s.clock_ms += kRetentionMs;
  s.Copy();
  ASSERT_EQ(s.Tidy(), Status::Ok());
  EXPECT_EQ(s.CountSeries(), 4u);

  s.clock_ms += 1;
  s.Put();
  ASSERT_EQ(s.Round(), Status::Ok());
  ASSERT_EQ(s.place.Remove(s.Own().changes.back().Path(s.shipper->series())), Status::Ok());
  ASSERT_EQ(s.Tidy(), Status::Ok());
  EXPECT_EQ(s.CountSeries(), 4u);

  s.Copy();
  ASSERT_EQ(s.Tidy(), Status::Ok());
  const std::vector<std::string> left = s.place.Folders().value();
  EXPECT_EQ(std::set(left.begin(), left.end()),
            (std::set{foreign, of_unknown_age, s.shipper->series()}));
}

TEST(Histories, TheSeriesOfALostClusterStaysAndIsReported) {
  for (const HistoryId lost : {HistoryId(), HistoryId(1)}) {
    Shipping s;
    s.own_history.id = lost;
    s.Put();
    s.Copy();
    const std::string old = s.shipper->series();
    s.FoundAgain(HistoryId(2));
    s.OutliveRetention();
    ASSERT_EQ(s.Foreign().size(), 1u);
    EXPECT_EQ(s.Foreign()[0].flag, lost.none() ? "--series " + old : "--history 0000000000000001");
    EXPECT_TRUE(s.Foreign()[0].may_be_lost_data);

    s.peer_url = "http://elsewhere:2380";
    ASSERT_EQ(s.Round(), Status::Ok());
    EXPECT_FALSE(s.Foreign().at(0).may_be_lost_data);
  }
}

TEST(Histories, ASeriesOfAnOlderVersionExpiresOnlyIfTheLogHasContinuedIt) {
  for (const bool is_continued : {false, true}) {
    Shipping s;
    s.Put();
    s.Copy();
    ASSERT_EQ(s.place.Remove(LabelPath(s.shipper->series())), Status::Ok());
    s.Restart();
    if (is_continued) {
      // The third leader has yet to learn the id.
      for (const HistoryId id : {HistoryId(), HistoryId(1), HistoryId()}) {
        s.own_history.id = id;
        ASSERT_EQ(s.Round(), Status::Ok());
      }
      EXPECT_EQ(s.Own().id(), HistoryId(1));
      s.own_history.id = HistoryId(1);
    }
    s.CutLogBeyondBackup();
    s.OutliveRetention();
    EXPECT_EQ(s.CountSeries(), is_continued ? 1u : 2u);
    EXPECT_TRUE(s.Foreign().empty());
  }
}

TEST(Histories, ARecoveredNodeLeavesItsParentsSeriesAlone) {
  for (const HistoryId parent : {HistoryId(), HistoryId(1)}) {
    Shipping s;
    s.own_history.id = parent;
    s.Put();
    s.Copy();
    const Series old = s.Own();
    s.own_history =
        RecoveredHistory(s.own_history, s.applied.position, kWallMs, kCluster, HistoryId(2));
    s.Restart();
    s.OutliveRetention();
    EXPECT_EQ(ReadSeries(&s.place, old.name)->bytes(), old.bytes());
    EXPECT_TRUE(IsAncestor(old, s.Own()));
    EXPECT_FALSE(IsAncestor(s.Own(), old));
    EXPECT_TRUE(s.Foreign().empty());
  }
}

TEST(Histories, AnOldCopyOfADirectoryKeepsTheWritesThatItLacks) {
  for (const bool can_compare_logs : {false, true}) {
    Shipping s;
    for (int i = 0; i < 5; ++i) s.Put();
    s.Copy();
    const std::string original = s.shipper->series();
    s.entries.resize(2);
    if (can_compare_logs) {
      s.ChangeLeader();
    } else {
      s.Restart();
      s.CutLogBeyondBackup();
    }
    s.OutliveRetention();
    s.Restart();
    s.OutliveRetention();
    ASSERT_EQ(s.Foreign().size(), 1u);
    EXPECT_EQ(s.Foreign()[0].flag, "--series " + original);
  }
}

TEST(Histories, ANodeLeavesTheSeriesThatItsCloneHasContinued) {
  for (const bool is_idle : {false, true}) {
    Shipping s;
    s.Put();
    s.Copy();
    const std::string shared = s.shipper->series();
    const store::AppliedRecord cloned_at = s.applied;
    s.Put();
    s.Put();
    ASSERT_EQ(Shipper(s.options, &s.place, &s).Ship(s.applied), Status::Ok());
    s.entries.resize(1);
    s.applied = cloned_at;
    if (!is_idle) s.Put();
    s.Copy();
    EXPECT_NE(s.shipper->series(), shared);
    EXPECT_EQ(ListChanges(&s.place, shared)->size(), 2u);
    EXPECT_EQ(s.Foreign().size(), 1u);
  }
}

TEST(Histories, AStartFindsBackupsByClusterIdOrAddress) {
  Shipping s;
  const auto count = [&s](ClusterId cluster, const std::string& url) {
    return FindBackupsOf(&s.place, cluster, {url})->size();
  };
  s.Put();
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_EQ(count(kCluster, s.peer_url), 0u);
  s.Copy();
  s.CutLogBeyondBackup();
  s.Copy();
  EXPECT_EQ(count(kCluster, "http://b:2380"), 1u);
  EXPECT_EQ(count(ClusterId(8), s.peer_url), 1u);
  EXPECT_EQ(count(ClusterId(8), "http://b:2380"), 0u);
  s.place.Put(LabelPath(s.shipper->series()), "unreadable");
  EXPECT_EQ(count(kCluster, "http://b:2380"), 1u);
  EXPECT_EQ(count(ClusterId(8), "http://b:2380"), 0u);
}

// Leaders change, writes fail, the log is cut as far as the shipper allows, and deleting is cut off.
TEST(Retention, EveryMomentThatIsKeptCanBeRestoredAndLittleElseStays) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed) + "; the same test replays it");
    Rng rng(seed);
    Shipping s;
    s.Put();
    s.Copy();
    std::map<uint64_t, Index> state_at{{s.clock_ms, Index(1)}};
    for (int step = 0; step < 40; ++step) {
      s.clock_ms += rng.Percent(5) ? 2 * kRetentionMs : rng.Between(1, 200);
      for (uint64_t puts = rng.Below(4); puts > 0; --puts) {
        s.Put(rng.Below(200));
        state_at[s.clock_ms] = s.applied.position.index;
      }
      if (rng.Percent(20)) {
        s.Append(EntryKind::kNoop, "");
        s.ChangeLeader();
      }
      s.fails_writes = rng.Percent(20);
      s.stores_failed_writes = rng.Percent(50);
      ASSERT_EQ(s.Round().ok(), !s.fails_writes);
      if (s.fails_writes) continue;
      if (rng.Percent(25)) s.Copy();
      s.first = s.shipper->end();
      if (rng.Percent(50)) {
        std::vector<std::string> expired = ExpiredFiles(s.Own(), kRetentionMs);
        expired.resize(rng.Below(expired.size() + 1));
        for (const std::string& path : expired) ASSERT_EQ(s.place.Remove(path), Status::Ok());
      } else {
        ASSERT_EQ(s.Tidy(), Status::Ok());
        const Series tidy = s.Own();
        if (tidy.copies.size() > 1) {
          ASSERT_GT(tidy.copies[1].clock_ms + kRetentionMs, s.clock_ms);
        }
        ASSERT_GE(tidy.changes.front().last,
                  std::min(tidy.copies.front().position.index + 1, tidy.end()));
      }

      ASSERT_EQ(s.CountSeries(), 1u);
      const Series series = s.Own();
      const uint64_t oldest_ms = std::max(s.clock_ms, kRetentionMs + 1) - kRetentionMs;
      for (auto kept = std::prev(state_at.upper_bound(oldest_ms)); kept != state_at.end(); ++kept) {
        // A copy may also include the entries after its last command.
        Index index = kept->second;
        if (const FullCopy& copy = series.copies.front(); copy.clock_ms == kept->first) {
          index = std::max(index, copy.position.index);
        }
        ASSERT_TRUE(s.CanRestore(series, index)) << "at " << kept->first << " in step " << step;
      }
    }
  }
}

}  // namespace
}  // namespace raftkv::backup
