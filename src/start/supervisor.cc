#include "start/supervisor.h"

#include <algorithm>
#include <cstdlib>

#include "common/events/events.h"
#include "common/log.h"
#include "common/text.h"
#include "start/inspect.h"
#include "start/rules.h"
#include "start/survey.h"

namespace raftkv::start {
namespace {

// A write, a compaction or a merge of the log that meets damage ends the process without a note, and
// does so again soon after the next start. Such a run must not count as sound, or no start would ever
// look for the damage.
constexpr int64_t kSoundAfterMs = 600'000;
constexpr int64_t kHealRetryMs = 1000;
// Lost members that come back together may elect a leader just before they hear of a recovery. That
// does not make them a working cluster.
constexpr int64_t kWorkingAfterMs = 1000;
constexpr int64_t kClockComparisonIntervalMs = 60'000;
constexpr int64_t kClockComparisonRetryMs = 1000;
constexpr int64_t kDoubtLookIntervalMs = 300;
constexpr int64_t kConflictLookIntervalMs = 1000;
constexpr int64_t kFormerLookIntervalMs = 5000;
constexpr int64_t kSightingLifeMs = 12'000;
constexpr int64_t kComplaintIntervalMs = 60'000;
constexpr size_t kSightingsMax = 64;

bool LogIfFailed(const Status& status) {
  if (!status.ok()) LogError("{}", status.message());
  return status.ok();
}

std::string DescribeRivals(const Doubts& doubts) {
  Urls urls;
  for (const StartRecord::Rival& rival : doubts.rivals) urls.push_back(rival.peer_url());
  return urls.empty() ? "" : "has met another history at " + Join(urls, ", ");
}

}  // namespace

Supervisor::Supervisor(const Started& started, RunningMember* member, Surroundings* world)
    : started_(started),
      flags_(started.flags),
      recovered_(started.data.recovered),
      member_(member),
      world_(world),
      record_(*started.record),
      desk_(*started.desk),
      started_ms_(world->SteadyMs()),
      fresh_id_(world->Random()),
      rollbacks_(started, member, world),
      note_(started.note),
      doubts_(started.doubts),
      // A lost member should hear of a recovery before it elects a leader with other lost ones.
      must_look_(true),
      own_(started.standing) {
  own_.name = flags_.name;
  own_.wait = doubts_.wait();
  own_.why = DescribeRivals(doubts_);
  if (recovered_.fence) own_.run = recovered_.fence->run();
}

std::optional<std::string> Supervisor::Step() {
  const MemberView view = member_->View();
  const int64_t now_ms = world_->SteadyMs();
  if (!view.leader.none() && !first_leader_ms_) first_leader_ms_ = now_ms;
  if (std::exchange(note_.history, view.history) != view.history) SaveNote();
  NoteDamage(view);
  NoteContradiction(view);
  if (auto reason = rollbacks_.Watch()) return reason;
  WithholdIfDue();
  HealIfDue(view);
  is_in_a_hurry_ = view.leader.none() || withheld_ != Wait::kNone;
  if (!view.leader.none()) {
    const std::lock_guard lock(mutex_);
    own_.heard_leader_ms = world_->WallMs();
  }
  if (desk_.is_due()) {
    if (auto reason = ServeRequests(view)) return reason;
    is_in_a_hurry_ = true;
    // The response must not get lost in a restart that the request itself has caused.
    if (desk_.is_passing_on()) return std::nullopt;
  }
  if (auto reason = LookForOriginal(view)) return reason;

  // Only a member that lacks committed entries can lose any by a recovery.
  const bool is_one_stuck = lagging_at_ == view.held_by_all;
  const bool is_one_behind = view.held_by_all < view.commit && view.membership.All().size() > 1;
  lagging_at_ = is_one_behind ? std::optional(view.held_by_all) : std::nullopt;
  if (is_one_stuck && now_ms >= next_work_note_ms_) NoteWork(view);

  // Former members that can't reach this one must be looked for, and so must nodes that only the flags name.
  const bool misses_former =
      UrlsToAsk(view) != UrlsOfOthers(view.membership, started_.standing.member, flags_);
  // A learner calls nobody by itself, so no refusal would tell it that it is no longer wanted.
  // Nor is a voter told if old copies don't know it as a member.
  const bool is_forgotten =
      view.leader.none() && (!view.membership.IsVoter(started_.standing.member) ||
                             now_ms - started_ms_ >= kFormerLookIntervalMs);
  const bool is_due =
      now_ms >= next_look_ms_ && (misses_former || is_forgotten || doubts_.wait() != Wait::kNone ||
                                  view.is_contradicted || !ForeignNodes().empty());
  if (must_look_.exchange(false) || is_due || !UrlsOfSuccessor(view).empty())
    return LookAtOtherHistories(view);
  CompareClocks(view);
  NoteOffsetOfStamps();
  return std::nullopt;
}

Standing Supervisor::StandingAt(const MemberView& view) const {
  const store::KvStore& state = *recovered_.kv_store;
  const std::lock_guard lock(mutex_);
  Standing own = own_;
  own.history = view.history;
  own.leader = view.leader;
  own.last = view.last;
  own.outline = {view.lineage, view.commit};
  own.is_contradicted = view.is_contradicted;
  own.membership = view.membership;
  rollbacks_.AddTo(&own);
  own.revision = state.revision();
  if (const store::Calendar calendar = state.calendar(); !calendar.empty()) {
    const store::AppliedRecord applied = state.applied();
    own.applied_ms = calendar.TimeOfEntry(applied.position.index, applied.time_ms);
  }
  own.is_damaged =
      own.is_damaged || state.damaged_reads() > 0 || state.raised_alarms().self_corrupt;
  return own;
}

bool Supervisor::SaveNote() {
  return LogIfFailed(record_.Update(
      [this](StartRecord* record) { record->set_member_note(EncodeMemberNote(note_)); }));
}

// A node at another address than its member's may be a copy, whose original starts later.
std::optional<std::string> Supervisor::LookForOriginal(const MemberView& view) {
  const auto recorded = view.membership.info.find(started_.standing.member);
  if (view.membership.All().size() <= 1 || recorded == view.membership.info.end() ||
      ShareUrl(recorded->second.peer_urls, flags_.peer_urls) ||
      world_->SteadyMs() < next_original_look_ms_) {
    return std::nullopt;
  }
  next_original_look_ms_ = world_->SteadyMs() + kFormerLookIntervalMs;
  const auto peers = world_->Ask({recorded->second.peer_urls});
  if (!peers.ok()) return std::nullopt;
  const Peer* const original = FindOriginal(StandingAt(view), *peers);
  if (original == nullptr) return std::nullopt;
  return "another node runs as this member at " + original->url;
}

// --- Damage ---------------------------------------------------------------------------------------

void Supervisor::NoteDamage(const MemberView& view) {
  const store::KvStore& state = *recovered_.kv_store;
  if (state.damaged_reads() > 0 && !std::exchange(has_noted_damage_, true)) {
    LogIfFailed(record_.Update([](StartRecord* record) {
      record->clear_is_sound();
      record->set_damage("reads have met damaged data");
    }));
  }
  const bool has_run_well = !view.leader.none() &&
                            state.applied().position.index >= recovered_.log.last &&
                            world_->SteadyMs() - started_ms_ >= kSoundAfterMs;
  if (has_run_well && !std::exchange(has_noted_soundness_, true)) OnCleanStop();
}

void Supervisor::OnCleanStop() {
  NoteContradiction(member_->View());
  if (!flags_.heals || started_.standing.is_damaged || recovered_.kv_store->damaged_reads() > 0) {
    return;
  }
  LogIfFailed(record_.Update([](StartRecord* record) { record->set_is_sound(true); }));
}

// The member goes on until the leader has replaced it, and then learns of its removal. The leader
// makes one change after the other, so damaged members can't leave at the same time.
void Supervisor::HealIfDue(const MemberView& view) {
  // Handing leadership over gives nothing up, so it needs no --heal.
  if (!flags_.heals && view.leader != started_.standing.member) return;
  if (view.leader.none() || world_->SteadyMs() < next_heal_ms_) return;
  const Standing own = StandingAt(view);
  if (!own.is_damaged) return;
  next_heal_ms_ = world_->SteadyMs() + kHealRetryMs;
  // An alarm may have ended in entries that this member has yet to apply.
  if (!member_->ConfirmMajority() || !StandingAt(view).is_damaged) return;
  const auto peers = world_->Ask({UrlsOfOthers(view.membership, own.member, flags_), own});
  if (!peers.ok()) return;
  const Peer* const helper = FindHealer(own, *peers);
  if (helper != nullptr && view.leader == own.member) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "this member's data is damaged, so it hands leadership to {}", NameOf(*helper));
    return member_->TransferLeadership(UsableData(*helper)->member);
  }
  if (!flags_.heals) return;
  const Status healed =
      helper == nullptr
          ? Status(Code::kUnavailable, "no intact member leads")
          : world_->AskToHeal(*helper, {flags_.peer_urls, fresh_id_, false, own.member});
  if (healed.ok()) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "healing this member: its data is damaged");
  } else if (!std::exchange(has_logged_heal_wait_, true)) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "this member's data is damaged, but healing has to wait: {}", healed.message());
  }
}

