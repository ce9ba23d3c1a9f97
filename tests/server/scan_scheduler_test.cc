#include "server/scan/scan_scheduler.h"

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

// Runs pretended scans, one slice at a time. Each has a letter for its name.
class ScanDriver {
 public:
  explicit ScanDriver(const ScanLimits& limits = {}) : scheduler(limits) {}

  // Adds a scan that needs `slices` turns, and gathers `slice_bytes` in each.
  Status Add(char name, uint64_t client, size_t slices, size_t slice_bytes = 0) {
    RAFTKV_ASSIGN_OR_RETURN(const auto id, scheduler.Add(client, /*may_refuse=*/true));
    scans_[id] = {name, client, slices, slice_bytes};
    return Status::Ok();
  }
  void AddMany(int count, char name, uint64_t client, size_t slices, size_t slice_bytes = 0) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(Add(name, client, slices, slice_bytes).ok());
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
    for (const auto& [client, bytes] : std::exchange(unsent_, {})) scheduler.OnSent(client, bytes);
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
  uint64_t deaf_client = 0;  // its answers wait for SendAnswers

 private:
  struct Scan {
    char name;
    uint64_t client;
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
    if (scan.client == deaf_client) {
      unsent_.emplace_back(scan.client, bytes);
    } else {
      scheduler.OnSent(scan.client, bytes);
    }
    ended += scan.name;
    scans_.erase(id);
  }

  std::map<ScanScheduler::ScanId, Scan> scans_;
  std::vector<std::pair<uint64_t, size_t>> unsent_;
};

TEST(ScanSchedulerTest, TurnsGoRoundTheClientsAndThenRoundTheirScans) {
  ScanDriver driver;
  for (const char name : {'a', 'b', 'c'}) driver.AddMany(1, name, /*client=*/1, /*slices=*/2);
  driver.AddMany(1, 'x', /*client=*/2, /*slices=*/4);
  EXPECT_EQ(driver.Run(), "axbxcxaxbc");
}

TEST(ScanSchedulerTest, OnlySoManyRunAtOnce) {
  ScanDriver driver({.turns = 2});
  driver.AddMany(3, 'a', /*client=*/1, /*slices=*/1);
  const auto first = driver.scheduler.NextTurn();
  ASSERT_TRUE(first && driver.scheduler.NextTurn());
  EXPECT_FALSE(driver.scheduler.NextTurn());
  driver.scheduler.End(first.value_or(0));
  EXPECT_TRUE(driver.scheduler.NextTurn());
}

TEST(ScanSchedulerTest, AShortScanWaitsForNoLongOneEvenIfPlacesAndMemoryAreTaken) {
  ScanDriver driver;
  for (uint64_t client = 1; client <= 10; ++client) {
    driver.AddMany(10, 'L', client, /*slices=*/3000, kScanMiB / 2);
  }
  driver.Run(3000);
  ASSERT_GT(driver.scheduler.stats().waiting, 0U);
  ASSERT_GE(driver.scheduler.stats().gathered_bytes, ScanLimits().shared_bytes);
  driver.AddMany(1, 's', /*client=*/1, /*slices=*/12, kScanMiB / 2);
  driver.AddMany(1, 't', /*client=*/11, /*slices=*/12, kScanMiB / 2);
  driver.Run(40);
  std::ranges::sort(driver.ended);
  EXPECT_EQ(driver.ended, "st");
}

TEST(ScanSchedulerTest, AFloodOnOneConnectionDelaysAnotherByHalf) {
  ScanDriver driver;
  driver.AddMany(1000, 'f', /*client=*/1, /*slices=*/50);
  driver.Run(500);
  driver.AddMany(1, 'x', /*client=*/2, /*slices=*/100);
  EXPECT_EQ(std::ranges::count(driver.Run(200), 'x'), 100);
}

TEST(ScanSchedulerTest, AnswersBeyondAllLimitsAreGatheredOneAtATime) {
  ScanDriver driver;
  const size_t answer_bytes = 3000 * kScanMiB;
  for (uint64_t client = 1; client <= 5; ++client) driver.AddMany(1, 'a', client, 3000, kScanMiB);
  driver.Run();
  EXPECT_EQ(driver.ended, "aaaaa");
  EXPECT_LE(driver.peak_bytes, answer_bytes + ScanLimits().shared_bytes);
}

