// Tests how a start dates a member's last write.

#include "start/member_note.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "store/records/command.h"
#include "wal/wal_testing.h"

namespace raftkv::start {
namespace {

class LastWriteTest : public testing::Test {
 protected:
  static constexpr int64_t kWriteStampMs = 5'000'000;

  void SetUp() override {
    ASSERT_TRUE(wal::BootstrapNode(dir_.Sub("db")).ok());
    engine_ = wal::ScanAndOpen(dir_.Sub("db")).value();
    recovered_.kv_store = store::KvStore::Open(engine_.get()).value();
  }

  static etcdserverpb::Member Noting(int64_t offset_ms, uint64_t after_index) {
    etcdserverpb::Member member;
    member.set_id(1);
    member.set_clock_note(store::EncodeClockNote({offset_ms, 1, Index(after_index)}));
    return member;
  }

  void Apply(store::CommandType type, const std::string& body) {
    std::string command = store::EncodeCommand(type, ++last_index_, {}, body);
    store::StampCommandTime(&command, kWriteStampMs);
    const std::vector<Entry> entries{wal::MakeEntry(last_index_, 1, command)};
    std::vector<store::ApplyResult> results;
    recovered_.kv_store->Apply(entries, &results);
  }

  void ApplyPut() {
    etcdserverpb::PutRequest put;
    put.set_key("k");
    Apply(store::CommandType::kPut, put.SerializeAsString());
  }

  // Returns the last write's time minus its stamp, if a start has found the `published` records.
  int64_t OffsetWith(const std::vector<etcdserverpb::Member>& published,
                     const MemberNote& note = {}) {
    recovered_.published = published;
    Standing standing;
    // The log begins after the write, so the stamp comes from the applied state.
    FindLastWrite(recovered_, Index(last_index_ + 1), {Index(last_index_), Term(1)}, note,
                  &standing);
    return standing.worked_ms - kWriteStampMs;
  }

  wal::TempDir dir_{wal::TempDir::kMemory};
  std::unique_ptr<store::Engine> engine_;
  datadir::Recovered recovered_;
  uint64_t last_index_ = 0;
};

TEST_F(LastWriteTest, TheFirstClockNoteAlsoDatesTheWritesBeforeIt) {
  ApplyPut();
  EXPECT_EQ(OffsetWith({}), 0);
  EXPECT_EQ(OffsetWith({Noting(600'000, 1)}), 600'000);
  EXPECT_EQ(OffsetWith({Noting(-600'000, 1)}), -600'000);
}

TEST_F(LastWriteTest, ALaterClockNoteDatesOnlyTheWritesAfterIt) {
  ApplyPut();
  ApplyPut();
  EXPECT_EQ(OffsetWith({Noting(1000, 2), Noting(600'000, 3)}), 1000);
  EXPECT_EQ(OffsetWith({Noting(1000, 0), Noting(600'000, 2)}), 1000);
  EXPECT_EQ(OffsetWith({Noting(1000, 0), Noting(600'000, 1)}), 600'000);
}

TEST_F(LastWriteTest, ACalendarThatIsBehindDoesNotMakeAWriteSeemOlder) {
  ApplyPut();
  const MemberNote note =
      DecodeMemberNote(EncodeMemberNote({.clock_ahead_ms = 0, .ahead_of_stamps_ms = -20}))
          .value_or(MemberNote());
  EXPECT_EQ(OffsetWith({Noting(-600'000, 0)}, note), -20);
  EXPECT_EQ(OffsetWith({Noting(1000, 0)}, note), 1000);
}

TEST_F(LastWriteTest, ANoteInTheLogIsNotTheFirstIfTheCalendarHasOne) {
  Apply(store::CommandType::kMemberAttributes, Noting(1000, 0).SerializeAsString());
  ApplyPut();
  EXPECT_EQ(OffsetWith({Noting(600'000, 2)}), 1000);
}

TEST(MemberNoteTest, WithoutItsLogAMemberMayHaveWorkedUntilItsNextNote) {
  EXPECT_EQ(MayHaveWorkedUntil({.worked_ms = 60'000, .run_began_ms = 1000}), 70'000);
  // The member has stored no time since it started.
  EXPECT_EQ(MayHaveWorkedUntil({.worked_ms = 900, .run_began_ms = 1000}), 1000);
}

}  // namespace
}  // namespace raftkv::start