void Supervisor::OnRemoved(const std::string& reason) const {
  LogIfFailed(record_.Update([&reason](StartRecord* record) { record->set_removal(reason); }));
}

// --- Recovery -------------------------------------------------------------------------------------

Questions Supervisor::AskEverybody(const MemberView& view) const {
  Questions questions{UrlsToSurvey(view), StandingAt(view)};
  AddClientUrls(view.membership, recovered_.kv_store->Members(), &questions);
  return questions;
}

// The calendar dates the last write, but that time is compared with others by this machine's clock.
void Supervisor::CompareClocks(const MemberView& view) {
  const std::set<NodeId>& voters = view.membership.voters;
  if (view.leader.none() || view.membership.All().size() < 2 ||
      (voters == compared_with_ && world_->SteadyMs() < next_comparison_ms_)) {
    return;
  }
  const Standing own = StandingAt(view);
  const auto peers = world_->Ask({.urls = UrlsOfOthers(view.membership, own.member, flags_),
                                  .gives_way = [this] { return desk_.is_due(); }});
  if (!peers.ok()) return;
  compared_with_ = voters;
  next_comparison_ms_ = world_->SteadyMs() + kClockComparisonIntervalMs;
  const ClockLead lead = FindClockLead(own, *peers);
  if (!lead.is_agreed) {
    next_comparison_ms_ = world_->SteadyMs() + kClockComparisonRetryMs;
    if (note_.clock_ahead_ms || !lead.is_compared) return;
  }
  if (std::exchange(note_.clock_ahead_ms, lead.ahead_ms) != lead.ahead_ms) SaveNote();
}

