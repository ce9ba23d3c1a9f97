// The shipper and the retention, with a log and a place in memory.
#include "backup/shipper.h"

#include <gtest/gtest.h>

#include <map>

#include "backup/shipping.h"
#include "common/coding.h"
#include "common/rng.h"
#include "store/snapshot/sha256.h"

namespace raftkv::backup {
namespace {

// Returns the file `latest` as version 0.3.0 wrote it.
std::string LatestOfFormat1(const Latest& latest) {
  std::string file = "RAFTKVLT\1";
  AppendLengthPrefixed(&file, latest.calendar.Encode());
  AppendVarint(&file, latest.last_file.first.value());
  AppendVarint(&file, latest.last_file.last.value());
  AppendLengthPrefixed(&file, latest.newest_copy);
  AppendVarint(&file, static_cast<uint64_t>(latest.revision));
  AppendVarint(&file, latest.clock_ms);
  return file + store::Sha256().Digest(file);
}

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

TEST(Shipper, ADeposedLeaderBeginsNoSeriesBecauseOfItsSuccessorsCopy) {
  Shipping s;
  s.Put();
  const store::AppliedRecord before_election = s.applied;
  s.Append(EntryKind::kNoop, "");
  s.Copy();
  ASSERT_EQ(Shipper(s.options, &s.place, &s).Ship(before_election), Status::Ok());
  EXPECT_EQ(s.CountSeries(), 1u);
}

TEST(Shipper, ADeposedLeaderBeginsNoSeriesBecauseASnapshotHasReplacedItsLog) {
  Shipping s;
  s.Put();
  s.Copy();
  const store::AppliedRecord before_stall = s.applied;
  s.Put();
  s.first = Index(3);
  s.has_lost_leadership = true;
  Shipper stalled(s.options, &s.place, &s);
  EXPECT_EQ(stalled.Ship(before_stall).code(), Code::kCancelled);
  EXPECT_EQ(stalled.series(), "");
}

TEST(Shipper, AnIdleLeaderMakesTwoRequestsInEachQuietPeriodAndShipsAWriteAtOnce) {
  Shipping s;
  s.options.quiet_ms = 60;
  s.ChangeLeader();
  s.Put();
  s.Copy();
  const auto requests_in = [&s](int rounds) {
    for (s.requests = 0; rounds > 0; --rounds) {
      s.clock_ms += 3;
      EXPECT_EQ(s.Round(), Status::Ok());
    }
    return s.requests;
  };
  requests_in(20);
  EXPECT_EQ(requests_in(200), 20);
  s.Put();
  EXPECT_EQ(requests_in(1), 3);
  EXPECT_EQ(s.Own().latest->revision, s.applied.revision);
}

TEST(Shipper, WhatAStoppingMemberShipsBreaksNoSeries) {
  for (const bool is_leader_new : {false, true}) {
    Shipping s;
    s.Put();
    s.Copy();
    const store::AppliedRecord at_barrier = s.applied;
    s.Put();
    ASSERT_EQ(
        Shipper(s.options, &s.place, &s).ShipRest(s.shipper->series(), s.shipper->end(), s.applied),
        Status::Ok());
    if (is_leader_new) s.ChangeLeader();
    EXPECT_EQ(s.shipper->ShipAndMark(at_barrier, s.clock_ms).ok(), !is_leader_new);
    EXPECT_EQ(s.Own().latest->revision, s.applied.revision);
    s.Put();
    ASSERT_EQ(s.Round(), Status::Ok());
    EXPECT_EQ(s.CountSeries(), 1u);
    EXPECT_TRUE(s.CanRestore(s.Own(), s.applied.position.index));
  }
}

TEST(Retention, ADamagedCopyDoesNotReplaceTheOneBeforeIt) {
  Shipping s;
  for (const uint64_t pause_ms : {uint64_t{0}, uint64_t{1}, 2 * kRetentionMs}) {
    s.clock_ms += pause_ms;
    s.Put();
    s.Copy();
  }
  const Series own = s.Own();
  const std::string first = own.copies[0].Path(own.name);
  EXPECT_EQ(ExpiredFiles(own, {kRetentionMs}).front(), first);
  const auto is_intact = [&](const FullCopy& copy) { return copy.Name() != own.copies[1].Name(); };
  EXPECT_NE(ExpiredFiles(own, {kRetentionMs, is_intact}).front(), first);
}

TEST(Retention, AnOlderSeriesGoesOnlyWhenItHasExpiredAndTheNewOneIsWhole) {
  Shipping s;
  s.Put();
  s.Copy();
  const Series old = s.Own();
  const std::string foreign = NameSeries({ClusterId(8), kWallMs}, 1);
  s.place.Put(LatestPath(foreign), LatestOfFormat1(*old.latest));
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
    s.place.Put(LatestPath(s.shipper->series()), LatestOfFormat1(*s.Own().latest));
    s.RemoveMarks();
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

TEST(Histories, ALeaderThatComesBackWithItsMemoryReportsTheRollback) {
  Shipping s;
  s.terms = s.terms.With({Index(1), Term(1), 11});
  s.Put();
  s.Copy();
  Shipper frozen = *s.shipper;
  const store::AppliedRecord frozen_at = s.applied;
  s.Put();
  s.Put();
  s.Copy();
  s.entries.resize(1);
  s.applied = frozen_at;
  s.Put();
  EXPECT_EQ(frozen.ShipAndMark(s.applied, s.clock_ms).status().code(), Code::kCancelled);
  EXPECT_EQ(frozen.TakeRollback(), 4);
}

TEST(Histories, ANewClusterReplacesTheOneAtItsAddressUnlessThatIsTheDefault) {
  for (const std::string url : {"http://a:2380", "http://localhost:2380"}) {
    Shipping s;
    s.peer_url = url;
    s.names_owner = true;
    s.Put();
    s.Copy();
    s.options.cluster = ClusterId(8);
    s.FoundAgain(HistoryId(2));
    s.own_history.cluster = s.options.cluster;
    s.Put();
    s.Copy();
    s.shipper->NoteOthers(s.Others());
    ASSERT_EQ(s.Round(), Status::Ok());
    EXPECT_EQ(s.Own().Supersedes(s.Others().at(0)), url == "http://a:2380") << url;
  }
}

TEST(Histories, ASeriesWithoutAFullCopyDoesNotHideOneThatCanBeRestored) {
  Shipping s;
  s.Put();
  s.Copy();
  const std::string whole = s.shipper->series();
  s.CutLogBeyondBackup();
  ASSERT_EQ(s.Round(), Status::Ok());
  ASSERT_NE(s.shipper->series(), whole);
  const std::vector<Series> found =
      FindBackupsOf(*ReadOtherOutlines(&s.place, /*own=*/""), kCluster, {s.peer_url});
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].name, whole);
}

TEST(Histories, AStartFindsBackupsByClusterIdOrAddress) {
  Shipping s;
  const auto count = [&s](ClusterId cluster, const std::string& url) {
    return FindBackupsOf(*ReadOtherOutlines(&s.place, /*own=*/""), cluster, {url}).size();
  };
  s.Put();
  EXPECT_EQ(count(kCluster, s.peer_url), 0u);
  ASSERT_EQ(s.Round(), Status::Ok());
  EXPECT_EQ(count(kCluster, s.peer_url), 1u);  // its full copy may be on its way
  s.Copy();
  s.CutLogBeyondBackup();
  s.Copy();
  EXPECT_EQ(count(kCluster, "http://b:2380"), 1u);
  EXPECT_EQ(count(ClusterId(8), s.peer_url), 1u);
  EXPECT_EQ(count(ClusterId(8), "http://b:2380"), 0u);
  s.RemoveMarks();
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
        std::vector<std::string> expired = ExpiredFiles(s.Own(), {kRetentionMs});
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