TEST(ScanSchedulerTest, AClientThatDoesNotReadHoldsUpOnlyItself) {
  ScanDriver driver;
  driver.deaf_client = 1;
  driver.AddMany(8, 'd', /*client=*/1, /*slices=*/200, kScanMiB / 2);
  driver.Run();
  EXPECT_LT(driver.ended.size(), 8U);
  EXPECT_EQ(driver.scheduler.stats().paused, 0U) << "it keeps places from others";
  driver.AddMany(1, 'x', /*client=*/2, /*slices=*/2000, kScanMiB / 2);
  EXPECT_EQ(driver.Run(), std::string(2000, 'x'));
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.unfinished(), 0U);
}

TEST(ScanSchedulerTest, LargeScansWaitWhileTooMuchIsUnsent) {
  ScanDriver driver;
  driver.deaf_client = 1;
  driver.AddMany(1, 'd', /*client=*/1, /*slices=*/1500, kScanMiB);
  driver.Run();
  driver.AddMany(1, 'L', /*client=*/2, /*slices=*/100, kScanMiB);
  driver.AddMany(1, 'c', /*client=*/2, /*slices=*/100);  // a count is long, but gathers nothing
  driver.Run();
  EXPECT_EQ(driver.ended, "dc");
  driver.SendAnswers();
  driver.Run();
  EXPECT_EQ(driver.ended, "dcL");
}

TEST(ScanSchedulerTest, PastALimitNewScansAreRefused) {
  ScanDriver driver({.waiting_max = 5, .client_waiting_max = 3});
  driver.AddMany(3, 'a', /*client=*/1, /*slices=*/1);
  const Status refusal = driver.Add('a', /*client=*/1, /*slices=*/1);
  EXPECT_EQ(refusal, Status(Code::kUnavailable,
                            "raftkv: too many large reads: 3 wait on this connection; try again "
                            "later or at another member, and read in pages"));
  driver.AddMany(2, 'b', /*client=*/2, /*slices=*/1);
  EXPECT_EQ(driver.Add('c', /*client=*/3, /*slices=*/1).code(), Code::kUnavailable);
  driver.Run();

  driver.deaf_client = 1;
  driver.AddMany(1, 'd', /*client=*/1, /*slices=*/1, ScanLimits().bytes_max);
  driver.Run();
  EXPECT_EQ(driver.Add('c', /*client=*/3, /*slices=*/1).code(), Code::kUnavailable);
  EXPECT_TRUE(driver.scheduler.Add(/*client=*/3, /*may_refuse=*/false).ok());
  EXPECT_EQ(driver.scheduler.stats().refused, 3U);
}

TEST(ScanSchedulerTest, CancelledScansNeedOneTurnAtMost) {
  ScanDriver driver({.shared_bytes = kScanMiB, .unsent_bytes_max = 0});
  driver.AddMany(85, 'a', /*client=*/1, /*slices=*/1000, kScanMiB);
  driver.Run();
  ASSERT_EQ(driver.unfinished(), 85U) << "all wait for memory or for a place";
  driver.Cancel('a');
  EXPECT_EQ(driver.Run().size(), ScanLimits().client_places);
  EXPECT_EQ(driver.unfinished(), 0U);
}

TEST(ScanSchedulerTest, EveryScanEndsWhateverTheLimits) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Rng rng(seed);
    const auto few = [&rng] { return rng.Between(1, 4); };
    const auto bytes = [&rng] { return rng.Between(1, 200); };
    const ScanLimits limits{1,  1,  few(),   few(),   few(),   few(),  few(),
                            20, 10, bytes(), bytes(), bytes(), bytes()};
    ScanDriver driver(limits);
    driver.deaf_client = 1;
    for (int step = 0; step < 100; ++step) {
      const auto name = static_cast<char>('a' + rng.Below(26));
      (void)driver.Add(name, few(), rng.Between(1, 20), rng.Below(5));
      driver.Run(rng.Below(15));
      if (rng.Percent(20)) driver.SendAnswers();
      if (rng.Percent(20)) driver.Cancel(name);
      const ScanStats& stats = driver.scheduler.stats();
      ASSERT_LE(stats.paused, limits.short_places + limits.long_places);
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
  ScanDriver driver({.shared_bytes = kScanMiB, .answer_bytes_max = 60 * kScanMiB});
  driver.deaf_client = 1;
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
  ScanDriver driver({.place_bytes_max = 20 * kScanMiB});
  driver.deaf_client = 1;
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