// The calendar can fall behind at any moment, for example if the members that are left have slow clocks.
// Writes must not seem older for that, so they are also dated by this machine's clock.
void Supervisor::NoteOffsetOfStamps() {
  const int64_t now_ms = world_->SteadyMs();
  if (!first_leader_ms_ || now_ms - *first_leader_ms_ < kWorkingAfterMs) return;
  const uint64_t stamp_ms = recovered_.kv_store->applied().time_ms;
  const int64_t wall_ms = world_->WallMs();
  const MemberView view = member_->View();
  if (view.leader.none() || !view.cluster_ms || !note_.clock_ahead_ms) return;
  const int64_t ahead_ms = wall_ms - static_cast<int64_t>(*view.cluster_ms);
  if (note_.ahead_of_stamps_ms &&
      std::abs(ahead_ms - *note_.ahead_of_stamps_ms) <= kCalendarErrorMs)
    return;
  // After a start, this member's copy of the cluster's clock is behind until it sees a new stamp.
  if (caught_up_stamp_ms_ && stamp_ms > *caught_up_stamp_ms_) {
    note_.ahead_of_stamps_ms = ahead_ms;
    SaveNote();
  } else if (!caught_up_stamp_ms_ && now_ms >= next_barrier_ms_) {
    next_barrier_ms_ = now_ms + kWorkNoteIntervalMs;
    if (member_->ConfirmMajority()) caught_up_stamp_ms_ = recovered_.kv_store->applied().time_ms;
  }
}

void Supervisor::NoteLastWrite(const MemberView& view, int64_t worked_ms) {
  Standing own = StandingAt(view);
  own.worked_ms = std::max(own.worked_ms, worked_ms);
  FindLastWrite(recovered_, view.first, recovered_.kv_store->applied().position, note_, &own);
  // After an outage, a write's stamp seems too old until the leader has corrected the calendar.
  const std::map<Term, int64_t> entered_ms = member_->View().terms_entered_ms;
  if (const auto entered = entered_ms.find(own.last_write.term); entered != entered_ms.end())
    own.worked_ms = std::max(own.worked_ms, entered->second);
  // A time in the future comes from a wrong clock, and would outlast every later recovery.
  own.worked_ms = std::min(own.worked_ms, world_->WallMs());
  const std::lock_guard lock(mutex_);
  own_.last_write = own.last_write;
  own_.worked_ms = own.worked_ms;
}

