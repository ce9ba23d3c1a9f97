#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

TEST(RetentionTest, ACapitalMThatMayMeanMonthsDoes) {
  const std::map<std::string, uint64_t> in_hours = {
      {"1M", 744},  {" 6 M ", 6 * 744}, {"0.5M", 372},  {"1M1d", 768},
      {"a M", 744}, {"1M 12H", 756},    {"1d 1M", 768}, {"99999999999999M", 250 * 365 * 24}};
  for (const auto& [text, expected] : in_hours) {
    const ParsedOptions parsed = ParseFlags({"--backup-retention=" + text}).value();
    EXPECT_EQ(parsed.options.backup.retention_ms, expected * 3'600'000) << text;
    EXPECT_THAT(parsed.warnings, testing::ElementsAre(testing::HasSubstr("31d"))) << text;
  }
  EXPECT_EQ(ParseFlags({}, {"ETCD_BACKUP_RETENTION=1M"})->options.backup.retention_ms,
            uint64_t{744} * 3'600'000);
}

TEST(RetentionTest, ClearMinutesStayMinutes) {
  const std::map<std::string, uint64_t> in_seconds = {
      {"1m", 60}, {"1MIN", 60}, {"1H30M", 5400}, {"1M30S", 90}, {"1000MS", 1}, {"1 hr 1 M", 3660}};
  for (const auto& [text, expected] : in_seconds) {
    const ParsedOptions parsed = ParseFlags({"--backup-retention=" + text}).value();
    EXPECT_EQ(parsed.options.backup.retention_ms, expected * 1000) << text;
    EXPECT_THAT(parsed.warnings, testing::IsEmpty()) << text;
  }
  EXPECT_EQ(ParseFlags({"--backup-lag=1M"})->options.backup.lag_ms, 60'000U);
}

TEST(RetentionTest, ARefusalSaysHowToWriteAMonth) {
  for (const std::string text : {"1mo", "1month", "1y", "0.001M"}) {
    ExpectBadFlags({"--backup-retention=" + text}, "30d");
  }
  for (const std::string text : {"1M", "1mo", "31d"}) {
    ExpectBadFlags({"--auto-compaction-retention=" + text}, "744h");
    ExpectBadFlags({"--session-ttl=" + text}, "744h");
  }
}

}  // namespace
}  // namespace raftkv::server
