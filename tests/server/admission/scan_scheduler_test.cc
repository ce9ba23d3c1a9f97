#include "server/admission/rooms/scan_scheduler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/rng.h"

namespace raftkv::server {
namespace {

constexpr size_t kScanMiB = 1 << 20;

// Each client has a thousand connections.
constexpr uint64_t kOtherClient = 1000;
Holder HolderOf(uint64_t connection) { return {1 + connection / kOtherClient, connection}; }

// Runs pretended scans, one slice at a time. Each has a letter for its name.
class ScanDriver {
 public:
  explicit ScanDriver(const ScanLimits& limits = {}) : scheduler(limits) {}

  // Adds a scan that needs `slices` turns, and gathers `slice_bytes` in each.
  Status Add(char name, uint64_t connection, size_t slices, size_t slice_bytes = 0) {
    RAFTKV_ASSIGN_OR_RETURN(const auto id,
                            scheduler.Add(HolderOf(connection), /*may_refuse=*/true));
    scans_[id] = {name, connection, slices, slice_bytes};
    return Status::Ok();
  }
  void AddMany(int count, char name, uint64_t connection, size_t slices, size_t slice_bytes = 0) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(Add(name, connection, slices, slice_bytes).ok());
  }

  // Runs up to `max` slices, and returns the names of the scans that ran them.
  std::string Run(size_t max = SIZE_MAX) {
    std::string turns;
    while (turns.size() < max) {
      const auto id = scheduler.NextTurn();
      if (!id) break;
      turns += scans_.at(*id).name;
      RunSlice(*id);
      peak_bytes =
          std::max(peak_bytes, scheduler.stats().gathered_bytes + scheduler.stats().unsent_bytes);
    }
    return turns;
  }
  void SendAnswers() {
    for (const auto& [holder, bytes] : std::exchange(unsent_, {})) scheduler.OnSent(holder, bytes);
  }
  void Cancel(char name) {
    for (auto it = scans_.begin(); it != scans_.end();) {
      if (it->second.name == name) it->second.slices = 0;
      it = it->second.name == name && scheduler.Cancel(it->first) ? scans_.erase(it) : ++it;
    }
  }
  size_t unfinished() const { return scans_.size(); }

  ScanScheduler scheduler;
  std::string ended;
  size_t peak_bytes = 0;
  uint64_t deaf_connection = 0;  // its answers wait for SendAnswers

 private:
  struct Scan {
    char name;
    uint64_t connection;
    size_t slices;
    size_t slice_bytes;
    size_t done = 0;
  };

  void RunSlice(ScanScheduler::ScanId id) {
    Scan& scan = scans_.at(id);
    if (++scan.done < scan.slices) {
      if (scheduler.EndSlice(id, scan.done * scan.slice_bytes)) return;
      scan.done = 0;
      return scheduler.Requeue(id);
    }
    const size_t bytes = scan.slices * scan.slice_bytes;
    scheduler.OnAnswer(id, bytes);
    scheduler.End(id);
    if (scan.connection == deaf_connection) {
      unsent_.emplace_back(HolderOf(scan.connection), bytes);
    } else {
      scheduler.OnSent(HolderOf(scan.connection), bytes);
    }
    ended += scan.name;
    scans_.erase(id);
  }