// Records that the cluster works now, so that a recovery elsewhere does not take it for lost.
void Supervisor::NoteWork(const MemberView& view) {
  const int64_t asked_ms = world_->WallMs();
  const bool is_due = world_->SteadyMs() >= next_work_note_ms_;
  const bool works = doubts_.wait() == Wait::kNone && !view.leader.none() && first_leader_ms_ &&
                     world_->SteadyMs() - *first_leader_ms_ >= kWorkingAfterMs &&
                     member_->ConfirmMajority();
  NoteLastWrite(view, works ? asked_ms : 0);
  const int64_t worked_ms = StandingAt(view).worked_ms;
  if (worked_ms == note_.worked_ms || (!is_due && has_noted_conflict_)) return;
  note_.worked_ms = worked_ms;
  next_work_note_ms_ = world_->SteadyMs() + kWorkNoteIntervalMs;
  SaveNote();
}

// --- Other histories ------------------------------------------------------------------------------

void Supervisor::NoteContradiction(const MemberView& view) {
  if (std::exchange(contradictions_, view.contradictions) != view.contradictions) must_look_ = true;
  if (std::exchange(has_noted_contradiction_, view.is_contradicted) == view.is_contradicted) return;
  LogIfFailed(record_.Update(
      [&view](StartRecord* record) { record->set_is_contradicted(view.is_contradicted); }));
}

Peer Supervisor::Answer(const std::optional<Standing>& asker, const std::string& request_at) {
  const Standing own = StandingAt(member_->View());
  Peer answer{.standing = own};
  desk_.Tell(request_at, &answer);
  if (!asker) return answer;
  See(own, *asker);
  if (!HoldsOtherHistory(own, *asker)) {
    const std::lock_guard lock(mutex_);
    if (asker->goes_on_alone) going_alone_ = {*asker, world_->SteadyMs()};
  }
  return answer;
}

Wait Supervisor::wait() const {
  const std::lock_guard lock(mutex_);
  return own_.wait;
}

std::vector<Notice> Supervisor::Notices() const {
  std::vector<Notice> notices = rollbacks_.Notices();
  if (const Wait reason = wait(); reason != Wait::kNone) {
    notices.push_back({.fact = "this member serves no keys",
                       .advice = DescribeWait(reason) + std::string("."),
                       .is_problem = true,
                       .waits = true});
  }
  return notices;
}

void Supervisor::WithholdIfDue() {
  Standing own{.wait = doubts_.wait()};
  rollbacks_.AddTo(&own);
  if (std::exchange(withheld_, own.wait) != own.wait) member_->Withhold(own.wait);
}

void Supervisor::SetDoubts(Doubts doubts) {
  doubts_ = std::move(doubts);
  const Wait now = doubts_.wait();
  {
    const std::lock_guard lock(mutex_);
    own_.wait = now;
    own_.why = DescribeRivals(doubts_);
  }
  WithholdIfDue();
  if (std::exchange(logged_wait_, now) != now) {
    LogEvent(EventKind::kRepair, now == Wait::kNone ? LogLevel::kInfo : LogLevel::kError, "{}{}",
             now == Wait::kNone ? "serving keys again" : "serving no keys: ", DescribeWait(now));
  }
  LogIfFailed(record_.Update([this](StartRecord* record) {
    record->mutable_rivals()->Assign(doubts_.rivals.begin(), doubts_.rivals.end());
  }));
}

void Supervisor::See(const Standing& own, const Standing& other) {
  if (other.peer_urls.empty()) return;
  const std::string& url = other.peer_urls.front();
  const std::lock_guard lock(mutex_);
  if (!HoldsOtherHistory(own, other)) {
    foreign_.erase(url);
  } else if (foreign_.contains(url) || foreign_.size() < kSightingsMax) {
    foreign_[url] = {other, world_->SteadyMs()};
  }
}

std::vector<Standing> Supervisor::ForeignNodes() const {
  std::vector<Standing> nodes;
  const std::lock_guard lock(mutex_);
  for (const auto& [url, seen] : foreign_) {
    if (world_->SteadyMs() - seen.at_ms < kSightingLifeMs) nodes.push_back(seen.standing);
  }
  return nodes;
}

std::vector<Standing> Supervisor::ForeignNodesEverSeen() const {
  const std::lock_guard lock(mutex_);
  std::vector<Standing> nodes;
  nodes.reserve(foreign_.size());
  for (const auto& [url, seen] : foreign_) nodes.push_back(seen.standing);
  return nodes;
}

Urls Supervisor::UrlsToAsk(const MemberView& view) const {
  const NodeId self = started_.standing.member;
  Urls urls = UrlsOfOthers(view.membership, self, flags_);
  // A member that has just joined has no configuration yet.
  if (view.membership.voters.empty()) urls = started_.known_urls;
  AddUrls(UrlsOfOthers(recovered_.former.left_behind, self, flags_), {}, &urls);
  AddUrls(UrlsOnlyInFlags({.member = self, .membership = view.membership}, flags_), {}, &urls);
  for (const StartRecord::Rival& rival : doubts_.rivals) AddUrls({rival.peer_url()}, {}, &urls);
  return urls;
}

