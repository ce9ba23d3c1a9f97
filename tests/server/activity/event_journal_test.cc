#include "server/activity/event_journal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "common/events/event_file.h"
#include "common/events/packed_events.h"
#include "common/utf8.h"
#include "datadir/new_directory.h"
#include "server/activity/slow_log.h"
#include "wal/wal_testing.h"

namespace raftkv::server {
namespace {

class EventJournalTest : public testing::Test {
 protected:
  std::vector<std::string> StoredTexts() const {
    const StatusOr<StoredEvents> stored = ReadEventsFile(path_);
    EXPECT_TRUE(stored.ok() && stored->damaged_lines == 0 && !stored->is_torn);
    std::vector<std::string> texts;
    for (const TimelineEvent& event : stored->events) texts.push_back(event.text);
    return texts;
  }

  void RunWith(const std::string& text) const {
    EventJournal journal;
    journal.NameMember(0xabcdef0123, "n1");
    RecordEvent(EventKind::kRepair, LogLevel::kInfo, text);
    journal.Open(path_);
    journal.Close();
  }

  wal::TempDir dir_;
  const std::string path_ = dir_.Sub(".");
};

TEST_F(EventJournalTest, EventsOfEarlierRunsStay) {
  RunWith("healed abcdef0123");
  RunWith("two\nlines");
  EXPECT_THAT(StoredTexts(),
              testing::ElementsAre("healed n1", "stopped", "two\\nlines", "stopped"));
}

TEST_F(EventJournalTest, AFloodOfOneKindNeitherGrowsTheFileNorPushesOutOthers) {
  RunWith("healed");
  for (int run = 0; run < 4; ++run) {
    EventJournal journal;
    journal.Open(path_);
    for (int i = 0; i < 400; ++i) RecordEvent(EventKind::kNetwork, LogLevel::kInfo, "lost");
    journal.Close();
    EXPECT_LE(StoredTexts().size(), 2 * EventJournal::kEventsOfAKindMax + 10);
  }
  EXPECT_EQ(StoredTexts().front(), "healed");
}

TEST_F(EventJournalTest, DamageAndACrashAreToldAndTheRestIsKept) {
  std::string damaged = EncodeEventLine({1, "alarm", "info", "raised"});
  damaged[20] ^= 1;
  std::ofstream(dir_.Sub(kEventsFile))
      << damaged << EncodeEventLine({2, "new", "info", "whole"}) << "12a";
  RunWith("next");
  EXPECT_THAT(StoredTexts(),
              testing::ElementsAre("whole", testing::HasSubstr("no clean stop"),
                                   testing::HasSubstr("damaged_lines=1"), "next", "stopped"));
}

TEST_F(EventJournalTest, ALongTextIsCutBetweenCharacters) {
  std::string text;
  while (text.size() < 1000) text += "€";
  RunWith(text);
  EXPECT_TRUE(IsUtf8(StoredTexts().front()));
  EXPECT_LE(StoredTexts().front().size(), EventJournal::kTextBytesMax);
}

TEST_F(EventJournalTest, EventsStayInMemoryIfTheFileCannotBeWritten) {
  std::filesystem::create_directory(dir_.Sub(kEventsFile));
  EventJournal journal;
  journal.Open(path_);
  journal.Close();
  ASSERT_EQ(journal.Since(0).size(), 2);
  EXPECT_THAT(journal.Since(0).front().text, testing::HasSubstr("earlier events are left out"));
}

raftkvpb::ReportResponse SampleOfRun(int start, int64_t time_ms) {
  raftkvpb::ReportResponse report;
  report.set_time_ms(time_ms);
  report.mutable_syncs()->add_seconds(1);
  (*report.mutable_metrics())[kSampledStart] = start;
  return report;
}

TEST_F(EventJournalTest, RunsStayApartEvenIfTheClockWasSetBack) {
  for (int run = 0; run < 3; ++run) {
    EventJournal journal;
    journal.Open(path_);
    EXPECT_EQ(journal.knows_earlier_requests(), run > 0);
    raftkvpb::Trend trend;
    journal.trends().CopyTo(&trend);
    EXPECT_EQ(trend.reports_size(), 0);
    journal.trends().AddWonElection(1, run);
    for (const int time_ms : {1, 2}) journal.trends().Add(SampleOfRun(9 - run, time_ms));
    trend.Clear();
    journal.trends().CopyTo(&trend);
    EXPECT_EQ(trend.reports_size(), 2);
    EXPECT_EQ(trend.elections_size(), run + 1);
    EXPECT_EQ(trend.earlier_runs_size(), run);
    for (const raftkvpb::EarlierRun& earlier : trend.earlier_runs()) {
      ASSERT_EQ(earlier.reports_size(), 2);
      EXPECT_EQ(earlier.reports(0).syncs().seconds_size(), 0);
      EXPECT_EQ(earlier.reports(1).syncs().seconds_size(), 1);
    }
    journal.Close();
  }
}

TEST_F(EventJournalTest, PlotsAndSlowRequestsStayBoundedAndCountAsNoData) {
  raftkvpb::SlowRequest slow;
  slow.mutable_client()->set_user(std::string(10'000, 'u'));
  for (int run = 0; run < 10; ++run) {
    EventJournal journal;
    journal.Open(path_);
    for (int i = 0; i < 200; ++i) {
      journal.trends().Add(SampleOfRun(run, i));
      journal.AddSlowRequest(slow);
    }
    journal.Close();
    EXPECT_EQ(journal.SlowRequests().back().client().user(), "");
    EXPECT_LE(ReadEventsFile(path_, kPlotsFile)->events.size(), 2 * TrendHistory::kReportsMax);
    EXPECT_LE(ReadEventsFile(path_, kSlowFile)->events.size(), 5 * SlowLog::kRequestsMax);
  }
  for (const auto& file : std::filesystem::directory_iterator(path_)) {
    const std::string name = file.path().filename();
    EXPECT_TRUE(datadir::HoldsNoData(name) && datadir::HoldsNoData(name + ".new")) << name;
  }
}

TEST_F(EventJournalTest, WhatAFailedWriteLeftOutIsSavedLater) {
  const std::string absent = dir_.Sub("absent");
  WorkerPool writer(1, "writer");
  JournalFile file(kSlowFile, {10, 10}, &writer);
  file.Add({1, "slow", "info", "kept"});
  file.Open(absent, {});
  std::promise<void> has_failed;
  writer.Post([&has_failed] { has_failed.set_value(); });
  has_failed.get_future().wait();
  std::filesystem::create_directory(absent);
  file.RetrySaving();
  writer.Stop();
  EXPECT_EQ(ReadEventsFile(absent, kSlowFile)->events, file.Since(0));
}

TEST(SlowLogTest, EachRequestThatIsKeptIsSavedOnce) {
  SlowLog log;
  log.Restore(std::vector<raftkvpb::SlowRequest>(3));
  log.Add({}, {}, {});
  EXPECT_EQ(log.TakeUnsaved().size(), 1);
  EXPECT_EQ(log.TakeUnsaved().size(), 0);
  for (int i = 0; i < 1000; ++i) log.Add({}, {}, {});
  EXPECT_EQ(log.TakeUnsaved().size(), SlowLog::kRequestsMax);
}

}  // namespace
}  // namespace raftkv::server
