// Defines the subcommands site and prefer-leader.
#include <algorithm>
#include <chrono>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "common/cli/cli11.h"
#include "common/text.h"
#include "common/url.h"
#include "tools/ctl/call.h"
#include "tools/ctl/members/consent.h"
#include "tools/ctl/members/member_choice.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/sites/site_calls.h"
#include "tools/ctl/sites/site_warnings.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr std::chrono::milliseconds kSwitchPause(100);
// How long a switch whose outcome is unknown is repeated. That outlasts a few elections.
constexpr std::chrono::seconds kSwitchPatience(30);
constexpr std::chrono::seconds kSettlePatience(10);

const char* RoleAtSite(const raftkvpb::MemberOverview& member) {
  if (Leads(member)) return "leader";
  if (!member.member().islearner()) return "voter";
  return member.member().is_standby() ? "standby" : "learner";
}

int ListSites(const Subcommands::Context& c) {
  raftkvpb::OverviewResponse overview;
  if (const int code = Report(FetchOverview(c.client, &overview), "site list", c.output);
      code != kExitOk)
    return code;
  std::vector<raftkvpb::MemberOverview> members(overview.members().begin(),
                                                overview.members().end());
  std::ranges::stable_sort(members, {}, [](const auto& each) { return each.member().site(); });
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  std::vector<TableRow> rows{{"SITE", "MEMBER", "ROLE", "PRIORITY", "LAG", "STATE"}};
  for (const raftkvpb::MemberOverview& each : members) {
    const etcdserverpb::Member& member = each.member();
    const raftkvpb::StandbyLag* const lag =
        member.islearner() ? FindLag(overview, member.id()) : nullptr;
    std::string state = each.has_report() ? each.report().health().state() : "no response";
    if (lag != nullptr && state == "ok") state = lag->is_ready() ? "ready" : "not ready";
    rows.push_back({member.site(), member.name().empty() ? IdText(member.id()) : member.name(),
                    RoleAtSite(each),
                    member.leader_priority() == 0 ? "" : std::to_string(member.leader_priority()),
                    lag == nullptr ? "" : DescribeLag(*lag), state});
    list.push_back({{"site", member.site()},
                    {"id", member.id()},
                    {"name", member.name()},
                    {"role", RoleAtSite(each)},
                    {"leader_priority", member.leader_priority()},
                    {"state", state}});
    if (lag == nullptr) continue;
    list.back()["lag_ms"] = lag->lag_ms();
    list.back()["lag_entries"] = lag->entries();
  }
  *c.output.out << (c.json ? list.dump() + "\n" : EscapedTable(rows));
  return kExitOk;
}

// Adds the members that `word` means: a member or, if `may_be_site`, all at a site.
Status AddMembersNamed(const etcdserverpb::MemberListResponse& list, const std::string& word,
                       bool may_be_site, raftkvpb::MemberIds* ids) {
  const int before = ids->ids_size();
  for (const etcdserverpb::Member& member : list.members()) {
    if (may_be_site && member.site() == word) ids->add_ids(member.id());
  }
  if (ids->ids_size() > before) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t id, ChooseMember(list, word));
  if (std::ranges::count(list.members(), id, &etcdserverpb::Member::id) == 0) {
    return InvalidArgument("there is no member " + std::string(may_be_site ? "or site '" : "'") +
                           word + "'; see raftkvctl site list");
  }
  ids->add_ids(id);
  return Status::Ok();
}

std::vector<std::string> SplitWords(const std::vector<std::string>& words) {
  return SplitCommas(Join(words, ","));
}

