#include "tools/ctl/members/member_commands.h"

#include <algorithm>

#include "common/errors/wire_texts.h"
#include "common/text.h"
#include "common/url.h"
#include "common/utf8.h"
#include "tools/ctl/call.h"
#include "tools/ctl/members/consent.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/sites/site_calls.h"
#include "tools/ctl/sites/site_warnings.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::Cluster;
using etcdserverpb::Member;
using std::chrono::milliseconds;

// How often a learner is tried for promotion: soon after it is in sync, without filling the log of
// the leader.
constexpr milliseconds kPromoteInterval(500);

CallResult PromoteMember(Client* client, uint64_t id,
                         etcdserverpb::MemberPromoteResponse* response) {
  etcdserverpb::MemberPromoteRequest request;
  request.set_id(id);
  return client->Change(Bind<Cluster>(&Cluster::Stub::MemberPromote, request, response));
}

// As Report, for a change of the member list whose outcome the list shows.
int ReportChange(const CallResult& result, const char* command, const Output& output) {
  if (result.verdict != Verdict::kUnknown) return Report(result, command, output);
  return Fail(output, command,
              "outcome unknown: the member list may still change; see 'raftkvctl member list' (" +
                  result.error + ")",
              kExitUnknown);
}

template <typename Members>
std::vector<Member> ToVector(const Members& members) {
  return {members.begin(), members.end()};
}

// Returns the flags that start a new member. `members` is the list after it was added.
std::vector<std::string> JoinFlags(const NewMember& added, uint64_t id,
                                   const std::vector<Member>& members) {
  std::string cluster;
  for (const Member& member : members) {
    if (member.peerurls().empty()) continue;
    // A member that never came up has not said its name; any will do for finding the others.
    const std::string name = member.id() == id       ? added.name
                             : member.name().empty() ? "member-" + IdText(member.id())
                                                     : member.name();
    cluster += (cluster.empty() ? "" : ",") + name + "=" + member.peerurls(0);
  }
  return {"--name=" + added.name, "--initial-advertise-peer-urls=" + Join(added.peer_urls, ","),
          "--initial-cluster=" + cluster, "--initial-cluster-state=existing"};
}

// One run of `member replace`, step by step. Each step looks at the member list first, or takes the
// error that says it was done before for success.
class Replacement {
 public:
  Replacement(Client* client, const Output& output, uint64_t old_id, NewMember added,
              milliseconds timeout)
      : client_(client),
        output_(output),
        old_id_(old_id),
        added_(std::move(added)),
        deadline_(client->clock()->Now() + timeout) {
    added_.learner = true;
  }

  int Run(bool is_confirmed) {
    if (const int code = List(); code != kExitOk) return code;
    if (const int code = Confirm(is_confirmed); code != kExitOk) return code;
    if (const int code = FindOrAdd(); code != kExitOk) return code;
    // If the old one is gone, an earlier run has done all but its last step.
    const Member* const old = ById(old_id_);
    const Member* const like = old != nullptr ? old : ById(new_id_);
    const bool is_standby = like != nullptr && like->is_standby();
    if (const int code = is_standby ? WaitForStandby() : WaitForPromotion(); code != kExitOk)
      return code;
    return RemoveOld();
  }

 private:
  int Fail(const std::string& what) { return ctl::Fail(output_, "member replace", what); }

  void Say(const std::string& what) { *output_.err << what << "\n"; }

  int List() {
    etcdserverpb::MemberListResponse response;
    const CallResult result = ListMembers(client_, &response);
    if (const int code = Report(result, "member replace", output_); code != kExitOk) return code;
    members_ = ToVector(response.members());
    return kExitOk;
  }

  const Member* ById(uint64_t id) const {
    const auto it = std::ranges::find(members_, id, &Member::id);
    return it == members_.end() ? nullptr : &*it;
  }

  // The member that is reached at one of the new one's URLs.
  const Member* ByUrl() const {
    for (const Member& member : members_) {
      const auto& urls = member.peerurls();
      if (std::ranges::find_first_of(urls, added_.peer_urls) != urls.end()) return &member;
    }
    return nullptr;
  }

  // The result counts, and not the steps. It has a voter less if the new member votes already.
  int Confirm(bool is_confirmed) {
    const Member* const old = ById(old_id_);
    const Member* const found = ByUrl();
    if (old == nullptr || old->islearner() || found == old) return kExitOk;
    raftkvpb::PreviewRequest change;
    change.add_leaving(old_id_);
    if (found == nullptr || found->islearner()) change.add_joining(AsProtoText(added_.name));
    return ObtainConsent(client_, output_, "member replace", is_confirmed, change);
  }

