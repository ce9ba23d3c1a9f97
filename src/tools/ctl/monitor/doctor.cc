#include "tools/ctl/monitor/doctor.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string_view>

#include "common/errors/wire_texts.h"
#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/ids/cluster_history.h"
#include "common/text.h"
#include "common/url.h"
#include "tools/ctl/activity/connection_findings.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/backup_findings.h"
#include "tools/ctl/monitor/history_findings.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/monitor/quota_findings.h"
#include "tools/ctl/monitor/space_findings.h"
#include "tools/ctl/sites/site_findings.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::MemberOverview;

// Such a member follows no leader on purpose, so its links are not to blame.
bool WaitsAfterRollback(const MemberOverview& member) {
  return member.report().status().leader() == 0 &&
         std::ranges::any_of(member.report().rollbacks(), &raftkvpb::BackupTrouble::is_problem);
}

// Runs the checks on one overview.
class Examination {
 public:
  Examination(const raftkvpb::OverviewResponse& overview, const Growth& growth)
      : overview_(overview), growth_(growth) {}

  std::vector<Finding> Run() && {
    Check("members", "all members answer", &Examination::Members);
    Check("quorum", "there is a leader, and the cluster survives the loss of a member",
          &Examination::Quorum);
    Check("health", "no member reports a slow or hanging disk, or a broken link",
          &Examination::Health);
    Check("alarms", "no alarm is raised", &Examination::Alarms);
    Check("data", "no read has met damaged data", &Examination::Damage);
    std::ranges::move(CheckHistories(overview_), std::back_inserter(findings_));
    Check("old members", "no member of a former cluster is seen running", &Examination::Former);
    std::ranges::move(CheckBackup(overview_), std::back_inserter(findings_));
    findings_.push_back(CheckCompaction(overview_, growth_));
    Check("versions", "the members run the same version", &Examination::Versions);
    Check("replication", "the members are up to date", &Examination::Replication);
    Check("clock", "the clocks agree within a second", &Examination::Clocks);
    Check("disk sync", "99% of the syncs took less than 25 ms", &Examination::Syncs);
    Check("disk space", "there is room for the data to double", &Examination::Space);
    findings_.push_back(CheckForecast(overview_, growth_));
    std::ranges::move(CheckBackendQuota(overview_), std::back_inserter(findings_));
    Check("limits", "there are enough file descriptors", &Examination::Limits);
    Check("certificates", "no member's certificate expires within 30 days",
          &Examination::Certificates);
    Check("access", "client URLs are on loopback, or have TLS and authentication",
          &Examination::Access);
    std::ranges::move(CheckRollbacks(overview_), std::back_inserter(findings_));
    std::ranges::move(CheckSetAside(overview_), std::back_inserter(findings_));
    Check("settings", "the members report no difference in flags that must be alike",
          &Examination::Settings);
    std::ranges::move(CheckSites(overview_), std::back_inserter(findings_));
    WithdrawWhatLacksMembers();
    return std::move(findings_);
  }

 private:
  // A check that has found nothing at some members says nothing about the others. That holds for every
  // check, unless it is listed here as one that the leader can answer alone.
  void WithdrawWhatLacksMembers() {
    constexpr std::string_view kAnsweredByLeader[] = {"quorum", "alarms", "history", "standby",
                                                      "leader"};
    std::vector<std::string> silent;
    for (const MemberOverview& member : overview_.members()) {
      if (!member.has_report()) silent.push_back(NameOf(member));
    }
    const bool has_leader = std::ranges::any_of(overview_.members(), Leads);
    for (Finding& finding : findings_) {
      if (finding.level != Finding::Level::kOk) continue;
      if (std::ranges::contains(kAnsweredByLeader, finding.check)) {
        if (!has_leader) finding = NotChecked(finding.check, "no leader has answered");
      } else if (!silent.empty()) {
        finding = NotChecked(
            finding.check,
            Join(silent, ", ") + " did not answer; as far as the others know, " + finding.fact);
      }
    }
  }

