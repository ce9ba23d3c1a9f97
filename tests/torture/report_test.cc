// The reports, and above all what counts as a pass.

#include "torture/reports/report.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace raftkv::torture {
namespace {

Report Good() {
  Report report;
  report.options.seed = 7;
  report.options.faults = {Fault::kKill, Fault::kCut};
  report.timeline = {{.ok = 3, .latencies_us = {1000, 2000, 9000}}, {.ok = 1, .unknown = 2}};
  report.faults = {{.name = "kill",
                    .what = "n1 <&> n2",
                    .begin_ns = 200'000'000,
                    .end_ns = 900'000'000,
                    .served_ns = 1'000'000'000},
                   {.name = "cut", .what = "n3", .begin_ns = 1'000'000'000}};
  report.leaders = {{100'000'000, "n2", 3}};
  report.operations = 6;
  report.checked = true;
  report.check.verdict = check::Verdict::kOk;
  report.streams.is_complete = true;
  report.streams.locks = 1;
  return report;
}

TEST(Report, ABackupProvesNothingUntilItIsRestored) {
  Report report = Good();
  report.backup.is_kept = true;
  EXPECT_EQ(ExitCode(report), 3);
  report.backup.times = 1;
  report.backup.gaps = {"40 ms between revisions 7 and 9"};
  EXPECT_EQ(ExitCode(report), 0);
  EXPECT_NE(TextReport(report).find("backup: a gap of 40 ms"), std::string::npos);
}

TEST(Report, CountsAndErrorsAreWholePhrases) {
  Report report = Good();
  report.options.nodes = 1;
  report.errors = {{"can't connect to 127.0.0.1:2379", 200},
                   {"can't connect to https://127.0.0.1:22379", 68},
                   {"can't connect to 10.0.0.7:2379", 3},
                   {"127.0.0.1:2379 hung up on 127.0.0.1:5", 1},
                   {"too long: " + std::string(200, 'x'), 5},
                   {"", 4},
                   {"rare", 2},
                   {"rarest", 1}};
  const std::string text = TextReport(report);
  for (const char* phrase :
       {" 1 node, ", " 268 times: can't connect to a node\n", ": can't connect to 10.0.0.7:2379\n",
        " 1 time: a node hung up on a node\n", ": too long: ...\n", ": no reason was given\n",
        " 1 time: other errors", "kill      1 time; served again within 100 ms\n",
        "cut       1 time; not served again", "checked 1 time\n"}) {
    EXPECT_NE(text.find(phrase), std::string::npos) << phrase << " is not in:\n" << text;
  }
}

TEST(Report, NoWriteIsCalledSafeUnlessAllWereChecked) {
  Report report = Good();
  report.writes.acknowledged = 4;
  report.data = {.keys = 2, .acknowledged = 3, .is_checked = true};
  EXPECT_TRUE(TextReport(report).starts_with("7 acknowledged writes, 0 lost\n"));
  report.data.is_checked = false;
  EXPECT_TRUE(TextReport(report).starts_with("7 acknowledged writes; the run could not tell"));
  EXPECT_TRUE(nlohmann::json::parse(JsonReport(report))["writes"]["lost"].is_null());
  report.data.is_checked = true;
  report.problems = {"the nodes differ"};
  EXPECT_TRUE(TextReport(report).starts_with("7 acknowledged writes; the run could not tell"));
  report.data.lost = report.writes.lost = 1;
  EXPECT_TRUE(TextReport(report).starts_with("7 acknowledged writes, at least 2 lost\n"));
}

TEST(Report, OnlyOkIsAPass) {
  Report report = Good();
  EXPECT_EQ(ExitCode(report), 0);
  report.check.verdict = check::Verdict::kIllegal;
  EXPECT_EQ(ExitCode(report), 1);
  report.check.verdict = check::Verdict::kUnknown;
  EXPECT_EQ(ExitCode(report), 3);
  EXPECT_EQ(TextReport(report).find("PASS"), std::string::npos);
  report = Good();
  report.checked = false;
  EXPECT_EQ(ExitCode(report), 3);
  report = Good();
  report.problems = {"the nodes differ"};
  EXPECT_EQ(ExitCode(report), 1);
}

// What was asked for and did not happen is not proven.
TEST(Report, LessThanWasAskedForIsNotAPass) {
  const auto not_proven = [](const Report& report, const std::string& why) {
    const std::string text = TextReport(report);
    return ExitCode(report) == 3 && text.find("NOT PROVEN: " + why) != std::string::npos &&
           JsonReport(report).find(why) != std::string::npos;
  };
  Report report = Good();
  report.interrupted = true;
  EXPECT_TRUE(not_proven(report, "the run was interrupted")) << TextReport(report);
  report = Good();
  report.streams.is_complete = false;
  EXPECT_TRUE(not_proven(report, "watches and leases were not judged to the end"))
      << TextReport(report);
  report = Good();
  report.faults.pop_back();
  EXPECT_TRUE(not_proven(report, "no cut fault came up")) << TextReport(report);
  report.faults.clear();
  EXPECT_TRUE(not_proven(report, "no kill fault came up")) << TextReport(report);
  report.options.faults.clear();  // none was asked for
  EXPECT_EQ(ExitCode(report), 0);
  report = Good();
  report.options.faults.insert(Fault::kPower);
  report.faults.push_back({.name = "power"});
  EXPECT_TRUE(not_proven(report, "no power cut took anything back")) << TextReport(report);
  report.power.changes = 1;
  EXPECT_EQ(ExitCode(report), 0);
  report.faults.clear();
  report.problems = {"the nodes differ"};
  EXPECT_EQ(ExitCode(report), 1);
}

// A run on a machine that is too slow for it is no pass, and nothing that is held against the
// nodes.
TEST(Report, WhatTheMachineIsToBlameForIsNotProven) {
  const auto not_proven = [](const Report& report, const std::string& why) {
    return ExitCode(report) == 3 && TextReport(report).find(why) != std::string::npos;
  };
  Report report = Good();
  report.hindrances = {"n2 ended: another program took its port"};
  EXPECT_TRUE(not_proven(report, "NOT PROVEN: n2 ended")) << TextReport(report);
  report = Good();
  report.machine.links_late = 0.3;
  EXPECT_TRUE(not_proven(report, "take fewer --nodes or --clients")) << TextReport(report);
  // What clients saw is wrong on any machine.
  report.check.verdict = check::Verdict::kIllegal;
  EXPECT_EQ(ExitCode(report), 1);
  report = Good();
  report.options.rate = 1000;
  report.calm = {.seconds = 10, .ok = 9000};
  EXPECT_EQ(ExitCode(report), 0);
  report.calm.ok = 1000;
  EXPECT_TRUE(not_proven(report, "100 times a second, and not 1000")) << TextReport(report);
}

TEST(Report, TheTextSaysHowToDoItAgain) {
  Report report = Good();
  EXPECT_NE(TextReport(report).find("PASS"), std::string::npos);
  report.problems = {"the nodes differ"};
  const std::string text = TextReport(report);
  EXPECT_NE(text.find("PROBLEM: the nodes differ"), std::string::npos);
  EXPECT_NE(text.find("raftkv-torture --seed 7"), std::string::npos) << text;
  EXPECT_NE(text.find("--faults kill,cut"), std::string::npos) << text;
}

TEST(Report, TheJsonHasTheFigures) {
  const auto json = nlohmann::json::parse(JsonReport(Good()));
  EXPECT_EQ(json["verdict"], "OK");
  EXPECT_EQ(json["operations"]["ok"], 4);
  EXPECT_EQ(json["latency_us"]["max"], 9000);
  EXPECT_EQ(json["faults"][0]["what"], "n1 <&> n2");
  EXPECT_EQ(json["timeline"].size(), 2u);
}

// Just when there is something to say.
TEST(Report, TheJsonTakesAnyBytes) {
  const std::string bad = "half of an \xc3";
  Report report = Good();
  report.problems = {bad};
  report.errors[bad] = 1;
  report.check.why = bad;
  report.faults[0].what = bad;
  const auto json = nlohmann::json::parse(JsonReport(report));
  EXPECT_EQ(json["problems"][0], "half of an \xef\xbf\xbd");
}

TEST(Report, ThePageStandsAlone) {
  const std::string page = HtmlReport(Good());
  for (const char* outside : {"http://", "https://", "src=", "href=", "@import"}) {
    EXPECT_EQ(page.find(outside), std::string::npos) << outside;
  }
  EXPECT_NE(page.find("n1 &lt;&amp;&gt; n2"), std::string::npos);
  EXPECT_NE(page.find("<svg"), std::string::npos);
}

TEST(Report, PercentilesOfFewAndNone) {
  EXPECT_EQ(Percentile({}, 0.5), 0u);
  EXPECT_EQ(Percentile({5}, 0.99), 5u);
  EXPECT_EQ(Percentile({3, 1, 2}, 0.5), 2u);
  EXPECT_EQ(Percentile({3, 1, 2}, 1), 3u);
}

}  // namespace
}  // namespace raftkv::torture