class SiteCommands final : public Subcommands {
 public:
  explicit SiteCommands(CLI::App* app) {
    CLI::App* const site =
        AddGroup(app, "site", {.topic = HelpTopic::kMembers},
                 "Manage sites (data centres): which one is active, and which is the standby",
                 "raftkvctl site list");
    Add(site, "list", {.only_reads = true}, "List the members by site, with each standby's lag",
        "raftkvctl site list", ListSites);
    CLI::App* const set = Add(
        site, "set", "Assign members to a site; this does not change which members vote",
        "raftkvctl site set east n1 n2 n3", std::bind_front(&SiteCommands::Set, this, "site set"));
    set->add_option("site", site_, "The site's name")
        ->required()
        ->check(CLI::Validator(CheckSiteArgument, ""));
    CLI::App* const unset = Add(
        site, "unset", "Clear the site of members; this does not change which members vote",
        "raftkvctl site unset n4 n5 n6", std::bind_front(&SiteCommands::Set, this, "site unset"));
    for (CLI::App* command : {set, unset})
      command->add_option("members", words_, "The members' names or ids")->required();
    AddSwitch(site);

    CLI::App* const prefer = Add(app, "prefer-leader", {.topic = HelpTopic::kMembers},
                                 "Prefer these members or sites as the leader while they are "
                                 "healthy; name the most preferred first",
                                 "raftkvctl prefer-leader n1\n  raftkvctl prefer-leader east west",
                                 std::bind_front(&SiteCommands::Prefer, this));
    CLI::Option* const names = prefer->add_option("names", words_,
                                                  "Members or sites, the most preferred first. "
                                                  "Names joined by commas have the same priority");
    prefer->add_flag("--none", prefers_none_, "Remove the preference")->excludes(names);
  }

 private:
  void AddSwitch(CLI::App* site) {
    CLI::App* const command =
        Add(site, "switch",
            "Make a site active, without losing a write: its members become the voters, and those "
            "of the other sites become standbys",
            "raftkvctl site switch west", std::bind_front(&SiteCommands::Switch, this));
    command
        ->add_option(
            "sites", words_,
            "The site to make active; if you name several, the members of all of them vote")
        ->required()
        ->check(CLI::Validator(CheckSiteArgument, ""));
    command->add_flag(
        "--force", is_forced_,
        "Switch even if only a majority of the site's members is ready; implies --yes");
    command->add_flag("-y,--yes", is_confirmed_, kYesHelp);
  }

  // Sends the change that `make` builds from the list of members, and prints the sites.
  static int ChangeByNames(const Context& c, const char* command,
                           const std::function<Status(const etcdserverpb::MemberListResponse&,
                                                      raftkvpb::SiteChange*)>& make) {
    etcdserverpb::MemberListResponse list;
    if (const int code = Report(ListMembers(c.client, &list), command, c.output); code != kExitOk)
      return code;
    if (AreNamesHidden(list))
      return Fail(c.output, command, "authentication is on; add --user root");
    raftkvpb::SiteChange change;
    if (const Status made = make(list, &change); !made.ok())
      return Fail(c.output, command, made.message());
    etcdserverpb::MemberAddResponse response;
    if (const int code = Report(ChangeSites(c.client, change, &response), command, c.output);
        code != kExitOk)
      return code;
    CatchUp(c.client);
    return ShowResult(c);
  }

  // The member that is asked next may be a follower. A linearizable read makes it apply the change first.
  // Returns the members, or none after a failure.
  static std::vector<etcdserverpb::Member> CatchUp(Client* client) {
    etcdserverpb::MemberListResponse current;
    (void)ListMembers(client, &current);
    return {current.members().begin(), current.members().end()};
  }

  // The change was made, whether or not the list can be shown.
  static int ShowResult(const Context& c) {
    if (ListSites(c) != kExitOk) PrintResult(c.output, nlohmann::ordered_json::array());
    return kExitOk;
  }

  int Set(const char* command, const Context& c) const {
    return ChangeByNames(
        c, command, [this](const auto& list, raftkvpb::SiteChange* change) -> Status {
          if (!site_.empty() &&
              std::ranges::count(list.members(), site_, &etcdserverpb::Member::name) > 0)
            return InvalidArgument(site_ +
                                   " is a member; name the site first, and then its members");
          change->mutable_set()->set_site(site_);
          for (const std::string& word : SplitWords(words_)) {
            RAFTKV_RETURN_IF_ERROR(AddMembersNamed(list, word, /*may_be_site=*/false,
                                                   change->mutable_set()->mutable_members()));
          }
          return Status::Ok();
        });
  }