  std::map<ScanScheduler::ScanId, Scan> scans_;
  std::vector<std::pair<Holder, size_t>> unsent_;
};

TEST(ScanSchedulerTest, TurnsGoRoundTheClientsAndThenRoundTheirScans) {
  ScanDriver driver;
  for (const char name : {'a', 'b', 'c'}) driver.AddMany(1, name, /*connection=*/1, /*slices=*/2);
  driver.AddMany(1, 'x', /*connection=*/2, /*slices=*/4);
  EXPECT_EQ(driver.Run(), "axbxcxaxbc");
}

TEST(ScanSchedulerTest, OnlySoManyRunAtOnce) {
  ScanDriver driver({.turns = 2});
  driver.AddMany(3, 'a', /*connection=*/1, /*slices=*/1);
  const auto first = driver.scheduler.NextTurn();
  ASSERT_TRUE(first && driver.scheduler.NextTurn());
  EXPECT_FALSE(driver.scheduler.NextTurn());
  driver.scheduler.End(first.value_or(0));
  EXPECT_TRUE(driver.scheduler.NextTurn());
}

TEST(ScanSchedulerTest, AShortScanWaitsForNoLongOneEvenIfPlacesAndMemoryAreTaken) {
  ScanDriver driver;
  for (uint64_t connection = 1; connection <= 10; ++connection) {
    driver.AddMany(10, 'L', connection, /*slices=*/3000, kScanMiB / 2);
  }
  driver.Run(3000);
  ASSERT_GT(driver.scheduler.stats().waiting, 0U);
  ASSERT_GE(driver.scheduler.stats().gathered_bytes, ScanLimits().shared_bytes);
  driver.AddMany(1, 's', /*connection=*/1, /*slices=*/12, kScanMiB / 2);
  driver.AddMany(1, 't', /*connection=*/11, /*slices=*/12, kScanMiB / 2);
  driver.Run(40);
  std::ranges::sort(driver.ended);
  EXPECT_EQ(driver.ended, "st");
}

TEST(ScanSchedulerTest, AFloodOnOneConnectionDelaysAnotherByHalf) {
  ScanDriver driver;
  driver.AddMany(1000, 'f', /*connection=*/1, /*slices=*/50);
  driver.Run(500);
  driver.AddMany(1, 'x', /*connection=*/2, /*slices=*/100);
  EXPECT_EQ(std::ranges::count(driver.Run(200), 'x'), 100);
}

TEST(ScanSchedulerTest, AFloodOnManyConnectionsDelaysAnotherClientByHalf) {
  ScanDriver driver;
  for (uint64_t connection = 1; connection <= 100; ++connection)
    driver.AddMany(10, 'f', connection, /*slices=*/5000);
  driver.Run(5000);
  driver.AddMany(1, 'x', kOtherClient, /*slices=*/100);
  EXPECT_EQ(std::ranges::count(driver.Run(200), 'x'), 100);
}

TEST(ScanSchedulerTest, AClientThatHoldsLittleGoesOnWhenAnotherHasFilledTheMemory) {
  ScanDriver driver;
  driver.deaf_connection = 1;
  driver.AddMany(1, 'd', /*connection=*/1, /*slices=*/1, ScanLimits().bytes_max);
  driver.Run();
  EXPECT_EQ(driver.Add('d', /*connection=*/1, /*slices=*/1).code(), Code::kUnavailable);
  driver.AddMany(1, 'x', kOtherClient, /*slices=*/200, kScanMiB / 2);
  driver.Run();
  EXPECT_EQ(driver.ended, "dx");
  driver.AddMany(1, 'L', kOtherClient, /*slices=*/2000, kScanMiB / 2);
  driver.Run();
  EXPECT_EQ(driver.ended, "dx") << "the reserve is only for small amounts";
  EXPECT_LE(driver.peak_bytes, ScanLimits().bytes_max + ScanLimits().reserve_bytes);
}

TEST(ScanSchedulerTest, AnswersBeyondAllLimitsAreGatheredOneAtATime) {
  ScanDriver driver;
  const size_t answer_bytes = 3000 * kScanMiB;
  for (uint64_t connection = 1; connection <= 5; ++connection)
    driver.AddMany(1, 'a', connection, 3000, kScanMiB);
  driver.Run();
  EXPECT_EQ(driver.ended, "aaaaa");
  EXPECT_LE(driver.peak_bytes, answer_bytes + ScanLimits().shared_bytes);
}

TEST(ScanSchedulerTest, AClientThatDoesNotReadHoldsUpOnlyItself) {
  ScanDriver driver;
  driver.deaf_connection = 1;
  driver.AddMany(8, 'd', /*connection=*/1, /*slices=*/200, kScanMiB / 2);
  driver.Run();
  EXPECT_LT(driver.ended.size(), 8U);
  EXPECT_EQ(driver.scheduler.stats().paused, 0U) << "it keeps places from others";
  driver.AddMany(1, 'x', /*connection=*/2, /*slices=*/2000, kScanMiB / 2);
  EXPECT_EQ(driver.Run(), std::string(2000, 'x'));
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.unfinished(), 0U);
}

TEST(ScanSchedulerTest, LargeScansWaitWhileTooMuchIsUnsent) {
  ScanDriver driver;
  driver.deaf_connection = 1;
  driver.AddMany(1, 'd', /*connection=*/1, /*slices=*/1500, kScanMiB);
  driver.Run();
  driver.AddMany(1, 'L', /*connection=*/2, /*slices=*/100, kScanMiB);
  driver.AddMany(1, 'c', /*connection=*/2, /*slices=*/100);  // a count is long, but gathers nothing
  driver.Run();
  EXPECT_EQ(driver.ended, "dc");
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.ended, "dcL");
}