  // Runs a check, either once or for each member that has answered. Reports `all_well` if it finds
  // nothing.
  template <typename Method>
  void Check(const char* name, const char* all_well, Method method) {
    check_ = name;
    const size_t before = findings_.size();
    if constexpr (std::is_invocable_v<Method, Examination*>) {
      (this->*method)();
    } else {
      for (const MemberOverview& member : overview_.members()) {
        if (member.has_report()) (this->*method)(member);
      }
    }
    if (findings_.size() == before) findings_.push_back({Finding::Level::kOk, name, all_well, ""});
  }
  void Warning(const std::string& fact, const char* advice) {
    findings_.push_back({Finding::Level::kWarning, check_, fact, advice});
  }
  void Problem(const std::string& fact, const char* advice) {
    findings_.push_back({Finding::Level::kProblem, check_, fact, advice});
  }

  void Members() {
    for (const MemberOverview& member : overview_.members()) {
      if (member.has_report() && !member.error().empty()) {
        Warning(NameOf(member) + " responds only at its client URL; " + member.error(),
                "Check that the members reach each other's peer URLs, and see the other findings.");
      }
      if (member.has_report()) continue;
      Problem(
          NameOf(member) + ": " + member.error(),
          "Start it, or check that the other members can reach its peer URL. If it is gone "
          "for good, use 'raftkvctl member replace' while there is a quorum; if only its data is, "
          "run 'raftkvctl recover' on a member's machine.");
    }
  }

  void Quorum() {
    int voters = 0;
    int answering = 0;
    int stuck = 0;
    bool has_leader = false;
    for (const MemberOverview& member : overview_.members()) {
      if (member.report().status().leader() != 0) has_leader = true;
      if (member.member().islearner()) continue;
      ++voters;
      if (member.has_report()) ++answering;
      if (member.report().health().state() == "stuck") ++stuck;
    }
    const int majority = voters / 2 + 1;
    const std::string counts =
        fmt::format("{} of {} voters answer, and a majority is {}", answering, voters, majority) +
        (stuck == 0 ? "" : fmt::format(", but {} {} stuck", stuck, stuck == 1 ? "is" : "are"));
    if (!has_leader) {
      Problem("there is no leader; " + counts,
              "Nothing can be written until a majority runs and its members reach each other. If a "
              "majority is lost for good, run 'raftkvctl recover' on a survivor's machine.");
    } else if (answering - stuck <= majority) {
      Warning(counts,
              "One more failure stops all writes. Bring missing members back before you restart "
              "any other, and run at least three.");
    } else if (voters % 2 == 0) {
      Warning(counts,
              "An even number of voters survives no more failures than one voter less. Add or "
              "remove a member.");
    }
  }

  void Health(const MemberOverview& member) {
    const raftkvpb::MemberHealth& health = member.report().health();

    if (health.state() != "ok") {
      std::string state = EscapeText(health.state());
      std::ranges::replace(state, '_', ' ');
      const bool is_merely_slow = state == "degraded" && health.cause().ends_with("_slow");
      findings_.push_back({is_merely_slow ? Finding::Level::kWarning : Finding::Level::kProblem,
                           check_,
                           NameOf(member) + " is " + state + ": " + EscapeControls(health.reason()),
                           EscapeControls(health.advice())});
      return;
    }
    for (const MemberOverview& other : overview_.members()) {
      // Sick members have a finding of their own.
      if (other.report().health().state() != "ok" ||
          std::ranges::count(health.unheard_members(), other.member().id()) == 0) {
        continue;
      }
      Warning("the messages of " + NameOf(other) + " do not reach " + NameOf(member),
              "The next election may fail. Check that the first can connect to the peer URL of the "
              "second.");
    }
  }

  void Alarms() {
    for (const etcdserverpb::AlarmMember& alarm : overview_.alarms()) {
      Problem(AlarmType_Name(alarm.alarm()) + " is raised for member " + IdText(alarm.memberid()),
              alarm.alarm() == etcdserverpb::NOSPACE
                  ? "Puts are refused, because its disk is full or its data exceeds "
                    "--quota-backend-bytes. Make room, or use 'raftkvctl compact' and 'raftkvctl "
                    "defrag'."
                  : "Its data differs from the others', so all writes are refused. Use 'raftkvctl "
                    "member heal'.");
    }
  }

