#include "start/takeover.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "common/events/events.h"
#include "common/formats/moment.h"
#include "common/log.h"
#include "common/text.h"
#include "datadir/markers.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

// The operator has read an older plan, so the members are asked again.
constexpr int64_t kPlanLifeMs = 2000;
constexpr int64_t kCallBackPatienceMs = 10'000;
// raftkvctl waits no longer.
constexpr int64_t kNomineePatienceMs = 60'000;

bool IsBetterNominee(const Standing& a, const Standing& b) {
  return std::tuple(!a.is_damaged, a.last.term, a.last.index, b.member) >
         std::tuple(!b.is_damaged, b.last.term, b.last.index, a.member);
}

std::string DescribeTakeover(const std::string& site, const Standing& nominee, const Urls& silent,
                             bool has_backup) {
  std::string text = fmt::format(
      "{} has the newest log at the site {}: up to entry {}, and at least revision {}.\n",
      nominee.name, site, nominee.last.index.value(), nominee.revision);
  if (nominee.applied_ms != 0)
    text += "Its last write is from " + FormatMoment(nominee.applied_ms) + ".\n";
  if (nominee.heard_leader_ms != 0)
    text += "It last knew a leader at " + FormatMoment(nominee.heard_leader_ms) + ".\n";
  text += has_backup ? "Writes that it lacks will be lost, unless the continuous backup has them.\n"
                     : "Writes that it lacks will be lost, even if they were acknowledged.\n";
  if (!silent.empty()) {
    text += "These members of the site don't respond, and may have newer writes: " +
            Join(silent, ", ") + "\n";
  }
  return text +
         "The revision will be raised and the key history compacted, so watchers must read again.\n"
         "If another site still runs, there will be two clusters. Make sure that it is down.\n";
}

}  // namespace

StatusOr<TakeoverPlan> PlanTakeover(const Standing& own, const Membership& members,
                                    std::span<const Peer> peers, bool has_backup) {
  const std::string& site = members.InfoOf(own.member).site;
  if (site.empty()) {
    return Status(Code::kFailedPrecondition,
                  own.name + " has no site. To go on with this member, use raftkvctl recover");
  }
  const Standing* nominee = &own;
  std::set<NodeId> unheard = members.MembersAt(site);
  unheard.erase(own.member);
  for (const Peer& peer : peers) {
    if (!peer.standing || HoldsOtherHistory(own, *peer.standing)) continue;
    if (unheard.erase(peer.standing->member) > 0 && IsBetterNominee(*peer.standing, *nominee))
      nominee = &*peer.standing;
  }
  RAFTKV_RETURN_IF_ERROR(CheckMayGoOnAlone(*nominee, peers, {.is_takeover = true}));
  if (nominee->is_damaged) {
    return Status(Code::kFailedPrecondition,
                  "no intact member of the site responds; start one, or restore the backup");
  }
  Urls silent;
  for (const NodeId id : unheard) AddUrls(members.InfoOf(id).peer_urls, {}, &silent);
  return TakeoverPlan{*nominee, silent, DescribeTakeover(site, *nominee, silent, has_backup)};
}

Status CheckIsAsShown(const TakeoverPlan& shown, const TakeoverPlan& now) {
  const auto was_silent = [&shown](const std::string& url) {
    return std::ranges::count(shown.silent, url) > 0;
  };
  if (now.nominee.member == shown.nominee.member && std::ranges::all_of(now.silent, was_silent))
    return Status::Ok();
  return {Code::kFailedPrecondition,
          "other members respond than when the plan was shown, so nothing was changed. Make sure "
          "that nobody else is running a takeover, and run the command again"};
}

Takeover::Takeover(const Flags& flags, RunningMember* member, Surroundings* world,
                   rocksdb::Env* env)
    : flags_(flags), member_(member), world_(world), env_(env) {
  (void)datadir::TakeTakeoverRequest(flags_.data_dir, env_);
}

bool Takeover::is_due() const {
  return nomination_ || nominated_by_ != 0 ||
         datadir::ReadMarker(flags_.data_dir, datadir::kTakeoverRequestFile, env_);
}

NodeId Takeover::OnAsked(const Standing& own, const Standing& asker) {
  if (asker.nominee.none() || HoldsOtherHistory(own, asker)) return {};
  if (asker.nominee == own.member) nominated_by_ = asker.member.value();
  if (asker.nominee == asker.member) {
    rival_heard_ms_ = world_->SteadyMs();
    rival_ = asker.member.value();
  }
  // It is told only once, so that a nominee whose start refuses the takeover does not try for ever.
  uint64_t expected = asker.member.value();
  const bool is_claimed =
      asker.nominee == asker.member && unclaimed_nominee_.compare_exchange_strong(expected, 0);
  return is_claimed ? asker.member : NodeId();
}