  int FindOrAdd() {
    if (const Member* found = ByUrl()) {
      if (found->id() == old_id_) {
        return Fail(
            "the new member can't have the peer URLs of the old one while that is a member; "
            "to keep the address, use 'raftkvctl member heal " +
            IdText(old_id_) + "'");
      }
      new_id_ = found->id();
      Say("Member " + IdText(new_id_) + " was added before: going on with it");
    } else if (ById(old_id_) == nullptr) {
      return Fail("there is no member " + IdText(old_id_) + " (see raftkvctl member list)");
    } else {
      added_.site = ById(old_id_)->site();
      added_.leader_priority = ById(old_id_)->leader_priority();
      etcdserverpb::MemberAddResponse response;
      const CallResult result = AddMember(client_, added_, &response);
      if (result.verdict == Verdict::kUnknown) return TakeOver(result);
      if (const int code = Report(result, "member replace", output_); code != kExitOk) return code;
      new_id_ = response.member().id();
      members_ = ToVector(response.members());
      Say("Member " + IdText(new_id_) + " added as a learner");
    }
    const Member* member = ById(new_id_);
    if (member != nullptr && member->name().empty()) {
      Say("Start it, with an empty data directory, if it does not run yet:\n  raftkvd");
      for (const std::string& flag : JoinFlags(added_, new_id_, members_)) Say("    " + flag);
    }
    return kExitOk;
  }

  // After an addition whose answer was lost: the list says whether it happened.
  int TakeOver(const CallResult& lost) {
    if (const int code = List(); code != kExitOk) return code;
    if (ByUrl() == nullptr) {
      *output_.err << "raftkvctl: member replace: outcome unknown: the new member may still be "
                      "added; run the same command again ("
                   << lost.error << ")\n";
      return kExitUnknown;
    }
    return FindOrAdd();
  }

  int WaitForStandby() {
    const Progress progress("waiting for " + added_.name + " to catch up");
    while (client_->clock()->Now() < deadline_) {
      raftkvpb::OverviewResponse overview;
      (void)FetchOverview(client_, &overview);  // after a failure it is empty
      const raftkvpb::StandbyLag* const lag = FindLag(overview, new_id_);
      if (lag != nullptr && lag->is_ready()) return kExitOk;
      client_->clock()->SleepFor(kPromoteInterval);
    }
    return Fail(
        "member " + IdText(new_id_) +
        " has not caught up in time, and the old member was not touched. See that it runs, and "
        "run the same command again");
  }

  int WaitForPromotion() {
    const Progress progress("waiting for " + added_.name + " to catch up");
    std::string last_error = "it was not tried";
    for (bool waiting = false;; waiting = true) {
      const Member* member = ById(new_id_);
      if (member == nullptr) return Fail("member " + IdText(new_id_) + " was removed meanwhile");
      if (!member->islearner()) return kExitOk;
      etcdserverpb::MemberPromoteResponse response;
      const CallResult result = PromoteMember(client_, new_id_, &response);
      if (result.verdict == Verdict::kDone) {
        Say("Member " + IdText(new_id_) + " promoted to a voter");
        return kExitOk;
      }
      last_error = result.error;
      if (!waiting) Say("Waiting until it has caught up (" + last_error + ")");
      if (client_->clock()->Now() + kPromoteInterval >= deadline_) break;
      client_->clock()->SleepFor(kPromoteInterval);
      // Not in sync is the usual answer, and says that the list is as it was. After any other the
      // list shows what happened; if it can't be had the old one has to do.
      if (ReasonOfText(last_error) != Reason::kLearnerNotReady) {
        etcdserverpb::MemberListResponse list;
        if (ListMembers(client_, &list).verdict == Verdict::kDone) {
          members_ = ToVector(list.members());
        }
      }
    }
    return Fail("member " + IdText(new_id_) + " could not be promoted in time (" + last_error +
                "); it stays a learner, which does not count for the quorum, and the old member "
                "was not touched. See that it runs, and run the same command again; or give it up "
                "with 'raftkvctl member remove " +
                IdText(new_id_) + "'");
  }

  int RemoveOld() {
    for (;;) {
      // The old one may have led: who leads now has to be found out first, so the list is asked for
      // anew each time, from whoever answers.
      if (const int code = List(); code != kExitOk) return code;
      if (ById(old_id_) == nullptr) break;
      etcdserverpb::MemberRemoveResponse response;
      const CallResult result = RemoveMember(client_, old_id_, &response);
      if (result.verdict == Verdict::kDone) break;
      if (client_->clock()->Now() + kPromoteInterval >= deadline_) {
        return ReportChange(result, "member replace", output_);
      }
      client_->clock()->SleepFor(kPromoteInterval);
    }
    Say("Member " + IdText(old_id_) + " removed");
    etcdserverpb::MemberListResponse response;
    const CallResult result = ListMembers(client_, &response);
    if (const int code = Report(result, "member replace", output_); code != kExitOk) return code;
    *output_.out << output_.printer->MemberList(response);
    return kExitOk;
  }

