// Whether a machine was up to a run: what is measured, and what is made of it.

#include "torture/reports/machine.h"

#include <gtest/gtest.h>

#include "torture/reports/punctuality.h"

namespace raftkv::torture {
namespace {

using std::chrono::milliseconds;

TEST(Punctuality, DelaysThatNodesDontMindAreNone) {
  Punctuality::Clock::time_point now{};
  Punctuality punctuality(now);
  for (int i = 0; i < 10; ++i) punctuality.Here(now += milliseconds(100));
  EXPECT_EQ(punctuality.Late(now), milliseconds(0));
  EXPECT_EQ(punctuality.due(), now + Punctuality::kEvery);
}

TEST(Punctuality, LongerOnesAddUpAndCountBeforeTheyAreOver) {
  Punctuality::Clock::time_point now{};
  Punctuality punctuality(now);
  punctuality.Here(now += milliseconds(310));
  EXPECT_EQ(punctuality.Late(now), milliseconds(300));
  EXPECT_EQ(punctuality.Late(now + milliseconds(210)), milliseconds(500));
  punctuality.Here(now += milliseconds(210));
  punctuality.Here(now += milliseconds(10));
  EXPECT_EQ(punctuality.Late(now), milliseconds(500));
}

TEST(Machine, OnlyProcessorsThatMayBeUsedCount) {
  const std::string stat =
      "cpu  9 9 9 9 9 9 9 9 0 0\n"
      "cpu0 10 1 5 100 20 1 2 7 3 0\n"
      "cpu1 1000 0 0 0 0 0 0 0 0 0\n"
      "cpu10 4 0 0 6 0 0 0 0 0 0\n"
      "intr 5 5\n";
  const ProcessorTimes one = ReadProcessorTimes(stat, "1");
  EXPECT_EQ(one.busy, 26);
  EXPECT_EQ(one.all, 146);
  const ProcessorTimes two = ReadProcessorTimes(stat, "10000000001");
  EXPECT_EQ(two.busy, 30);
  EXPECT_EQ(two.all, 156);
  EXPECT_EQ(ReadProcessorTimes("", "1").all, 0);
}

TEST(Machine, LateLinksProveLessAndABusyMachineOnlyExcusesWhatIsLate) {
  EXPECT_EQ(WhyLate({.links_late = 0.01, .processors_busy = 0.9}), "");
  const MachineUse late{.links_late = 0.5};
  EXPECT_NE(WhyLess(late).find("late for 50% of the time"), std::string::npos) << WhyLess(late);
  EXPECT_NE(WhyLess(late).find("lower --rate"), std::string::npos);
  EXPECT_EQ(WhyLate(late), WhyLess(late));
  const MachineUse busy{.processors_busy = 0.99};
  EXPECT_EQ(WhyLess(busy), "");
  EXPECT_NE(WhyLate(busy).find("busy for 99% of the time"), std::string::npos) << WhyLate(busy);
  EXPECT_EQ(WhyLess({.trouble = "no descriptors"}), "no descriptors");
}

}  // namespace
}  // namespace raftkv::torture
