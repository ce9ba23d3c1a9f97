#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

TEST(RetentionTest, ItMayBeInMonths) {
  const std::map<std::string, uint64_t> in_minutes = {
      {"1M", 744 * 60}, {"6M", 6 * 744 * 60}, {"31d", 744 * 60}, {"1m", 1}, {"1h30m", 90}};
  for (const auto& [text, expected] : in_minutes) {
    const ParsedOptions parsed = ParseFlags({"--backup-retention=" + text}).value();
    EXPECT_EQ(parsed.options.backup.retention_ms, expected * 60'000) << text;
  }
}

TEST(RetentionTest, ARefusalSaysHowToWriteAMonth) {
  for (const std::string text : {"1mo", "1month", "1y", "1H30M", "1M1d"}) {
    ExpectBadFlags({"--backup-retention=" + text}, "31d");
  }
  for (const std::string flag : {"--auto-compaction-retention", "--session-ttl", "--backup-lag"}) {
    ExpectBadFlags({flag + "=1M"}, "31d");
  }
}

TEST(RetentionTest, AllFlagsTakeTheSameDurations) {
  const ParsedOptions parsed = ParseFlags({"--auto-compaction-retention=2d", "--session-ttl=2 days",
                                           "--backup-retention=1d24h"})
                                   .value();
  constexpr uint64_t kTwoDaysMs = 172'800'000;
  EXPECT_EQ(parsed.options.auto_compaction.period_ms, kTwoDaysMs);
  EXPECT_EQ(parsed.options.session_ttl_ms, kTwoDaysMs);
  EXPECT_EQ(parsed.options.backup.retention_ms, kTwoDaysMs);
  ExpectBadFlags({"--warning-apply-duration=soon"}, "is no duration");
}

}  // namespace
}  // namespace raftkv::server
