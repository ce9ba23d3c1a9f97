#include "common/formats/moment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "common/source_path.h"

namespace raftkv {
namespace {

class MomentTest : public testing::Test {
 protected:
  static constexpr int64_t kNoon = 1'799'150'400'000;  // 2027-01-05 12:00 UTC
  static constexpr int64_t kMinute = 60'000;

  void SetUp() override { setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1); }
  void TearDown() override { unsetenv("TZ"); }
};

TEST_F(MomentTest, ReadsWhatPeopleAndProgramsWrite) {
  for (const char* text :
       {"2027-01-05 12:30", " 2027-01-05 12:30:00\r\n", "2027-01-05T11:30:00Z", "12:30",
        "2027-01-05t11:30z", "2027-01-05 11:30 UTC", "2027-01-05 12:30 CET", "today 12:30",
        "2027-01-05 06:30 -05:00", "2027-01-05T12:30:00,000+01:00", "2027/01/05 12:30",
        "2027-01-05 12:30:00 +0100 CET", "30m ago", "0.5h ago", "30 minutes ago", "29m60s ago",
        "@1799148600", "30m"}) {
    const StatusOr<int64_t> time_ms = ParseMoment(text, kNoon);
    ASSERT_TRUE(time_ms.ok()) << time_ms.status();
    EXPECT_EQ(*time_ms, kNoon - 30 * kMinute) << text;
  }
  EXPECT_EQ(*ParseMoment("yesterday 13:00", kNoon), *ParseMoment("a day ago", kNoon));
  EXPECT_EQ(*ParseMoment(FormatMoment(kNoon - 1), kNoon), kNoon - 1);
  EXPECT_EQ(*ParseMoment(FormatMomentInUtc(kNoon - 1), kNoon), kNoon - 1);
}

void ExpectPastedTimes(int64_t now_ms, const char* local_zone) {
  std::ifstream lines(SourcePath("tests/testdata/pasted_times.txt"));
  ASSERT_TRUE(lines.is_open());
  for (std::string line, expected; std::getline(lines, line);) {
    if (line.starts_with("= ")) expected = line.substr(2);
    if (line.starts_with("= ") || line.starts_with('#')) continue;
    const StatusOr<int64_t> time_ms = ParseMoment(line, now_ms, local_zone);
    EXPECT_THAT(time_ms.ok() ? FormatMomentInUtc(*time_ms) : time_ms.status().message(),
                testing::HasSubstr(expected))
        << line;
  }
}

TEST_F(MomentTest, ReadsWhatPeoplePasteInTheZoneOfAClientOrOfTheMachine) {
  const int64_t now_ms = kNoon - (8 * 60 + 51) * kMinute;
  ExpectPastedTimes(now_ms, "America/Los_Angeles");
  setenv("TZ", "America/Los_Angeles", 1);
  ExpectPastedTimes(now_ms, "");
}

TEST_F(MomentTest, AZoneIsANameAndNoPath) {
  EXPECT_EQ(*ParseMoment("17:30", kNoon, "Asia/Calcutta"), kNoon);
  EXPECT_EQ(*ParseMoment("12:00", kNoon, "UTC"), kNoon);
  EXPECT_THAT(ParseMoment("12:00", kNoon, "/usr/share/zoneinfo/UTC").status().message(),
              testing::HasSubstr("unknown time zone"));
}

TEST_F(MomentTest, AnEmptyTextIsNotTheNewestState) {
  EXPECT_FALSE(ParsePastPoint(" ", kNoon).ok());
  EXPECT_EQ(*ParsePastPoint("latest", kNoon), PastPoint());
  EXPECT_EQ(ParsePastPoint("revision:7", kNoon)->revision, 7);
  EXPECT_EQ(ParsePastPoint("time:13:00", kNoon)->time_ms, kNoon);
}

TEST_F(MomentTest, SaysWhatIsWrong) {
  for (const auto& [text, message] :
       {std::pair("2026-10-25 02:30", "02:30:00.000 +02:00' or '2026-10-25 02:30:00.000 +01:00"),
        std::pair("2026-03-29 02:30", "never came"), std::pair("01/02/2027", "year first"),
        std::pair("2027-01-05 02:30 IST", "offset"), std::pair("2027-02-30 10:00", "no time"),
        std::pair("1M ago", "no time"), std::pair("14:03", "future"), std::pair("", "no time"),
        std::pair("x ago", "no time")}) {
    EXPECT_THAT(ParseMoment(text, kNoon).status().message(), testing::HasSubstr(message)) << text;
  }
}

}  // namespace
}  // namespace raftkv