bool Takeover::Step(const MemberView& view, Questions everybody) {
  const Standing own = everybody.own.value_or(Standing());
  if (const NodeId nominator(nominated_by_.exchange(0)); !nominator.none()) {
    if (ConfirmNomination(view, own, nominator)) return RequestRecovery();
  }
  if (nomination_) {
    FollowNominee(view, own, *nomination_);
    return false;
  }
  const auto step = datadir::TakeTakeoverRequest(flags_.data_dir, env_);
  if (!step) return false;
  const StatusOr<TakeoverPlan> plan = *step == datadir::TakeoverStep::kPlan
                                          ? MakePlan(view, std::move(everybody))
                                          : RenewPlan(view, std::move(everybody));
  plan_.reset();
  if (!plan.ok()) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "raftkvctl site take-over was refused: {}",
             plan.status().message());
    Respond(plan.status());
  } else if (*step == datadir::TakeoverStep::kPlan) {
    plan_ = *plan;
    planned_ms_ = world_->SteadyMs();
    Respond(plan->description);
  } else if (plan->nominee.member == own.member) {
    return RequestRecovery();
  } else {
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "asking {} to take over, as an operator has requested", plan->nominee.name);
    unclaimed_nominee_ = plan->nominee.member.value();
    FollowNominee(view, own, nomination_.emplace(Nomination{plan->nominee, world_->SteadyMs()}));
  }
  return false;
}

StatusOr<TakeoverPlan> Takeover::MakePlan(const MemberView& view, Questions everybody) {
  everybody.is_urgent = true;
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Peer> peers, world_->Ask(everybody));
  // The leader may reach this member although this one can't call it.
  if (!member_->View().leader.none() && member_->ConfirmMajority()) {
    return Status(Code::kFailedPrecondition,
                  "the cluster works, so this would make a second one. To move the votes without "
                  "losing a write, use raftkvctl site switch");
  }
  // A member that is taking over responds to nobody until it has restarted.
  const NodeId rival(rival_);
  const auto is_rival = [rival](const Peer& peer) {
    return peer.standing && peer.standing->member == rival;
  };
  if (!rival.none() && world_->SteadyMs() - rival_heard_ms_ < kNomineePatienceMs &&
      std::ranges::none_of(peers, is_rival)) {
    return Status(Code::kFailedPrecondition,
                  "the member at " + Join(view.membership.InfoOf(rival).peer_urls, ",") +
                      " has just begun to take over. If it has failed, stop it, and try again in "
                      "a minute");
  }
  return PlanTakeover(everybody.own.value_or(Standing()), view.membership, peers,
                      flags_.has_backup);
}

StatusOr<TakeoverPlan> Takeover::RenewPlan(const MemberView& view, Questions everybody) {
  if (plan_ && world_->SteadyMs() - planned_ms_ < kPlanLifeMs) return *plan_;
  RAFTKV_ASSIGN_OR_RETURN(TakeoverPlan plan, MakePlan(view, std::move(everybody)));
  if (plan_) RAFTKV_RETURN_IF_ERROR(CheckIsAsShown(*plan_, plan));
  return plan;
}

bool Takeover::ConfirmNomination(const MemberView& view, Standing own, NodeId nominator) {
  const Membership& members = view.membership;
  const std::string& site = members.InfoOf(own.member).site;
  if (site.empty() || !members.MembersAt(site).contains(nominator)) return false;
  own.nominee = own.member;
  const auto peers =
      world_->Ask({.urls = members.InfoOf(nominator).peer_urls, .own = own, .is_urgent = true});
  return peers.ok() && std::ranges::any_of(*peers, [&](const Peer& peer) {
           return peer.standing && peer.standing->member == nominator &&
                  peer.standing->nominee == own.member && !HoldsOtherHistory(own, *peer.standing);
         });
}

void Takeover::FollowNominee(const MemberView& view, Standing own, const Nomination& nomination) {
  const Standing& nominee = nomination.nominee;
  const bool was_claimed = unclaimed_nominee_ == 0;
  if (!was_claimed) own.nominee = nominee.member;
  const auto peers = world_->Ask(
      {.urls = view.membership.InfoOf(nominee.member).peer_urls, .own = own, .is_urgent = true});
  if (!peers.ok()) return;
  const auto peer =
      std::ranges::find_if(*peers, [](const Peer& each) { return each.standing.has_value(); });
  const std::optional<Standing> now = peer == peers->end() ? std::nullopt : peer->standing;
  const int64_t waited_ms = world_->SteadyMs() - nomination.made_ms;
  if (const auto recovery = now ? FindRecoveryWithout(own, *now) : std::nullopt) {
    const bool has_more = recovery->position.index > nominee.last.index;
    Respond(fmt::format(
        "{} has taken over with the log up to entry {}{}. Its own log has the whole report.\n"
        "The site {} is now active. Members of other sites come back as its standby.\n",
        nominee.name, recovery->position.index.value(), has_more ? ", including newer writes" : "",
        view.membership.InfoOf(own.member).site));
  } else if (!was_claimed && waited_ms >= kCallBackPatienceMs &&
             unclaimed_nominee_.exchange(0) != 0) {
    Respond(Status(Code::kFailedPrecondition,
                   nominee.name +
                       " has not responded, so nothing was changed. Run the command on its "
                       "machine, or stop it and try again"));
  } else if (was_claimed && now && now->run != nominee.run) {
    Respond(Status(Code::kFailedPrecondition,
                   nominee.name + " has started again without taking over; its log says why"));
  } else if (waited_ms < kNomineePatienceMs) {
    return;
  }
  unclaimed_nominee_ = 0;
  nomination_.reset();
}

// The start asks the other members once more, and responds.
bool Takeover::RequestRecovery() {
  const Status written = datadir::WriteRecoverRequest(flags_.data_dir, {.is_takeover = true}, env_);
  if (!written.ok()) Respond(written);
  return written.ok();
}

void Takeover::Respond(const StatusOr<std::string>& response) {
  const Status written = datadir::AnswerRecoverRequest(flags_.data_dir, response, env_);
  if (!written.ok()) LogError("{}", written.message());
}

}  // namespace raftkv::start
