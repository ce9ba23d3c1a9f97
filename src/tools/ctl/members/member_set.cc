#include "tools/ctl/members/member_set.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/url.h"
#include "common/utf8.h"
#include "tools/ctl/call.h"
#include "tools/ctl/members/consent.h"
#include "tools/ctl/members/member_commands.h"

namespace raftkv::tools::ctl {
namespace {

constexpr char kMemberSet[] = "member set";
constexpr std::chrono::milliseconds kMemberSetPause(500);

StatusOr<std::vector<NewMember>> ParseWantedMembers(const std::string& list) {
  std::vector<NewMember> wanted;
  std::vector<std::string> urls;
  for (const std::string& part : SplitCommas(list)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return InvalidArgument("'" + part + "' is not name=http://host:port");
    }
    RAFTKV_ASSIGN_OR_RETURN(const Url url, ParseReachableUrl(part.substr(equals + 1)));
    if (std::ranges::count(urls, url.ToString()) > 0) {
      return InvalidArgument(url.ToString() + " is listed twice; every member needs its own URL");
    }
    urls.push_back(url.ToString());
    // As in --initial-cluster, a member with several URLs is named once for each.
    const std::string name = part.substr(0, equals);
    auto member = std::ranges::find(wanted, name, &NewMember::name);
    if (member == wanted.end()) member = wanted.insert(member, {name, {}});
    member->peer_urls.push_back(urls.back());
  }
  if (wanted.empty()) return InvalidArgument("list the members: name=http://host:port,...");
  return wanted;
}

// Says what separates the cluster from the list. Members are matched by their peer URLs, because
// one that has never started has no name.
struct MemberDifference {
  std::vector<NewMember> missing;
  std::vector<std::string> listed_learners;
  std::vector<etcdserverpb::Member> unlisted;
};

// Returns an error if the list looks like a mistake, or can't be compared.
StatusOr<MemberDifference> CompareMembers(const etcdserverpb::MemberListResponse& cluster,
                                          const std::vector<NewMember>& wanted) {
  MemberDifference difference{wanted, {}, {}};
  bool keeps_voter = false;
  for (const etcdserverpb::Member& member : cluster.members()) {
    if (member.peerurls().empty()) {
      return InvalidArgument(
          "authentication is on; log in as root with --user, or with RAFTKVCTL_USER and "
          "RAFTKVCTL_PASSWORD");
    }
    const auto listed = std::ranges::find_if(wanted, [&](const NewMember& each) {
      return std::ranges::find_first_of(each.peer_urls, member.peerurls()) != each.peer_urls.end();
    });
    if (listed != wanted.end()) {
      std::erase_if(difference.missing,
                    [&](const NewMember& each) { return each.name == listed->name; });
      if (member.islearner() && !member.is_standby())
        difference.listed_learners.push_back(listed->name);
      keeps_voter = keeps_voter || !member.islearner();
    } else if (std::ranges::count(wanted, member.name(), &NewMember::name) > 0) {
      return InvalidArgument("the member " + member.name() + " has the peer URL " +
                             member.peerurls(0) +
                             "; correct the list, or move it with raftkvctl member update");
    } else {
      difference.unlisted.push_back(member);
    }
  }
  if (!keeps_voter) {
    return InvalidArgument(
        "the list has none of the cluster's voters; check it and --endpoints. To replace all "
        "members, add the new ones first");
  }
  const bool has_sites = std::ranges::any_of(
      cluster.members(), [](const etcdserverpb::Member& member) { return !member.site().empty(); });
  if (has_sites && !difference.missing.empty()) {
    return InvalidArgument("the list can't say at which site " + difference.missing.front().name +
                           " is; add it with raftkvctl member add --site, or member replace");
  }
  return difference;
}

// The user is asked about the result, before the first step.
raftkvpb::PreviewRequest AsOneChange(const MemberDifference& difference) {
  raftkvpb::PreviewRequest change;
  for (const etcdserverpb::Member& member : difference.unlisted) {
    if (!member.islearner()) change.add_leaving(member.id());
  }
  for (const NewMember& member : difference.missing) change.add_joining(AsProtoText(member.name));
  for (const std::string& name : difference.listed_learners) change.add_joining(AsProtoText(name));
  return change;
}

// Each step begins with a fresh list of members. So a lost answer does no harm, and an interrupted
// run can be repeated.
class MemberSetter {
 public:
  MemberSetter(Client* client, const Output& output, std::vector<NewMember> wanted,
               bool is_confirmed)
      : client_(client),
        output_(output),
        wanted_(std::move(wanted)),
        consent_(client, output, is_confirmed) {}

  int Run(std::chrono::milliseconds timeout) {
    const auto deadline = client_->clock()->Now() + timeout;
    std::string said;
    while (true) {
      const Step step = TakeStep();
      if (step == Step::kFinished) return kExitOk;
      if (step == Step::kChanged) obstacle_ = "the time is up";
      if (step == Step::kRefused || client_->clock()->Now() >= deadline) break;
      if (step == Step::kChanged) continue;
      if (std::exchange(said, obstacle_) != obstacle_) {
        *output_.err << "Waiting: " << obstacle_ << "\n";
      }
      client_->clock()->SleepFor(kMemberSetPause);
    }
    if (!may_have_changed_) return Fail(output_, kMemberSet, "nothing was changed: " + obstacle_);
    return Fail(output_, kMemberSet,
                "not finished: " + obstacle_ + ". Run the same command again to go on",
                kExitUnknown);
  }

 private:
  enum class Step { kFinished, kChanged, kBlocked, kRefused };