  int Prefer(const Context& c) const {
    if (SplitWords(words_).empty() && !prefers_none_)
      return UsageError(c.output, "prefer-leader: name members or sites, or give --none");
    return ChangeByNames(
        c, "prefer-leader", [this](const auto& list, raftkvpb::SiteChange* change) -> Status {
          raftkvpb::SiteChange::Prefer* const prefer = change->mutable_prefer();
          for (const std::string& rank : words_) {
            raftkvpb::MemberIds* const ids = prefer->add_ranks();
            for (const std::string& word : SplitCommas(rank))
              RAFTKV_RETURN_IF_ERROR(AddMembersNamed(list, word, /*may_be_site=*/true, ids));
          }
          return Status::Ok();
        });
  }

  // A switch may be repeated, so it outlasts a crash of the leader. A refusal is repeated briefly too,
  // because a member that has just started is not ready yet.
  int Switch(const Context& c) const {
    raftkvpb::SiteChange change;
    for (const std::string& site : SplitWords(words_)) change.mutable_switch_to()->add_sites(site);
    change.mutable_switch_to()->set_force(is_forced_);
    raftkvpb::PreviewRequest preview;
    *preview.mutable_switch_to() = change.switch_to();
    Consent consent(c.client, c.output, is_confirmed_ || is_forced_);
    Clock* const clock = c.client->clock();
    const auto began = clock->Now();
    bool may_have_switched = false;
    etcdserverpb::MemberAddResponse response;
    while (true) {
      CallResult result = consent.Obtain(preview);
      if (result.verdict == Verdict::kDone) result = ChangeSites(c.client, change, &response);
      if (result.verdict == Verdict::kDone) break;
      may_have_switched = may_have_switched || result.verdict == Verdict::kUnknown;
      const auto waited = clock->Now() - began;
      if (may_have_switched && waited >= kSwitchPatience) {
        return Fail(
            c.output, "site switch",
            "outcome unknown: the votes may still move. See raftkvctl site list, and run the "
            "command again. If the active site is lost, use raftkvctl site take-over (" +
                result.error + ")",
            kExitUnknown);
      }
      const bool may_pass = result.code == grpc::StatusCode::FAILED_PRECONDITION &&
                            waited < c.client->options().command_timeout;
      if (!may_have_switched && !may_pass) return Report(result, "site switch", c.output);
      clock->SleepFor(kSwitchPause);
    }
    *c.output.err << WarningAboutSmallSites(CatchUp(c.client), SplitWords(words_));
    AwaitNewLeader(c.client);
    return ShowResult(c);
  }

  // The former leader hands over just after it has responded, and the new one must then hear its standbys.
  static void AwaitNewLeader(Client* client) {
    const auto deadline = client->clock()->Now() + kSettlePatience;
    raftkvpb::OverviewResponse overview;
    const auto leads = [](const raftkvpb::MemberOverview& each) {
      return Leads(each) && !each.member().islearner();
    };
    const auto is_settled = [&overview](const raftkvpb::MemberOverview& each) {
      const raftkvpb::StandbyLag* const lag = FindLag(overview, each.member().id());
      return !each.has_report() || !each.member().is_standby() ||
             (lag != nullptr && lag->is_ready());
    };
    while (client->clock()->Now() < deadline &&
           FetchOverview(client, &overview).verdict == Verdict::kDone) {
      if (std::ranges::any_of(overview.members(), leads) &&
          std::ranges::all_of(overview.members(), is_settled))
        return;
      client->clock()->SleepFor(kSwitchPause);
    }
  }

  std::string site_;
  std::vector<std::string> words_;
  bool is_forced_ = false;
  bool is_confirmed_ = false;
  bool prefers_none_ = false;
};

}  // namespace

std::unique_ptr<Subcommands> AddSiteCommands(CLI::App* app) {
  return std::make_unique<SiteCommands>(app);
}

}  // namespace raftkv::tools::ctl
