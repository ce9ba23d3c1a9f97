// What doctor says about compaction, the disk's future, and etcd's quota.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tools/ctl/activity/key_hiding.h"
#include "tools/ctl/monitor/space_findings.h"

namespace raftkv::tools::ctl {
namespace {

// Begins with one key that is rewritten ten times a second, on a disk with room for 40 days of that.
// It was compacted once, long ago.
class ForecastTest : public testing::Test {
 protected:
  static constexpr int64_t kMsAnHour = 3'600'000;

  ForecastTest() {
    for (uint64_t id = 1; id <= 2; ++id) {
      raftkvpb::MemberOverview* const member = cluster_.add_members();
      member->mutable_member()->set_id(id);
      member->mutable_member()->set_name("n" + std::to_string(id));
      raftkvpb::ReportResponse* const report = member->mutable_report();
      report->mutable_status()->set_leader(1);
      report->mutable_status()->mutable_header()->set_revision(500'000);
      (*report->mutable_metrics())["raftkv_compact_revision"] = 5;
      (*report->mutable_metrics())["raftkv_db_size_bytes"] = 1e9;
      (*report->mutable_metrics())["raftkv_db_quota_bytes"] = id == 2 ? 11.4e9 : 1e11;
    }
    growth_.set_period_ms(kMsAnHour);
    growth_.set_history_ms(14 * kMsAnHour);
    growth_.set_revisions_per_second(10);
    growth_.set_bytes_per_second(3000);
    growth_.mutable_cause()->set_prefix("/app/secret-name");
    growth_.mutable_cause()->set_share(0.97);
  }

  raftkvpb::ReportResponse* Leader() { return cluster_.mutable_members(0)->mutable_report(); }
  void KeepHours(int64_t hours) {
    Leader()->mutable_compaction()->set_kept_ms(hours * kMsAnHour);
    Leader()->mutable_compaction()->set_interval_ms(kMsAnHour);
  }

  static std::string Printed(const std::vector<Finding>& findings, bool as_json = false) {
    std::ostringstream out;
    EXPECT_EQ(PrintFindings(findings, {nullptr, &out, &out}, as_json), kExitOk);
    return out.str();
  }
  std::string Forecast() const { return Printed({CheckForecast(cluster_, growth_)}); }
  std::string History() const { return Printed({CheckCompaction(cluster_, growth_)}); }
  static auto Says(const std::string& level, const std::string& words) {
    return testing::AllOf(testing::StartsWith(level + " "), testing::HasSubstr(words));
  }

  raftkvpb::OverviewResponse cluster_;
  raftkvpb::GrowthResponse growth_;
};

TEST_F(ForecastTest, OneCompactionByHandDoesNotStopTheGrowth) {
  EXPECT_THAT(Forecast(),
              Says("warning",
                   "at the rate of the last 60 min, the disk of n2 will be full in about 40 days: "
                   "the data grows by 259 MB a day, mostly in old versions; 97% of that is under "
                   "the prefix \"/app/secret-name\""));
  EXPECT_THAT(Forecast(), testing::HasSubstr("--auto-compaction-retention"));
  EXPECT_THAT(History(), Says("warning", "nothing is seen to compact"));
}

TEST_F(ForecastTest, ADistantEndIsNoWarning) {
  growth_.set_bytes_per_second(300);
  EXPECT_THAT(Forecast(), Says("ok", "full in about 401 days"));
  EXPECT_THAT(History(), Says("ok", "nothing is seen to compact"));
  growth_.set_bytes_per_second(0);
  EXPECT_THAT(Forecast(), Says("ok", "no disk will be full"));
}

TEST_F(ForecastTest, RewritesLevelOffWhoeverCompacts) {
  const auto expect_level = [this](const char* who) {
    EXPECT_THAT(Forecast(), Says("ok", "levels off"));
    EXPECT_THAT(History(), Says("ok", who));
    Leader()->clear_compaction();
  };
  KeepHours(24);
  expect_level("keeps 24 h");
  Leader()->mutable_compaction()->set_kept_revisions(1'000'000);
  Leader()->mutable_compaction()->set_interval_ms(300'000);
  expect_level("keeps 1000000 revisions");
  Leader()->mutable_compaction()->set_seen_interval_ms(kMsAnHour);
  expect_level("about every 60 min");
  growth_.set_kubernetes_compacts(true);
  expect_level("Kubernetes");
}

TEST_F(ForecastTest, ARetentionThatDoesNotFitOrWorkIsReported) {
  KeepHours(1200);
  EXPECT_THAT(Forecast(), Says("warning", "Keep less"));
  KeepHours(1);
  EXPECT_THAT(History(), Says("warning", "is set, but the history goes back 14 h"));
  EXPECT_THAT(Forecast(), Says("warning", "40 days"));
}

TEST_F(ForecastTest, LiveKeysFillTheDiskInSpiteOfCompaction) {
  KeepHours(14);
  growth_.set_live_bytes_per_second(1500);
  growth_.mutable_live_cause()->set_prefix("/jobs/");
  growth_.mutable_live_cause()->set_share(1);
  EXPECT_THAT(Forecast(), Says("warning",
                               "about 80 days: the live keys grow by 130 MB a day; 100% of that is "
                               "under the prefix \"/jobs/\""));
}

TEST_F(ForecastTest, WhatIsNotKnownIsNotCalledOk) {
  growth_.set_period_ms(3000);
  EXPECT_THAT(Forecast(), Says("unknown", "not checked"));
  const Status behind(Code::kUnavailable, "n1, which was asked, is not up to date");
  EXPECT_THAT(Printed({CheckCompaction(cluster_, behind)}), Says("unknown", "not up to date"));
  const auto json = nlohmann::json::parse(Printed({CheckForecast(cluster_, behind)}, true));
  EXPECT_EQ(json[0]["level"], "unknown");
  EXPECT_EQ(json[0]["unknown"], true);
}

TEST_F(ForecastTest, ABundleHidesTheKey) {
  auto json = nlohmann::ordered_json::parse(Printed({CheckForecast(cluster_, growth_)}, true));
  HideKeyNames(&json);
  EXPECT_THAT(json.dump(), testing::HasSubstr("/app/#"));
  EXPECT_THAT(json.dump(), testing::Not(testing::HasSubstr("secret-name")));
}

TEST_F(ForecastTest, EtcdsQuotaIsReportedWhenTheDataComesNearIt) {
  Leader()->mutable_status()->set_dbsize(30'000'000);
  EXPECT_TRUE(CheckBackendQuota(cluster_).empty());
  Leader()->set_quota_backend_bytes(64'000'000);
  EXPECT_TRUE(CheckBackendQuota(cluster_).empty());
  Leader()->set_quota_backend_bytes(32'000'000);
  EXPECT_THAT(Printed(CheckBackendQuota(cluster_)),
              Says("warning", "30 MB of data, and its --quota-backend-bytes is 32 MB"));
}

}  // namespace
}  // namespace raftkv::tools::ctl