  void Former(const MemberOverview& member) {
    const double running = MetricOf(member, "raftkv_former_members_running");
    if (running == 0) return;
    Problem(fmt::format("{} sees {:.0f} members of the cluster that it was recovered from",
                        NameOf(member), running),
            "They can form a second cluster and take writes. Keep clients away from one side. "
            "The check 'identity' names both, and says how to keep either.");
  }

  void Versions() {
    std::set<std::string> versions;
    std::string list;
    for (const MemberOverview& member : overview_.members()) {
      if (!member.has_report()) continue;
      versions.insert(member.report().version());
      list += (list.empty() ? "" : ", ") + NameOf(member) + " runs " + member.report().version();
    }
    if (versions.size() > 1)
      Warning(list, "New features are refused until all members have them. Finish the upgrade.");
    if (const auto held = std::ranges::find_if(overview_.members(), HoldsUpgrade);
        held != overview_.members().end()) {
      Warning(
          fmt::format("the upgrade is held at feature level {:.0f} of {:.0f}",
                      MetricOf(*held, "raftkv_feature_level"),
                      MetricOf(*held, "raftkv_supported_feature_level")),
          "You can still go back, and new features are refused. When the new version has proved "
          "itself, run 'raftkvctl upgrade finalize'.");
    }
  }

  void Settings() {
    std::map<std::string, std::map<std::string, std::vector<std::string>>>
        names;  // by flag and value
    for (const MemberOverview& member : overview_.members()) {
      for (const auto& setting : member.report().settings())
        names[setting.first][setting.second].push_back(NameOf(member));
    }
    for (const auto& [flag, values] : names) {
      if (values.size() == 1) continue;
      std::vector<std::string> groups;
      for (const auto& [value, members] : values)
        groups.push_back((value.empty() ? "none" : value) + " on " + Join(members, ", "));
      const std::string fact = EscapeControls(flag + " differs: " + Join(groups, "; "));
      if (flag == "--backup-key-file") {
        Problem(fact,
                "A member with another key than the backup's can't continue or restore it. Give "
                "all members the same.");
      } else if (flag == "--backup-retention") {
        Warning(fact, "The longest counts. Give all members the same.");
      } else {
        Warning(fact,
                "The cluster behaves differently depending on which member leads or is asked. Give "
                "all members the same.");
      }
    }
  }

  void Replication(const MemberOverview& member) {
    constexpr uint64_t kBehindMax = 10'000;
    if (MetricOf(member, "raftkv_raft_lost_acknowledged") != 0) {
      Problem(NameOf(member) + " has lost entries that it had synced",
              "It fetches them from the leader. Unless an old copy was restored, its disk does not "
              "keep what it confirms: replace the disk.");
    } else if (WaitsAfterRollback(member)) {
      Problem(NameOf(member) + " follows no leader", "See the check 'rollback' first.");
    } else if (member.report().status().leader() == 0) {
      Problem(NameOf(member) + " hears no leader",
              "It can't serve clients. Check that it and the other members reach each other's peer "
              "URLs.");
    } else if (const uint64_t behind = EntriesBehind(overview_, member); behind > kBehindMax) {
      Warning(fmt::format("{} is {} entries behind", NameOf(member), behind),
              "Its clients wait until it has caught up. If 'raftkvctl top' shows no progress, "
              "check its disk and network.");
    } else if (const double lag = MetricOf(member, "raftkv_apply_lag_seconds"); lag >= 2) {
      Warning(fmt::format("{} is at least {} s behind in applying writes", NameOf(member),
                          static_cast<int64_t>(lag)),
              "Its writes and linearizable reads wait meanwhile. A large delete, a burst of writes "
              "or the replay after a start can cause this; see 'raftkvctl slow'.");
    }
  }

  void Clocks(const MemberOverview& member) {
    const double seconds = static_cast<double>(member.clock_offset_ms()) / 1000;
    if (std::abs(seconds) <= 1) return;
    Warning(fmt::format("the clock of {} is {:.1f} s {} that of the member that was asked",
                        NameOf(member), std::abs(seconds), seconds > 0 ? "ahead of" : "behind"),
            "The data is safe, but tokens and certificates expire at different times. Run NTP on "
            "all machines.");
  }

