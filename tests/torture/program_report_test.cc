// Who is blamed in a run with a user's program, and what its timeline keeps.

#include "torture/reports/program_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "torture/reports/report.h"

namespace raftkv::torture {
namespace {

using testing::HasSubstr;

class ProgramVerdict : public testing::Test {
 protected:
  ProgramVerdict() {
    report_.options.command = {"app", "two words"};
    report_.options.check = "app check";
    report_.options.faults = {Fault::kLostResponse};
    report_.faults.emplace_back().name = "lost-response";
    report_.checked = true;
    report_.streams.is_complete = true;
    report_.streams.locks = 1;
    program_.use.calls = program_.use.writes = 1;
    program_.has_passed_check = true;
  }

  std::string Failed() const { return nlohmann::json::parse(JsonReport(report_))["failed"].dump(); }
  void ExpectNotProven(const std::string& why) const {
    EXPECT_EQ(ExitCode(report_), 3);
    EXPECT_THAT(TextReport(report_), HasSubstr(why));
  }

  Report report_;
  ProgramReport& program_ = report_.program.emplace();
};

TEST_F(ProgramVerdict, TheApplicationIsBlamedOnlyIfTheStoreHasPassed) {
  EXPECT_EQ(ExitCode(report_), 0);
  EXPECT_EQ(Failed(), "null");
  program_.failure = "check exited with code 1";
  EXPECT_EQ(ExitCode(report_), 1);
  EXPECT_EQ(Failed(), "\"application\"");
  EXPECT_THAT(TextReport(report_), HasSubstr("--check 'app check' -- app 'two words'\n"));
  report_.check.verdict = check::Verdict::kUnknown;
  EXPECT_EQ(Failed(), "\"unknown\"");
  report_.check.verdict = check::Verdict::kIllegal;
  EXPECT_EQ(Failed(), "\"store\"");
  EXPECT_THAT(TextReport(report_), HasSubstr("THE STORE FAILED"));
}

TEST_F(ProgramVerdict, SomethingMustJudgeTheResult) {
  program_.has_passed_check = false;
  ExpectNotProven("--check was not run");
  report_.options.check.clear();
  ExpectNotProven("nothing judged its result");
  program_.successes = 1;
  EXPECT_EQ(ExitCode(report_), 0);
  program_.use.calls = 0;
  ExpectNotProven("never called the store");
}

TEST_F(ProgramVerdict, AFaultWithoutEffectIsNoPass) {
  report_.options.rounds = 2;
  ExpectNotProven("in only 1 of 2 rounds");
  report_.faults.clear();
  ExpectNotProven("before lost-response came up: raise --seconds");
  program_.misses[Fault::kLostResponse] = "it was idle";
  ExpectNotProven("lost-response had no effect, because it was idle");
  program_.has_ended_early = true;
  ExpectNotProven("add --repeat");
}

TEST_F(ProgramVerdict, AFaultWithoutTargetIsLeftOutUnlessItWasNamed) {
  report_.options.faults.insert({Fault::kPauseProgram, Fault::kStaleWatch});
  report_.options.named = {Fault::kStaleWatch};
  EXPECT_THAT(LeaveOutFaultsWithoutTarget(program_.use, &report_.options),
              testing::ElementsAre("pause-program: the program took no lease"));
  ExpectNotProven("NOT PROVEN: stale-watch had no effect, because the program watched nothing\n");
}

TEST(Transcript, OfAFloodItKeepsTheLinesAroundEachEvent) {
  size_t shown = 0;
  Transcript transcript([&](const TranscriptLine&) { ++shown; });
  for (int i = 0; i < 1000; ++i) transcript.AddOutput(i, "program", std::to_string(i));
  transcript.AddEvent(1000, "kill: n1");
  transcript.AddOutput(999, "program", std::string(5000, 'x'));
  EXPECT_EQ(shown, 153u);
  const std::vector<TranscriptLine> lines = transcript.TakeLines();
  ASSERT_EQ(lines.size(), shown);
  EXPECT_EQ(lines[49].text, "49");
  EXPECT_THAT(lines[50].text, HasSubstr("850 lines left out"));
  EXPECT_EQ(lines[51].text, "900");
  EXPECT_EQ(lines[151].text, "kill: n1");
  EXPECT_EQ(lines[152].text, std::string(Transcript::kLineBytesMax, 'x') + " ...");
  EXPECT_EQ(lines[152].at_ns, 1000);
}

}  // namespace
}  // namespace raftkv::torture