TEST(ScanSchedulerTest, PastALimitNewScansAreRefused) {
  ScanDriver driver({.waiting_max = 5, .connection_waiting_max = 3, .reserve_bytes = 0});
  driver.AddMany(3, 'a', /*connection=*/1, /*slices=*/1);
  const Status refusal = driver.Add('a', /*connection=*/1, /*slices=*/1);
  EXPECT_EQ(refusal, Status(Code::kUnavailable,
                            "raftkv: too many large reads: 3 wait on this connection; try again "
                            "later or at another member, and read in pages"));
  driver.AddMany(2, 'b', /*connection=*/2, /*slices=*/1);
  EXPECT_EQ(driver.Add('c', /*connection=*/3, /*slices=*/1).code(), Code::kUnavailable);
  driver.Run();

  driver.deaf_connection = 1;
  driver.AddMany(1, 'd', /*connection=*/1, /*slices=*/1, ScanLimits().bytes_max);
  driver.Run();
  EXPECT_EQ(driver.Add('c', /*connection=*/3, /*slices=*/1).code(), Code::kUnavailable);
  EXPECT_TRUE(driver.scheduler.Add(HolderOf(3), /*may_refuse=*/false).ok());
  EXPECT_EQ(driver.scheduler.stats().refused, 3U);
}

TEST(ScanSchedulerTest, CancelledScansNeedOneTurnAtMost) {
  ScanDriver driver({.shared_bytes = kScanMiB, .unsent_bytes_max = 0});
  driver.AddMany(85, 'a', /*connection=*/1, /*slices=*/1000, kScanMiB);
  driver.Run();
  ASSERT_EQ(driver.unfinished(), 85U) << "all wait for memory or for a place";
  driver.Cancel('a');
  EXPECT_EQ(driver.Run().size(), ScanLimits().connection_places);
  EXPECT_EQ(driver.unfinished(), 0U);
}

TEST(ScanSchedulerTest, EveryScanEndsWhateverTheLimits) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Rng rng(seed);
    const auto few = [&rng] { return rng.Between(1, 4); };
    const auto bytes = [&rng] { return rng.Between(1, 200); };
    const ScanLimits limits{.slice_keys = 1,
                            .slice_bytes = few(),
                            .short_slices = few(),
                            .short_bytes = bytes(),
                            .short_places = few(),
                            .long_places = few(),
                            .connection_places = few(),
                            .reserve_places = rng.Below(3),
                            .waiting_max = 20,
                            .connection_waiting_max = 10,
                            .shared_bytes = bytes(),
                            .bytes_max = bytes(),
                            .unsent_bytes_max = bytes(),
                            .connection_unsent_bytes_max = bytes(),
                            .reserve_bytes = rng.Below(50)};
    ScanDriver driver(limits);
    driver.deaf_connection = 1;
    for (int step = 0; step < 100; ++step) {
      const auto name = static_cast<char>('a' + rng.Below(26));
      (void)driver.Add(name, few() + kOtherClient * rng.Below(2), rng.Between(1, 20), rng.Below(5));
      driver.Run(rng.Below(15));
      if (rng.Percent(20)) driver.SendAnswers();
      if (rng.Percent(20)) driver.Cancel(name);
      const ScanStats& stats = driver.scheduler.stats();
      ASSERT_LE(stats.paused, limits.short_places + limits.long_places + 2 * limits.reserve_places);
      ASSERT_EQ(stats.paused + stats.waiting, driver.unfinished());
    }
    do {
      driver.SendAnswers();
    } while (!driver.Run().empty());
    ASSERT_EQ(driver.unfinished(), 0U);
    ASSERT_EQ(driver.scheduler.stats().gathered_bytes + driver.scheduler.stats().unsent_bytes, 0U);
  }
}

TEST(ScansInSmallMemory, WaitForUnsentAnswersAndForOtherWork) {
  ScanDriver driver(
      {.shared_bytes = kScanMiB, .answer_bytes_max = 60 * kScanMiB, .reserve_bytes = 0});
  driver.deaf_connection = 1;
  driver.AddMany(1, 'a', 1, 50, kScanMiB);
  driver.Run();
  driver.AddMany(1, 'b', 2, 50, kScanMiB);
  driver.Run();
  EXPECT_EQ(driver.ended, "a");
  driver.scheduler.SetLent(30 * kScanMiB);
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.ended, "a");
  driver.scheduler.SetLent(0);
  driver.Run();
  EXPECT_EQ(driver.ended, "ab");
}

TEST(ScansInSmallMemory, NewOnesWaitWhileThePoolIsFull) {
  ScanDriver driver({.place_bytes_max = 20 * kScanMiB, .reserve_bytes = 0});
  driver.deaf_connection = 1;
  driver.AddMany(1, 'a', 1, 50, kScanMiB);
  driver.Run();
  driver.AddMany(1, 'b', 2, 1, kScanMiB);
  driver.Run();
  EXPECT_EQ(driver.ended, "a");
  EXPECT_EQ(driver.scheduler.stats().refused, 0u);
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.ended, "ab");
}

}  // namespace
}  // namespace raftkv::server
