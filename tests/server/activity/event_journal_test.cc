#include "server/activity/event_journal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "common/events/event_file.h"
#include "common/utf8.h"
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

}  // namespace
}  // namespace raftkv::server
