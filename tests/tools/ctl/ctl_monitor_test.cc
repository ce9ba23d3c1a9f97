#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tools/ctl/monitor/doctor.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/monitor/top.h"

namespace raftkv::tools::ctl {
namespace {

using testing::HasSubstr;

// Returns a histogram with `fast` samples of up to 1 ms, and `slow` ones of up to 101 ms.
raftkvpb::Durations Samples(uint64_t fast, uint64_t slow) {
  raftkvpb::Durations durations;
  durations.add_seconds(0.001);
  durations.add_counts(fast);
  durations.add_seconds(0.101);
  durations.add_counts(fast + slow);
  durations.set_total(fast + slow);
  return durations;
}

// Begins with three healthy members, of which n1 leads.
class MonitorTest : public testing::Test {
 protected:
  MonitorTest() {
    for (int i = 0; i < 3; ++i) AddMember();
  }

  void AddMember() {
    cluster_.add_members();
    const int n = cluster_.members_size();
    Member(n).set_id(n);
    Member(n).set_name(std::string("n") + std::to_string(n));
    Member(n).add_clienturls("http://127.0.0.1:2379");
    Report(n).set_version("1.0");
    Report(n).mutable_health()->set_state("ok");
    Report(n).set_time_ms(1'000'000);
    Report(n).mutable_status()->set_leader(1);
    Metric(n, "raftkv_free_space_bytes") = 1e11;
    Metric(n, "process_max_fds") = 65'536;
    Report(n).set_backup_place("/b");
    Metric(n, "raftkv_backup_lag_limit_seconds") = 10;
    Metric(n, "raftkv_backup_restorable_timestamp_seconds") = 1;
  }
  etcdserverpb::Member& Member(int n) { return *cluster_.mutable_members(n - 1)->mutable_member(); }
  raftkvpb::ReportResponse& Report(int n) {
    return *cluster_.mutable_members(n - 1)->mutable_report();
  }
  double& Metric(int n, const std::string& name) { return (*Report(n).mutable_metrics())[name]; }

  std::string Trouble() const {
    std::string text;
    for (const Finding& finding : Diagnose(cluster_, raftkvpb::GrowthResponse())) {
      if (finding.level == Finding::Level::kOk || finding.level == Finding::Level::kNotChecked)
        continue;
      EXPECT_NE(finding.advice, "");
      text += (finding.level == Finding::Level::kProblem ? "problem: " : "") + finding.fact + "\n";
    }
    return text;
  }

  std::set<std::string> ChecksThatAre(Finding::Level level) const {
    std::set<std::string> checks;
    for (const Finding& finding : Diagnose(cluster_, raftkvpb::GrowthResponse())) {
      if (finding.level == level) checks.insert(finding.check);
      EXPECT_EQ(finding.level == Finding::Level::kNotChecked, finding.fact.contains("not checked"))
          << finding.fact;
    }
    return checks;
  }