  Client* const client_;
  const Output output_;
  const uint64_t old_id_;
  NewMember added_;
  const std::chrono::system_clock::time_point deadline_;
  uint64_t new_id_ = 0;
  std::vector<Member> members_;
};

}  // namespace

StatusOr<std::vector<std::string>> ParsePeerUrls(const std::string& list) {
  std::vector<std::string> urls;
  for (const std::string& part : SplitCommas(list)) {
    RAFTKV_ASSIGN_OR_RETURN(const Url url, ParseReachableUrl(part));
    urls.push_back(url.ToString());
  }
  if (urls.empty()) return InvalidArgument("--peer-urls: give at least one URL");
  return urls;
}

CallResult AddMember(Client* client, const NewMember& added,
                     etcdserverpb::MemberAddResponse* response) {
  if (!added.site.empty() || added.leader_priority != 0) {
    raftkvpb::SiteChange change;
    raftkvpb::SiteChange::Add* const add = change.mutable_add();
    add->set_site(added.site);
    for (const std::string& url : added.peer_urls) add->add_peer_urls(url);
    add->set_is_learner(added.learner);
    add->set_leader_priority(added.leader_priority);
    return ChangeSites(client, change, response);
  }
  etcdserverpb::MemberAddRequest request;
  for (const std::string& url : added.peer_urls) request.add_peerurls(url);
  request.set_islearner(added.learner);
  return client->Change(Bind<Cluster>(&Cluster::Stub::MemberAdd, request, response));
}

CallResult RemoveMember(Client* client, uint64_t id, etcdserverpb::MemberRemoveResponse* response) {
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(id);
  return client->Change(Bind<Cluster>(&Cluster::Stub::MemberRemove, request, response));
}

int RunMemberAdd(Client* client, const Output& output, const NewMember& added) {
  etcdserverpb::MemberAddResponse response;
  const CallResult result = AddMember(client, added, &response);
  if (const int code = ReportChange(result, "member add", output); code != kExitOk) return code;
  *output.out << output.printer->MemberAdd(
      response, JoinFlags(added, response.member().id(), ToVector(response.members())));
  const auto has_site = [](const Member& member) { return !member.site().empty(); };
  if (!added.learner && !has_site(response.member()) &&
      std::ranges::any_of(response.members(), has_site)) {
    *output.err
        << "Warning: this member has no site, and will vote wherever it runs. Give it one with "
           "raftkvctl site set, and then run site switch\n";
  }
  return kExitOk;
}

int RunMemberRemove(Client* client, const Output& output, uint64_t id, bool is_confirmed) {
  raftkvpb::PreviewRequest change;
  change.add_leaving(id);
  if (const int code = ObtainConsent(client, output, "member remove", is_confirmed, change);
      code != kExitOk)
    return code;
  etcdserverpb::MemberRemoveResponse response;
  const CallResult result = RemoveMember(client, id, &response);
  if (const int code = ReportChange(result, "member remove", output); code != kExitOk) return code;
  *output.out << output.printer->Done(response,
                                      MemberChangeText(response.header(), id, "removed from"));
  return kExitOk;
}

int RunMemberPromote(Client* client, const Output& output, uint64_t id, bool is_confirmed) {
  raftkvpb::PreviewRequest change;
  change.set_promoted(id);
  if (const int code = ObtainConsent(client, output, "member promote", is_confirmed, change);
      code != kExitOk)
    return code;
  etcdserverpb::MemberPromoteResponse response;
  const CallResult result = PromoteMember(client, id, &response);
  if (const int code = ReportChange(result, "member promote", output); code != kExitOk) return code;
  *output.out << output.printer->Done(response,
                                      MemberChangeText(response.header(), id, "promoted in"));
  *output.err << WarningAboutLoneVoter(ToVector(response.members()), id);
  return kExitOk;
}

int RunMemberUpdate(Client* client, const Output& output, uint64_t id,
                    const std::vector<std::string>& peer_urls, bool is_confirmed) {
  raftkvpb::PreviewRequest change;
  etcdserverpb::MemberUpdateRequest& request = *change.mutable_update();
  request.set_id(id);
  for (const std::string& url : peer_urls) request.add_peerurls(url);
  if (const int code = ObtainConsent(client, output, "member update", is_confirmed, change);
      code != kExitOk)
    return code;
  etcdserverpb::MemberUpdateResponse response;
  const CallResult result =
      client->Change(Bind<Cluster>(&Cluster::Stub::MemberUpdate, request, &response));
  if (const int code = ReportChange(result, "member update", output); code != kExitOk) return code;
  *output.out << output.printer->Done(response,
                                      MemberChangeText(response.header(), id, "updated in"));
  return kExitOk;
}

int RunMemberReplace(Client* client, const Output& output, uint64_t old_id, const NewMember& added,
                     std::chrono::milliseconds timeout, bool is_confirmed) {
  return Replacement(client, output, old_id, added, timeout).Run(is_confirmed);
}

}  // namespace raftkv::tools::ctl
