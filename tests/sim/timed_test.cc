// The simulation of speed must agree with what can be worked out by hand.

#include <gtest/gtest.h>

#include <sstream>

#include "sim/timed/timed_run.h"

namespace raftkv::sim {
namespace {

Scenario ThreeRegions(ClientGroup group) {
  return {.round_trip_ms = {{0, 20, 100}, {20, 0, 90}, {100, 90, 0}},
          .costs = {.sync = 1000},
          .groups = {group},
          .warmup_seconds = 1,
          .seconds = 1};
}

double LastLatencyMs(const Scenario& scenario) {
  const std::vector<uint64_t> latencies = RunTimed(scenario).value()[0].latencies_us;
  return latencies.empty() ? -1 : static_cast<double>(latencies.back()) / 1000;
}

TEST(Timed, AWriteWaitsForTheNearestMajorityAndOneSync) {
  Scenario scenario = ThreeRegions({.clients = 1});
  EXPECT_NEAR(LastLatencyMs(scenario), 21, 0.1);
  scenario.failing = {1};
  EXPECT_NEAR(LastLatencyMs(scenario), 101, 0.1);
}

TEST(Timed, AWriteAtAFollowerTravelsToTheLeaderAndBack) {
  EXPECT_NEAR(LastLatencyMs(ThreeRegions({.member = 2, .clients = 1})), 121, 0.1);
}

TEST(Timed, TheProcessorLimitsTheThroughput) {
  Scenario scenario = ThreeRegions({.clients = 30});
  scenario.round_trip_ms = {{0}};
  scenario.costs = {.request = 600, .entry = 400};
  EXPECT_NEAR(static_cast<double>(RunTimed(scenario).value()[0].latencies_us.size()), 1000, 40);
}

TEST(Timed, WritesGoOnAfterAnElectionButNotWithoutAMajority) {
  Scenario scenario = ThreeRegions({.member = 1, .rate = 20});
  scenario.seconds = 8;
  scenario.failing = {0};
  EXPECT_NEAR(static_cast<double>(RunTimed(scenario).value()[0].gap_us), 3e6, 2e6);
  scenario.learners = 1;
  EXPECT_GT(RunTimed(scenario).value()[0].gap_us, 7'900'000u);
}

TEST(Timed, RefusesAScenarioThatLacksFields) {
  std::istringstream text(R"({"seed": 1})");
  EXPECT_EQ(ReadScenario(text).status().code(), Code::kInvalidArgument);
}

}  // namespace
}  // namespace raftkv::sim