  raftkvpb::OverviewResponse cluster_;
};

TEST_F(MonitorTest, DoctorWarnsOfAClusterWithoutABackup) {
  for (const int n : {1, 2, 3}) Report(n).clear_backup_place();
  EXPECT_THAT(Trouble(), HasSubstr("there is no continuous backup"));
}

TEST_F(MonitorTest, DoctorCallsNothingOkThatItCouldNotTell) {
  EXPECT_THAT(ChecksThatAre(Finding::Level::kNotChecked),
              testing::ElementsAre("backup", "disk sync", "forecast", "identity"));
  for (const int n : {1, 2, 3}) *Report(n).mutable_syncs() = Samples(100, 0);
  EXPECT_THAT(ChecksThatAre(Finding::Level::kOk), testing::Contains("disk sync"));
}

TEST_F(MonitorTest, DoctorCallsNothingOkThatAMemberWithoutAReportCouldContradict) {
  cluster_.mutable_members(2)->clear_report();
  EXPECT_THAT(ChecksThatAre(Finding::Level::kOk), testing::ElementsAre("alarms", "history"));
  cluster_.mutable_members(0)->clear_report();
  EXPECT_THAT(ChecksThatAre(Finding::Level::kOk), testing::IsEmpty()) << "that was the leader";
}

TEST_F(MonitorTest, DoctorJudgesTheBackupByItsNewestMoment) {
  for (const int n : {1, 2, 3}) Metric(n, "raftkv_backup_restorable_timestamp_seconds") = 0;
  Report(3).clear_backup_place();
  EXPECT_EQ(Trouble(),
            "nothing is known to be restorable from /b\nthere is no --backup-to on n3\n");
  Report(3).set_backup_place("/b");
  Metric(1, "raftkv_backup_restorable_timestamp_seconds") = 1000;
  Metric(1, "raftkv_backup_age_seconds") = 3;
  EXPECT_EQ(Trouble(), "");
  Metric(1, "raftkv_backup_age_seconds") = 300;
  Report(1).set_backup_error("no room");
  EXPECT_EQ(Trouble(),
            "problem: the newest moment that can be restored from /b is 5 min old: no room\n");
}

TEST_F(MonitorTest, DoctorWarnsOfLongHistoryThatWasNeverCompacted) {
  Report(1).mutable_status()->mutable_header()->set_revision(2'000'000);
  EXPECT_EQ(Trouble(), "none of 2000000 revisions was ever compacted\n");
  Metric(1, "raftkv_compact_revision") = 5;
  EXPECT_THAT(Trouble(), HasSubstr("nothing is seen to compact the history regularly"));
  Metric(1, "raftkv_compact_revision") = 1'999'000;
  EXPECT_EQ(Trouble(), "");
}

TEST_F(MonitorTest, DoctorWarnsOfRefusalsAtLimits) {
  raftkvpb::LimitRefusals* const refusals = Report(1).add_refusals();
  refusals->set_limit("watches");
  refusals->set_what("the number of watches");
  refusals->set_advice("Raise --max-watches.");
  refusals->set_count(3);
  refusals->set_holder("app@10.0.0.7");
  refusals->set_last_ms(Report(1).time_ms() - 5000);
  EXPECT_EQ(Trouble(),
            "n1 has refused clients at the limit 'watches', which is the number of watches: 3 in "
            "all, the last 5 s ago; app@10.0.0.7 held the most\n");
  refusals->set_last_ms(Report(1).time_ms() - 4'000'000);
  EXPECT_EQ(Trouble(), "");
}

TEST_F(MonitorTest, DoctorCountsOnlyVotersForTheQuorum) {
  EXPECT_EQ(Trouble(), "");
  AddMember();
  EXPECT_EQ(Trouble(), "4 of 4 voters answer, and a majority is 3\n");
  Member(4).set_islearner(true);
  EXPECT_EQ(Trouble(), "");
}

TEST_F(MonitorTest, DoctorNamesTheMemberOfEachFinding) {
  Report(2).set_version("1.1");
  for (const int n : {1, 2}) {
    Report(n).mutable_status()->set_raftindex(20'000);
    Report(n).mutable_status()->set_raftappliedindex(20'000);
  }
  *Report(1).mutable_syncs() = Samples(980, 20);
  *Report(2).mutable_syncs() = Samples(8, 2);  // too few to tell
  Metric(2, "raftkv_free_space_bytes") = 5e8;
  Metric(3, "raftkv_peer_certificate_expiry_seconds") = 999;
  Member(1).set_clienturls(0, "http://10.0.0.1:2379");
  Member(2).set_clienturls(0, "https://10.0.0.2:2379");
  EXPECT_EQ(Trouble(),
            "n1 runs 1.0, n2 runs 1.1, n3 runs 1.0\n"
            "n3 is 20000 entries behind\n"
            "since n1 started, 1% of its syncs took 51 ms or more\n"
            "n2 has 500 MB free, and 0 B of data\n"
            "problem: the certificate of n3's peer port has expired\n"
            "http://10.0.0.1:2379 is not encrypted\n"
            "authentication is off at https://10.0.0.2:2379\n");
}

TEST_F(MonitorTest, TopShowsWhatHappenedSinceTheLastScreen) {
  for (const int n : {1, 2}) *Report(n).mutable_requests() = Samples(0, 5000);
  const raftkvpb::OverviewResponse before = cluster_;
  for (const int n : {1, 2}) Report(n).set_time_ms(1'002'000);
  *Report(1).mutable_requests() = Samples(1000, 5000);
  Metric(1, "process_cpu_seconds_total") = 0.5;
  *Report(2).mutable_requests() = Samples(1, 0);
  Metric(2, "process_start_time_seconds") = 1001;
  cluster_.mutable_members(2)->clear_report();
  EXPECT_THAT(
      TopScreen(cluster_, before),
      HasSubstr("n1           leader        0     500     1.0       -   25    0 B    0 B       0\n"
                "n2           follower      0       -       -       -    -    0 B    0 B       0\n"
                "n3           no answer\n"));
}

}  // namespace
}  // namespace raftkv::tools::ctl