  void Syncs() {
    constexpr uint64_t kSamplesMin = 100;
    std::vector<std::string> untried;
    for (const MemberOverview& member : overview_.members()) {
      if (!member.has_report()) continue;
      const double p99 = P99Ms(member.report().syncs()).value_or(0);
      if (member.report().syncs().total() < kSamplesMin) {
        untried.push_back(NameOf(member));
      } else if (p99 >= 25) {
        Warning(fmt::format("since {} started, 1% of its syncs took {:.0f} ms or more",
                            NameOf(member), p99),
                "Every write waits for a sync, and long ones cause elections. Use an SSD that no "
                "other busy program writes to.");
      }
    }
    if (untried.empty()) return;
    findings_.push_back(NotChecked(
        check_, fmt::format("{} made fewer than {} syncs since the start, which is too few to tell",
                            Join(untried, ", "), kSamplesMin)));
  }

  void Damage(const MemberOverview& member) {
    const double reads = MetricOf(member, "raftkv_damaged_reads_total");
    if (reads == 0) return;
    Problem(fmt::format("{} has damaged data: {:.0f} of its reads failed", NameOf(member), reads),
            "Its log names the file. Run 'raftkvctl recover' on a member's machine, and check its "
            "disk.");
  }

  void Space(const MemberOverview& member) {
    constexpr uint64_t kFreeMin = 2'000'000'000;
    const double inodes = MetricOf(member, "raftkv_free_inodes");
    if (inodes < 4 * MetricOf(member, "raftkv_reserved_inodes")) {
      Warning(fmt::format("the disk of {} has only {:.0f} free inodes", NameOf(member), inodes),
              "Each file needs one, so puts stop as on a full disk. Find the program that keeps "
              "many files there, as with 'du --inodes', and remove them.");
    }
    const auto free = static_cast<uint64_t>(MetricOf(member, "raftkv_free_space_bytes"));
    const auto used = static_cast<uint64_t>(member.report().status().dbsize());
    if (free >= std::max(used, kFreeMin)) return;
    Warning(
        NameOf(member) + " has " + HumanBytes(free) + " free, and " + HumanBytes(used) + " of data",
        "Receiving a snapshot needs room for a second copy, and a full disk stops puts. Enlarge "
        "the disk, or set --auto-compaction-retention.");
  }

  void Limits(const MemberOverview& member) {
    constexpr int64_t kRecentMs = 3'600'000;
    for (const raftkvpb::LimitRefusals& limit : member.report().refusals()) {
      const int64_t ago_ms = std::max<int64_t>(member.report().time_ms() - limit.last_ms(), 0);
      if (ago_ms > kRecentMs) continue;
      Warning(fmt::format("{} has refused clients at the limit '{}', which is {}: {} in all, the "
                          "last {} s ago{}",
                          NameOf(member), limit.limit(), limit.what(), limit.count(), ago_ms / 1000,
                          limit.holder().empty() ? "" : "; " + limit.holder() + " held the most"),
              limit.advice().c_str());
    }
    const double open = MetricOf(member, "process_open_fds");
    const double limit = MetricOf(member, "process_max_fds");
    // A node keeps up to 1,760 descriptors for itself (docs/operate/sizing.md, "Connections").
    if (limit - open >= 3000) return;
    Warning(fmt::format("{} uses {:.0f} of {:.0f} file descriptors", NameOf(member), open, limit),
            "New clients are refused when they run out. Raise LimitNOFILE= in the systemd unit, or "
            "'ulimit -n'.");
  }

  void Certificates(const MemberOverview& member) {
    constexpr char kAdvice[] =
        "No new connection works with an expired certificate. Replace the files ('raftkvctl certs "
        "renew'); the node loads them without a restart.";
    for (const std::string port : {"client", "peer"}) {
      const double expiry = MetricOf(member, "raftkv_" + port + "_certificate_expiry_seconds");
      const double days_left =
          (expiry - static_cast<double>(member.report().time_ms()) / 1000) / 86'400;
      if (expiry == 0 || days_left > 30) continue;
      const std::string which = "the certificate of " + NameOf(member) + "'s " + port + " port";
      if (days_left <= 0) {
        Problem(which + " has expired", kAdvice);
      } else {
        Warning(fmt::format("{} expires in {:.1f} days", which, days_left), kAdvice);
      }
    }
  }

