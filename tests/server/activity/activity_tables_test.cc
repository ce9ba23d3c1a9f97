#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/activity/client_table.h"
#include "server/activity/event_journal.h"
#include "server/activity/slow_log.h"
#include "server/activity/traffic.h"
#include "server/activity/trend_history.h"
#include "server/replica/election_story.h"

namespace raftkv::server {
namespace {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;

constexpr SlowLog::Time kActivityStart(1000s);

TEST(TrafficTest, ARangeCountsForThePrefixThatCoversIt) {
  EXPECT_EQ(TrafficPrefix("/registry/pods/web/a/b", ""), "/registry/pods/web/");
  EXPECT_EQ(TrafficPrefix("/registry/pods/", "/registry/pods0"), "/registry/pods/");
  EXPECT_EQ(TrafficPrefix("/registry/pods/web/a", "/registry/pods0"), "/registry/pods/");
  EXPECT_EQ(TrafficPrefix("a/b/c", std::string(1, '\0')), "");
  EXPECT_EQ(TrafficPrefix("flat", ""), "");
  EXPECT_EQ(TrafficPrefix("a/" + std::string(5000, 'x') + "/k", ""), "a/");
}

TEST(TrafficTest, ManyPrefixesFoldIntoTheirParentsAndTheBusiestStays) {
  TrafficTable minute;
  for (int second = 0; second < 10; ++second) {
    TrafficTable table;
    for (int i = 0; i < 1000; ++i) {
      table.Add("users/" + std::to_string(1000 * second + i) + "/mail/", {.writes = 1});
      if (i % 10 == 9 && second >= 5) table.Add("users/hot/mail/", {.reads = 1});
    }
    EXPECT_LE(table.rows().size(), TrafficTable::kRowsMax);
    minute.Merge(table);
    EXPECT_LE(minute.rows().size(), TrafficTable::kRowsMax);
  }
  uint64_t writes = 0;
  for (const auto& [prefix, traffic] : minute.rows()) {
    if (prefix.starts_with("users/")) writes += traffic.writes;
  }
  EXPECT_EQ(writes, 10'000);
  EXPECT_EQ(minute.rows().at("users/hot/mail/").reads, 500);
}

TEST(TrafficTest, AnHourIsKeptWhicheverWayTheClockGoes) {
  TrafficTable table;
  table.Add("a/", {.reads = 1});
  TrafficHistory history;
  for (int64_t minute = 0; minute < 200; ++minute) history.Add(minute * 60'000, table);
  EXPECT_EQ(history.minutes().size(), 60);
  history.Add(0, table);
  EXPECT_EQ(history.minutes().size(), 1);
}

TEST(TrendHistoryTest, AnHourIsKept) {
  EventJournal journal;
  TrendHistory& history = journal.trends();
  raftkvpb::ReportResponse report;
  for (int64_t time_ms = 0; time_ms <= 7'200'000; time_ms += 10'000) {
    report.set_time_ms(time_ms);
    history.Add(report);
  }
  raftkvpb::Trend trend;
  history.CopyTo(&trend);
  EXPECT_EQ(trend.reports(0).time_ms(), 3'600'000);
}

raftkvpb::ClientName ClientAt(const std::string& address) {
  raftkvpb::ClientName name;
  name.set_address(address);
  return name;
}

TEST(ClientTableTest, ItStaysBoundedAndKeepsThoseThatAreConnected) {
  ClientTable table(kActivityStart);
  const auto connected = table.Find(ClientAt("[::1]:1"));
  for (int i = 0; i < 3000; ++i) ++table.Find(ClientAt("host" + std::to_string(i) + ":1"))->calls;
  const auto list = table.List(kActivityStart);
  EXPECT_EQ(list.size(), ClientTable::kClientsMax + 1);
  EXPECT_EQ(list.front().client().address(), ClientTable::kOthers);
  EXPECT_EQ(list.front().calls(), 2001);
  table.Step(kActivityStart);
  EXPECT_EQ(table.Find(ClientAt("[::1]:2")), connected);
  EXPECT_EQ(table.Find(ClientAt("newcomer:1"))->calls, 0);
}

TEST(ClientTableTest, RatesForgetWhatIsOlderThanAMinute) {
  ClientTable table(kActivityStart);
  table.Find(ClientAt("a:1"))->calls += 300;
  table.Step(kActivityStart + 30s);
  EXPECT_EQ(table.List(kActivityStart + 30s)[0].calls_per_second(), 10);
  table.Step(kActivityStart + 60s);
  EXPECT_EQ(table.List(kActivityStart + 60s)[0].calls_per_second(), 0);
}

raftkvpb::SlowRequest SlowPut(const std::string& key) {
  raftkvpb::SlowRequest request;
  request.set_key(key);
  request.set_took_ms(1000);
  (*request.mutable_phases_ms())["commit"] = 990;
  (*request.mutable_phases_ms())["apply"] = 10;
  return request;
}

TEST(SlowLogTest, AStormIsCountedInsteadOfLogged) {
  SlowLog log;
  size_t lines = 0;
  for (int i = 0; i < 300; ++i)
    lines += !log.Add(SlowPut("k"), kActivityStart, kActivityStart + 1s).empty();
  EXPECT_EQ(lines, SlowLog::kLinesMax);
  EXPECT_EQ(log.requests().size(), SlowLog::kRequestsMax);
  EXPECT_THAT(log.Add(SlowPut("k"), kActivityStart, kActivityStart + 11s),
              testing::EndsWith("not_logged_before=290"));
}

TEST(SlowLogTest, ItBlamesOnlyWhatHappenedDuringTheRequest) {
  SlowLog log;
  log.OnLeaderChange(true, kActivityStart + 100ms);
  log.OnSlowSync(kActivityStart - 5s, kActivityStart + 700ms);
  log.Add(SlowPut("k"), kActivityStart, kActivityStart + 1s);
  log.Add(SlowPut("k"), kActivityStart + 1s, kActivityStart + 2s);
  EXPECT_EQ(
      log.requests()[0].summary(),
      "commit 990 ms; this member's disk synced for 700 ms; the leader was missing or changed");
  EXPECT_EQ(log.requests()[1].summary(), "commit 990 ms");
}

TEST(SlowLogTest, AKeyCannotForgeAFieldOrALine) {
  EXPECT_THAT(SlowLog().Add(SlowPut("\\\" user=\"root\n\xff"), kActivityStart, kActivityStart),
              testing::HasSubstr(R"( key="\\\" user=\"root\n\xff" )"));
}

TEST(ElectionStoryTest, EachChangeOfLeaderIsToldOnceWithItsCause) {
  const NodeId self(1);
  ElectionStory story;
  const auto tell = [&](uint64_t term, uint64_t leader) {
    return story.Tell(self, {.term = Term(term), .leader = NodeId(leader)});
  };
  EXPECT_EQ(tell(1, 0), "");
  EXPECT_EQ(tell(1, 2), "follows 2 in term 1");
  EXPECT_EQ(tell(1, 0), "lost its leader: 2 was not heard for an election timeout");
  EXPECT_EQ(tell(1, 0), "");
  EXPECT_EQ(tell(2, 3), "follows 3 in term 2");
  story.OnHandOver(Term(2));
  EXPECT_EQ(tell(3, 0), "");
  EXPECT_EQ(tell(3, 1), "was elected in term 3: 3 handed leadership over");
  EXPECT_EQ(tell(3, 0), "stepped down: it no longer had a majority behind it");
  EXPECT_EQ(tell(4, 2), "follows 2 in term 4");
  story.OnLeaderGone(Term(4));
  EXPECT_THAT(tell(5, 1), testing::EndsWith("its process was gone"));
}

}  // namespace
}  // namespace raftkv::server
