// The record of a start, and the markers that 0.5.0 keeps in its place.

#include "datadir/start_record.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "wal/wal_testing.h"

namespace raftkv::datadir {
namespace {

class StartRecordTest : public ::testing::Test {
 protected:
  void Put(const std::string& name, const std::string& text) {
    std::ofstream(dir_.Sub(name)) << text;
  }
  std::set<std::string> Files() const {
    std::set<std::string> names;
    for (const auto& entry : std::filesystem::directory_iterator(dir_.path()))
      names.insert(entry.path().filename());
    return names;
  }
  std::shared_ptr<StartRecordFile> Open() {
    return StartRecordFile::Open(dir_.path(), nullptr).value();
  }

  const wal::TempDir dir_{wal::TempDir::kMemory};
};

TEST_F(StartRecordTest, EveryMarkerIsConvertedAndNoneIsLeft) {
  for (const auto& [name, text] :
       std::map<std::string, std::string>{{"member", "n1\n"},
                                          {"removed", "why\n"},
                                          {"given-id", "u2\nu3\n"},
                                          {"damaged", "how\n"},
                                          {"sound", "\n"},
                                          {"forced", "\n"},
                                          {"contradicted", "\n"},
                                          {"backed-up", "a\nb\n"},
                                          {"recover-request", "here\n"},
                                          {"recover-answer", "done\n"},
                                          {"take-over-request", "plan\n"},
                                          {"rollback", "replace 5 6\n"},
                                          {"restored", "7 8 1\n"},
                                          {"acknowledged", "9\n"},
                                          {"history", "note"}}) {
    Put(name, text);
  }
  ASSERT_TRUE(Open()->ConvertMarkers().ok());
  EXPECT_EQ(Files(), std::set<std::string>{"start-record"});
  EXPECT_EQ(
      Open()->Get().ShortDebugString(),
      "name: \"n1\" removal: \"why\" known_urls: \"u2\" known_urls: \"u3\" damage: \"how\" "
      "is_sound: true was_forced: true is_contradicted: true member_note: \"note\" "
      "seen_series: \"a\\nb\\n\" go_on_alone { kind: GO_ON_ALONE ignores_better_survivors: true } "
      "replacement { history: 5 last: 6 } restore { history: 7 time_ms: 8 has_replaced_data: true "
      "} "
      "acknowledged: 9");
}

TEST_F(StartRecordTest, ADirectoryKeepsItsMarkersUntilTheyAreConverted) {
  Put("member", "n1\n");
  Put("sound", "\n");
  ASSERT_TRUE(Open()
                  ->Update([](StartRecord* record) {
                    record->clear_is_sound();
                    record->set_removal("why");
                  })
                  .ok());
  EXPECT_EQ(Files(), (std::set<std::string>{"member", "removed"}));
  EXPECT_EQ(ReadSmallFile(dir_.path(), "removed"), "why\n");
}

TEST_F(StartRecordTest, MarkersThatWereWrittenAfterADowngradeOutrankTheRecord) {
  ASSERT_TRUE(Open()->Update([](StartRecord* record) { record->set_name("before"); }).ok());
  Put("sound", "\n");
  EXPECT_FALSE(Open()->Get().is_sound()) << "a conversion was cut short";
  Put("member", "after\n");
  EXPECT_EQ(Open()->Get().name(), "after");
}

TEST_F(StartRecordTest, ADamagedRecordNeverMakesTheDirectoryLookNew) {
  Put("start-record", "damaged");
  EXPECT_EQ(ReadStartRecord(dir_.path()).status().code(), Code::kCorruption);
  EXPECT_TRUE(HasHeldMember(dir_.path()));
  const auto file = Open();
  EXPECT_TRUE(file->Get().has_name() && file->Get().was_forced());
  ASSERT_TRUE(file->Update([](StartRecord*) {}).ok());
  EXPECT_TRUE(ReadStartRecord(dir_.path()).ok());
}

}  // namespace
}  // namespace raftkv::datadir