// Returns where another standby of this site has taken over, until this standby has asked there.
Urls Supervisor::UrlsOfSuccessor(const MemberView& view) const {
  const Membership& members = view.membership;
  const NodeId self = started_.standing.member;
  if (has_asked_successor_ || !view.leader.none() || !members.IsStandby(self)) return {};
  for (const Standing& node : ForeignNodes()) {
    for (const NodeId id : members.MembersAt(members.InfoOf(self).site)) {
      const Urls& urls = members.InfoOf(id).peer_urls;
      if (id != self && ShareUrl(urls, node.peer_urls)) return urls;
    }
  }
  return {};
}

std::optional<std::string> Supervisor::LookAtOtherHistories(const MemberView& view) {
  // Clients wait at a standby that a takeover has left out, so it does not wait for the lost site. Its next
  // start asks everybody before it gives up any data.
  const Urls successor = UrlsOfSuccessor(view);
  has_asked_successor_ = has_asked_successor_ || !successor.empty();
  Questions questions{successor.empty() ? UrlsToAsk(view) : successor, StandingAt(view)};
  // raftkvctl asks again and again while it waits for what this look would bring about.
  const bool is_awaited = doubts_.wait() != Wait::kNone || !ForeignNodes().empty();
  questions.gives_way = [&] {
    return (desk_.is_due() && !is_awaited) || !UrlsOfSuccessor(view).empty();
  };
  const size_t known = questions.urls.size();
  for (const Standing& node : ForeignNodes()) {
    AddUrls(node.peer_urls, flags_.peer_urls, &questions.urls);
  }
  StatusOr<std::vector<Peer>> peers = world_->Ask(questions);
  if (!peers.ok()) {
    must_look_ = true;
    return std::nullopt;
  }
  for (const Peer& peer : *peers) {
    if (!peer.standing) continue;
    See(StandingAt(view), *peer.standing);
    const NodeId self = started_.standing.member;
    if (view.membership.IsVoter(self)) continue;
    const bool is_in_own_state = std::ranges::count(recovered_.kv_store->Members(), self.value(),
                                                    &etcdserverpb::Member::id) > 0;
    const std::optional<std::string> reason = FindRemoval(peer, StandingAt(view), is_in_own_state);
    if (!reason) continue;
    OnRemoved(*reason);
    return "this member was removed from the cluster (" + *reason + ")";
  }
  const std::vector<Standing> foreign = ForeignNodes();
  const int64_t now_ms = world_->SteadyMs();
  if (!foreign.empty()) {
    NoteWork(view);
    has_noted_conflict_ = true;
  }
  const Standing own = StandingAt(member_->View());
  SetDoubts(ReviseDoubts(doubts_, own, flags_, std::span(*peers).first(known)));
  const bool is_calm = foreign.empty() && !view.is_contradicted;
  if (doubts_.wait() == Wait::kNone)
    next_look_ms_ = now_ms + (is_calm ? kFormerLookIntervalMs : kConflictLookIntervalMs);
  else
    next_look_ms_ = now_ms + kDoubtLookIntervalMs;
  if (foreign.empty()) return std::nullopt;
  if (auto reason = Leave(DecideDeparture(own, *peers, known))) return reason;
  if (now_ms >= next_complaint_ms_) {
    next_complaint_ms_ = now_ms + kComplaintIntervalMs;
    for (const Standing& node : foreign)
      LogEvent(EventKind::kRepair, LogLevel::kError, "{}", DescribeConflict(own, node));
  }
  return std::nullopt;
}

// Leaves a note for the next start, which asks everybody again before it gives up any data.
std::optional<std::string> Supervisor::Leave(const Departure& departure) {
  switch (departure.reason) {
    case Departure::Reason::kNone:
      return std::nullopt;
    case Departure::Reason::kLeftOut:
      OnRemoved(datadir::kLeftOutNote);
      return departure.why;
    case Departure::Reason::kGivenUp:
    case Departure::Reason::kRestoredOtherwise:
      break;
  }
  Urls urls = started_.known_urls;
  AddUrls({departure.url}, {}, &urls);
  note_.may_be_given_up = true;
  const Status noted = record_.Update([&](StartRecord* record) {
    record->mutable_known_urls()->Assign(urls.begin(), urls.end());
    record->set_member_note(EncodeMemberNote(note_));
  });
  return LogIfFailed(noted) ? std::optional(departure.why) : std::nullopt;
}

}  // namespace raftkv::start
