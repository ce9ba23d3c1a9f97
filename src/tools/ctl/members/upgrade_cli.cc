// Defines the subcommand upgrade.
#include <chrono>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "cluster.grpc.pb.h"
#include "common/cli/cli11.h"
#include "common/text.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/columns.h"

namespace raftkv::tools::ctl {
namespace {

constexpr const char* kFinalize = "upgrade finalize";

uint32_t LevelAt(const raftkvpb::MemberOverview& member) {
  return static_cast<uint32_t>(MetricOf(member, "raftkv_feature_level"));
}

int ShowUpgrade(const Subcommands::Context& c) {
  raftkvpb::OverviewResponse overview;
  const int code = Report(FetchOverview(c.client, &overview), "upgrade status", c.output);
  if (code != kExitOk) return code;
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  std::vector<TableRow> rows{{"MEMBER", "VERSION", "LEVEL IN USE", "SUPPORTED", "HELD"}};
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    list.push_back({{"id", member.member().id()}, {"name", member.member().name()}});
    if (!member.has_report()) {
      rows.push_back({NameOf(member), "no response", "", "", ""});
      continue;
    }
    const auto supported =
        static_cast<uint32_t>(MetricOf(member, "raftkv_supported_feature_level"));
    rows.push_back({NameOf(member), member.report().version(), std::to_string(LevelAt(member)),
                    std::to_string(supported), HoldsUpgrade(member) ? "yes" : "no"});
    list.back().update({{"version", member.report().version()},
                        {"feature_level", LevelAt(member)},
                        {"supported_level", supported},
                        {"held", HoldsUpgrade(member)}});
  }
  *c.output.out << (c.json ? list.dump() + "\n" : EscapedTable(rows));
  return kExitOk;
}

// Returns the members that have not reached `level`.
std::vector<std::string> MembersBelow(const raftkvpb::OverviewResponse& overview, uint32_t level) {
  std::vector<std::string> names;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    // One that has never started takes the cluster's level when it does.
    if (!member.member().name().empty() && LevelAt(member) < level) names.push_back(NameOf(member));
  }
  return names;
}

int FinalizeUpgrade(const Subcommands::Context& c) {
  raftkvpb::OverviewResponse overview;
  if (const int code = Report(FetchOverview(c.client, &overview), kFinalize, c.output);
      code != kExitOk)
    return code;
  if (const std::vector<std::string> silent = MembersBelow(overview, 1); !silent.empty()) {
    return Fail(c.output, kFinalize,
                "nothing was changed, because it is not known which version these members run: " +
                    Join(silent, ", ") + ". Start them, or remove them");
  }
  const raftkvpb::FinalizeRequest request;
  raftkvpb::FinalizeResponse response;
  const CallResult result = c.client->Change(
      Bind<raftkvpb::Upgrade>(&raftkvpb::Upgrade::Stub::Finalize, request, &response));
  if (const int code = Report(result, kFinalize, c.output); code != kExitOk) return code;

  Clock* const clock = c.client->clock();
  const auto deadline = clock->Now() + 3 * c.client->options().command_timeout;
  while (FetchOverview(c.client, &overview).verdict != Verdict::kDone ||
         !MembersBelow(overview, response.feature_level()).empty()) {
    if (clock->Now() >= deadline) {
      return Fail(
          c.output, kFinalize,
          "not all members have the new level yet. See raftkvctl upgrade status, and run the "
          "command again",
          kExitUnknown);
    }
    clock->SleepFor(std::chrono::milliseconds(100));
  }
  if (c.json) {
    *c.output.out << nlohmann::json{{"feature_level", response.feature_level()}}.dump() << "\n";
  } else {
    *c.output.out << "All members use feature level " << response.feature_level() << ".\n";
  }
  return kExitOk;
}

}  // namespace

std::unique_ptr<Subcommands> AddUpgradeCommands(CLI::App* app) {
  auto commands = std::make_unique<Subcommands>();
  CLI::App* const upgrade =
      AddGroup(app, "upgrade", {.topic = HelpTopic::kMembers},
               "Show or finalize an upgrade that raftkvd --hold-upgrades keeps reversible",
               "raftkvctl upgrade status");
  commands->Add(upgrade, "status", {.only_reads = true},
                "Show each member's version, and whether it holds the upgrade",
                "raftkvctl upgrade status", ShowUpgrade);
  commands->Add(
      upgrade, "finalize",
      "Let the cluster use the new version's features and formats. You can't downgrade afterwards",
      "raftkvctl upgrade finalize", FinalizeUpgrade);
  return commands;
}

}  // namespace raftkv::tools::ctl