  Step TakeStep() {
    etcdserverpb::MemberListResponse cluster;
    if (const CallResult listed = ListMembers(client_, &cluster);
        listed.verdict != Verdict::kDone) {
      return Blocked("can't list the members", listed);
    }
    const StatusOr<MemberDifference> difference = CompareMembers(cluster, wanted_);
    if (!difference.ok()) {
      obstacle_ = difference.status().message();
      return Step::kRefused;
    }
    if (const raftkvpb::PreviewRequest whole = AsOneChange(*difference); !whole.leaving().empty()) {
      const CallResult agreed = consent_.Obtain(whole);
      if (agreed.verdict != Verdict::kDone) return Blocked("can't remove the other voters", agreed);
    }
    // Learners go first. They don't count, and may hold the place that a new member needs.
    for (const etcdserverpb::Member& member : difference->unlisted) {
      if (member.islearner()) return Remove(member);
    }
    if (!difference->missing.empty()) return Add(difference->missing.front());
    if (difference->unlisted.empty()) {
      *output_.out << output_.printer->MemberList(cluster);
      return Step::kFinished;
    }
    if (!difference->listed_learners.empty()) {
      obstacle_ = "no voter is removed until " + difference->listed_learners.front() +
                  " votes; see that it runs";
      return Step::kBlocked;
    }
    // Then voters that are down, because until they are gone the majority may need all others.
    const auto& unlisted = difference->unlisted;
    return Remove(*std::find_if(unlisted.begin(), unlisted.end() - 1,
                                [this](const auto& member) { return !Answers(member); }));
  }

  bool Answers(const etcdserverpb::Member& member) {
    return std::ranges::any_of(member.clienturls(), [this](const std::string& url) {
      const StatusOr<std::vector<std::string>> endpoints = ParseEndpoints(url);
      etcdserverpb::StatusResponse status;
      return endpoints.ok() &&
             AskStatus(client_, endpoints->front(), &status).verdict == Verdict::kDone;
    });
  }

  Step Add(const NewMember& member) {
    etcdserverpb::MemberAddResponse response;
    return Changed(AddMember(client_, member, &response), "can't add " + member.name,
                   "Added " + member.name + ", which votes once it has started and caught up");
  }

  Step Remove(const etcdserverpb::Member& member) {
    etcdserverpb::MemberRemoveResponse response;
    const std::string& name = member.name().empty() ? member.peerurls(0) : member.name();
    return Changed(RemoveMember(client_, member.id(), &response), "can't remove " + name,
                   "Removed " + name);
  }

  Step Changed(const CallResult& result, const std::string& failure, const std::string& success) {
    may_have_changed_ = may_have_changed_ || result.verdict != Verdict::kFailed;
    if (result.verdict != Verdict::kDone) return Blocked(failure, result);
    *output_.err << success << "\n";
    return Step::kChanged;
  }

  Step Blocked(const std::string& what, const CallResult& result) {
    obstacle_ = what + ": " + result.error;
    const bool is_final = result.code == grpc::StatusCode::CANCELLED ||
                          result.code == grpc::StatusCode::PERMISSION_DENIED ||
                          result.code == grpc::StatusCode::UNAUTHENTICATED ||
                          result.code == grpc::StatusCode::INVALID_ARGUMENT;
    return is_final ? Step::kRefused : Step::kBlocked;
  }

  Client* const client_;
  const Output output_;
  const std::vector<NewMember> wanted_;
  Consent consent_;
  std::string obstacle_;
  bool may_have_changed_ = false;
};

}  // namespace

void AddMemberSetCommand(CLI::App* group, Subcommands* commands) {
  struct Arguments {
    std::string members;
    std::chrono::milliseconds timeout = std::chrono::minutes(10);
    std::string needed_file;
    bool is_confirmed = false;
  };
  const auto given = std::make_shared<Arguments>();
  const auto run = [given](const Subcommands::Context& c) {
    StatusOr<std::vector<NewMember>> wanted = ParseWantedMembers(given->members);
    if (!wanted.ok()) return UsageError(c.output, "member set: " + wanted.status().message());
    return MemberSetter(c.client, c.output, *std::move(wanted), given->is_confirmed)
        .Run(given->timeout);
  };
  CLI::App* set = commands->Add(
      group, "set",
      "Add the listed members that are missing, and remove all others, one at a time. No voter is "
      "removed until all listed members vote. If interrupted, run it again",
      "raftkvctl member set "
      "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380",
      run);
  set->add_option("members", given->members, "All members: name=peer-url,...")->required();
  AddDurationOption(set, "--timeout", &given->timeout, "How long to keep trying")
      ->default_str("10m");
  set->add_flag("-y,--yes", given->is_confirmed, kYesHelp);
  set->add_option("--only-if-exists", given->needed_file,
                  "Do nothing, and succeed, unless this file exists: for a hook that also runs "
                  "before the cluster is installed")
      ->envname("RAFTKVCTL_ONLY_IF_EXISTS");
  // This ends the program before it reads its certificates, which may not exist yet either.
  set->callback([given, group] {
    std::error_code error;
    const std::string& file = given->needed_file;
    if (file.empty() || std::filesystem::exists(file, error) || error) return;
    std::cerr << "Nothing was done, because " << file << " does not exist\n";
    const CLI::Option* const format = group->get_parent()->get_option("--write-out");
    if (std::ranges::contains(format->results(), "json"))
      std::cout << R"({"skipped":true})"
                   "\n";
    throw CLI::Success();
  });
}

}  // namespace raftkv::tools::ctl
