// How fast the data grows, and why, as the stored history tells it. Time is driven by hand.

#include "server/space/growth.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "server/space/compaction_rhythm.h"
#include "store/engine/state_size.h"
#include "store/store_harness.h"

namespace raftkv::server {
namespace {

class GrowthTest : public testing::Test {
 protected:
  std::string Noise(size_t bytes) {
    std::string value(bytes, '\0');
    for (char& each : value) each = static_cast<char>(random_() >> 8);
    return value;
  }
  // Ten of these take a second.
  void Put(const std::string& key, const std::string& value) {
    node_.Append(store::CommandType::kPut, store::PutOf(key, value), {}, now_ms_ += 100);
  }
  void Delete(const std::string& key, const std::string& end) {
    node_.Append(store::CommandType::kDeleteRange, store::DeleteOf(key, end), {}, now_ms_);
  }
  raftkvpb::GrowthResponse Measure() {
    node_.ApplyPending();
    return MeasureGrowth(&node_.engine(), node_.store(), now_ms_, nullptr).value();
  }

  // Returns the estimate divided by the size of real tables.
  double EstimateByTables(size_t noise_bytes, size_t plain_bytes, int keys) {
    constexpr int kPuts = 3000;
    for (int i = 0; i < kPuts; ++i)
      Put("/app/state/" + std::to_string(i % keys),
          Noise(noise_bytes) + std::string(plain_bytes, 'x'));
    const double estimate = Measure().bytes_per_second() * kPuts / 10;
    node_.Restart();
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    EXPECT_TRUE(
        node_.engine().db()->CompactRange(all, node_.engine().kv().get(), nullptr, nullptr).ok());
    return estimate / static_cast<double>(store::MeasureState(&node_.engine()).Bytes());
  }

  store::TestNode node_;
  uint64_t now_ms_ = 1'800'000'000'000;
  std::mt19937 random_{7};  // NOLINT(cert-msc32-c,cert-msc51-cpp): any fixed noise will do
};

TEST_F(GrowthTest, SmallValuesTakeWhatIsEstimated) {
  EXPECT_NEAR(EstimateByTables(8, 0, 1), 1, 0.4);
}

TEST_F(GrowthTest, NoiseTakesWhatIsEstimated) {
  EXPECT_NEAR(EstimateByTables(250, 0, 3000), 1, 0.2);
}

TEST_F(GrowthTest, ValuesThatCompressTakeWhatIsEstimated) {
  EXPECT_NEAR(EstimateByTables(100, 900, 10), 1, 0.3);
}

TEST_F(GrowthTest, LargeValuesTakeWhatIsEstimated) {
  EXPECT_NEAR(EstimateByTables(2000, 4000, 10), 1, 0.2);
}

TEST_F(GrowthTest, RewritesOfOneKeyAreBlamedThoughNoLiveKeyGrows) {
  for (int i = 0; i < 600; ++i) {
    Put(i % 2 == 0 ? "/app/a/status" : "/other/" + std::to_string(i % 10),
        Noise(i % 2 == 0 ? 900 + random_() % 200 : 10));
  }
  const raftkvpb::GrowthResponse growth = Measure();
  EXPECT_EQ(growth.period_ms(), 59'900);
  EXPECT_NEAR(growth.revisions_per_second(), 10, 0.1);
  EXPECT_NEAR(growth.bytes_per_second(), 5700, 500);
  EXPECT_EQ(growth.live_bytes_per_second(), 0);
  EXPECT_EQ(growth.cause().prefix(), "/app/a/status");
  EXPECT_GT(growth.cause().share(), 0.9);
  node_.Restart();
  EXPECT_EQ(Measure().SerializeAsString(), growth.SerializeAsString());
}

TEST_F(GrowthTest, ALeakIsFoundBesideKeysThatComeAndGo) {
  for (int i = 0; i < 3000; ++i) {
    Put("/events/" + std::to_string(i), Noise(400));
    if (i % 1000 == 999) Delete("/events/", "/events0");
    if (i % 10 == 0) Put("/jobs/done/" + std::to_string(i) + "/result", Noise(100));
  }
  const raftkvpb::GrowthResponse growth = Measure();
  EXPECT_EQ(growth.cause().prefix(), "/events/");
  EXPECT_EQ(growth.live_cause().prefix(), "/jobs/done/");
  EXPECT_NEAR(growth.live_bytes_per_second(), 300 * 143 / 330.0, 10);
}

TEST_F(GrowthTest, ThousandsOfFoldersCountUnderTheirParent) {
  for (int i = 0; i < 3000; ++i) Put("/sessions/" + std::to_string(i) + "/data", Noise(100));
  const raftkvpb::GrowthResponse growth = Measure();
  EXPECT_EQ(growth.live_cause().prefix(), "/sessions/");
  EXPECT_NEAR(growth.live_bytes_per_second() / growth.bytes_per_second(), 1, 0.05);
}

TEST_F(GrowthTest, ThePeriodIsTheLastHourOrWhatIsNotCompacted) {
  EXPECT_EQ(Measure().period_ms(), 0);
  for (int i = 0; i < 100; ++i) Put("old", "v");
  now_ms_ += 2 * uint64_t{3'600'000};
  EXPECT_EQ(Measure().period_ms(), 3'600'000);
  EXPECT_EQ(Measure().bytes_per_second(), 0);
  EXPECT_GT(Measure().history_ms(), 2 * 3'600'000);
  for (int i = 0; i < 100; ++i) Put("new", "v");
  EXPECT_EQ(Measure().cause().prefix(), "new");
  node_.Compact(node_.store().revision() - 30);
  node_.CompactAll();
  EXPECT_EQ(Measure().period_ms(), 3000);
  EXPECT_NEAR(Measure().revisions_per_second(), 10, 0.1);
}

TEST_F(GrowthTest, KubernetesIsKnownByItsKeyOnlyWhileItCompacts) {
  Put("/registry/leases/a", "v");
  EXPECT_FALSE(Measure().kubernetes_compacts());
  Put("compact_rev_key", "2");
  EXPECT_TRUE(Measure().kubernetes_compacts());
  now_ms_ += 3'600'000;
  EXPECT_FALSE(Measure().kubernetes_compacts());
}

TEST(CompactionRhythmTest, OnlyCompactionsThatGoOnAreRegular) {
  using std::chrono::minutes;
  CompactionRhythm rhythm;
  CompactionRhythm::Time now;
  rhythm.Step(now, 100);
  for (const int64_t revision : {200, 300, 400}) {
    EXPECT_EQ(rhythm.Interval(now), minutes(0));
    rhythm.Step(now += minutes(5), revision);
    rhythm.Step(now, revision);
  }
  EXPECT_EQ(rhythm.Interval(now + minutes(6)), minutes(5));
  EXPECT_EQ(rhythm.Interval(now + minutes(11)), minutes(0));
  rhythm.Step(now += minutes(600), 500);
  rhythm.Step(now += minutes(1), 600);
  EXPECT_EQ(rhythm.Interval(now), minutes(0));
}

}  // namespace
}  // namespace raftkv::server