  void Access(const MemberOverview& member) {
    for (const std::string& url : member.member().clienturls()) {
      const StatusOr<Url> parsed = ParseUrl(url);
      if (!parsed.ok())
        findings_.push_back(NotChecked(check_, "the URL " + QuoteText(url) + " can't be read"));
      if (!parsed.ok() || parsed->IsLoopback()) continue;
      if (!parsed->is_https) {
        Warning(url + " is not encrypted",
                "Others on the network can read data and passwords. 'raftkvctl certs' makes "
                "certificates; see docs/operate/tls.md.");
      } else if (MetricOf(member, "raftkv_auth_enabled") == 0) {
        Warning("authentication is off at " + url,
                "Every client that can connect may read and change everything. See "
                "docs/operate/users.md.");
      }
    }
  }

  const raftkvpb::OverviewResponse& overview_;
  const Growth& growth_;
  std::string check_;
  std::vector<Finding> findings_;
};

// Breaks a text into lines that begin below a finding's fact.
std::string IndentedLines(const std::string& text) {
  constexpr size_t kIndent = 22;
  constexpr size_t kWidth = 78;
  std::vector<std::string> lines;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (lines.empty() || lines.back().size() + word.size() > kWidth)
      lines.emplace_back(kIndent, ' ');
    lines.back() += " " + word;
  }
  std::string all;
  for (const std::string& line : lines) all += line + "\n";
  return all;
}

}  // namespace

std::vector<Finding> Diagnose(const raftkvpb::OverviewResponse& overview, const Growth& growth) {
  return Examination(overview, growth).Run();
}

int RunDoctor(Client* client, const Output& output, bool as_json) {
  raftkvpb::OverviewResponse overview;
  const CallResult fetched = FetchWholeOverview(client, &overview);
  std::vector<Finding> findings;
  return PrintDiagnosis(client, fetched, overview, output, as_json, &findings);
}

int PrintDiagnosis(Client* client, const CallResult& fetched,
                   const raftkvpb::OverviewResponse& overview, const Output& output, bool as_json,
                   std::vector<Finding>* findings) {
  if (fetched.lacks_majority) {
    return PrintFindings({{Finding::Level::kProblem, "quorum",
                           "there is no leader: the majority is missing", kAdviceWithoutMajority},
                          NotChecked("all others", "a login needs a leader")},
                         output, as_json);
  }
  if (ReasonOfText(fetched.error) == Reason::kWaits) {
    return PrintFindings({{Finding::Level::kProblem, "start", EscapeControls(fetched.error),
                           "That command shows what each member and the backup have."},
                          NotChecked("all others", "the node serves no data")},
                         output, as_json);
  }
  const int code = Report(fetched, "doctor", output);
  if (code != kExitOk) return code;
  *findings = Diagnose(overview, FetchGrowth(client, overview));
  for (Finding& finding : CheckQuotas(client, overview)) findings->push_back(std::move(finding));
  for (Finding& finding : CheckConnections(client, overview))
    findings->push_back(std::move(finding));
  return PrintFindings(*findings, output, as_json);
}

int PrintFindings(const std::vector<Finding>& findings, const Output& output, bool as_json) {
  int code = kExitOk;
  nlohmann::ordered_json list;
  std::string text;
  for (const Finding& finding : findings) {
    constexpr const char* kLevels[] = {"ok", "unknown", "warning", "problem"};
    const char* level = kLevels[static_cast<int>(finding.level)];
    list.push_back({{"level", level},
                    {"check", finding.check},
                    {"fact", finding.fact},
                    {"advice", finding.advice}});
    if (finding.level == Finding::Level::kNotChecked) list.back()["unknown"] = true;
    text += fmt::format("{:<8} {:<13} {}\n{}", level, finding.check, finding.fact,
                        IndentedLines(finding.advice));
    if (finding.level == Finding::Level::kProblem) code = kExitFailed;
  }
  *output.out << (as_json ? list.dump() + "\n" : text);
  return code;
}

}  // namespace raftkv::tools::ctl
