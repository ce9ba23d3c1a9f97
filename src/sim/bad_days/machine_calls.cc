// The calls between machines. They go to addresses, where any member of any history may answer.
#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "datadir/markers.h"
#include "server/replica/member_rules.h"
#include "sim/bad_days/machine.h"
#include "start/rules.h"

namespace raftkv::sim::bad_days {
namespace {

// These three are as in raftkvd.
constexpr uint64_t kRefusedPauseUs = 5 * kSecond;
constexpr uint64_t kQuestionPatienceUs = 2 * kSecond;
constexpr uint64_t kHealPatienceUs = 8 * kSecond;

Status ErrNoAnswer() { return {Code::kUnavailable, "no answer"}; }
Status ErrOtherNode() { return {Code::kFailedPrecondition, "this is another node"}; }

}  // namespace

// --- Raft -----------------------------------------------------------------------------------------

// As server::CallerCheck.
Status Machine::CheckCaller(const start::Standing& caller) {
  const start::Admission admission = start::AdmitCaller(process_->started->standing, caller);
  if (admission == start::Admission::kAdmitted) {
    if (!node_.removed_members().contains(caller.member)) return Status::Ok();
    return {Code::kFailedPrecondition, "the caller was removed", Reason::kRemoved};
  }
  if (caller.knows_histories) process_->supervisor->OnRefusal(/*is_left_out=*/false);
  if (admission == start::Admission::kLeftOut) {
    return {Code::kFailedPrecondition, datadir::kLeftOutNote, Reason::kLeftOut};
  }
  return {Code::kFailedPrecondition, "history mismatch"};
}

// As server::Transport. Returns null unless the member answers at its address, and admits this one.
Machine* Machine::Connect(NodeId to) {
  const auto& known = node_.core().membership().info;
  Machine* const other = known.contains(to) ? day_->machines.at(known.at(to).peer_urls.front())
                                            : process_->contacts[to];
  if (other == nullptr || !other->runs() || !Reaches(*other) ||
      day_->now() < process_->refused_until[to]) {
    return nullptr;
  }
  Status refusal = other->CheckCaller(process_->started->standing);
  if (refusal.ok() && other->node_.id() != to) refusal = ErrOtherNode();
  if (refusal.ok()) {
    day_->judge.CheckSameHistory(other->name_, other->LastApplied(), name_, LastApplied());
    other->process_->contacts[node_.id()] = this;
    return other;
  }
  process_->refused_until[to] = day_->now() + kRefusedPauseUs;
  Later(day_->Latency(), [this, refusal] {
    if (refusal.reason() != Reason::kRemoved) {
      return process_->supervisor->OnRefusal(refusal.reason() == Reason::kLeftOut);
    }
    process_->end_reason = refusal.message();
    process_->supervisor->OnRemoved(refusal.message());
  });
  return nullptr;
}

void Machine::Send(Packet packet) {
  Machine* const other = Connect(packet.to);
  if (other == nullptr) return;
  ++day_->summary.messages;
  other->Later(day_->Latency(),
               [other, packet = std::move(packet)] { other->node_.Receive(packet); });
}

void Machine::SendSnapshot(NodeId to) {
  Later(day_->rng.Between(100 * kMillisecond, 1500 * kMillisecond), [this, to] {
    Machine* const other = Connect(to);
    const StatusOr<SnapshotData> data =
        other != nullptr ? node_.MakeSnapshot(Random()) : ErrNoAnswer();
    if (!node_.store().NoteDamage(data.status()).ok()) return node_.OnSnapshotSent(to, Index());
    const WriteNumber last = day_->judge.LastAt(*truth_, data->last);
    Index taken;
    other->Do([&] {
      if (!day_->judge.LeadsTo(last, other->truth_->newest)) other->truth_->newest = last;
      const Status status = other->node_.TakeSnapshot(node_.id(), *data);
      if (!status.ok()) throw DiskFailed(status.message());
      ++day_->summary.snapshots;
      taken = data->last;
    });
    node_.OnSnapshotSent(to, taken);
  });
}

// --- Questions, as in server::RecoveryCalls -------------------------------------------------------

StatusOr<std::vector<start::Peer>> Machine::Ask(const start::Questions& questions) {
  if (node_.disk().dead()) throw Killed();
  NoticeDatabase();
  witnesses_.clear();
  const auto peers = std::make_shared<std::vector<start::Peer>>();
  const auto missing = std::make_shared<size_t>(questions.urls.size());
  for (const std::string& address : questions.urls) {
    const auto done = [peers, missing, at = peers->size(),
                       wake = Waker()](const start::Peer& peer) {
      (*peers)[at] = peer;
      if (--*missing == 0) wake();
    };
    peers->push_back({.url = address, .failure = ErrNoAnswer()});
    day_->At(day_->Latency(), [this, other = day_->machines.at(address), questions, done] {
      if (Reaches(*other)) other->AnswerQuestions(this, questions, done);
    });
  }
  Wait(peers->empty() ? 0 : kQuestionPatienceUs);
  if (runs()) return *peers;
  // A start founds, joins, sets aside and recovers right after it has asked.
  if (truth_ && HasFile(datadir::kRecoverRequestFile)) day_->judge.OnRecovered(*truth_);
  Rng& rng = day_->rng;
  const bool crashes = day_->crashes_left > 0 && rng.Percent(40);
  CrashAfter(crashes ? rng.Below(rng.Percent(60) ? 30 : 250) : UINT64_MAX);
  return *peers;
}

void Machine::AnswerFounder(const Machine& asker, NodeId meant, start::Peer* peer) {
  if (!runs()) {
    if (!process_ || process_->founder == nullptr) return;
    peer->first_start = process_->founder->Answer(asker.flags.id);
    peer->failure = Status::Ok();
    return;
  }
  peer->failure = CheckCaller({.member = asker.flags.id,
                               .history = {.cluster = asker.flags.cluster},
                               .knows_histories = false});
  const wal::FirstStartAnswer answer = node_.first_start()->Answer(asker.flags.id);
  if (peer->failure.ok() && meant != node_.id() && answer.asker_directory != 0) {
    peer->failure = ErrOtherNode();
  }
  if (peer->failure.ok()) peer->first_start = answer;
}

void Machine::AnswerQuestions(Machine* asker, const start::Questions& questions,
                              const std::function<void(const start::Peer&)>& done) {
  start::Peer peer{.url = url(), .failure = runs() ? Status::Ok() : ErrNoAnswer()};
  if (questions.founders.contains(url()))
    AnswerFounder(*asker, questions.founders.at(url()), &peer);
  if (!runs()) return done(peer);
  peer.standing = process_->supervisor->Answer(questions.own);
  peer.clock_ahead_ms = (clock_ahead_us - asker->clock_ahead_us) / 1000;
  const auto finish = [this, asker, peer, done](const Status& confirmed) {
    start::Peer whole = peer;
    if (confirmed.ok()) {
      whole.members = ListMembers();
      asker->witnesses_.push_back(truth_);
    } else if (whole.failure.ok()) {
      whole.failure = {Code::kUnavailable, "it has no majority"};
    }
    done(whole);
  };
  if (node_.core().leader().none()) return finish(ErrNoAnswer());
  Do([&] { node_.ReadBarrier(finish); });
}

std::vector<start::ClusterMember> Machine::ListMembers() const {
  std::map<NodeId, std::string> names;
  for (const auto& member : node_.store().Members()) names[NodeId(member.id())] = member.name();
  const Membership& members = node_.core().membership();
  std::vector<start::ClusterMember> list;
  for (const auto& [id, info] : members.info) {
    list.push_back({id, names[id], info.peer_urls, members.IsLearner(id), !members.Contains(id)});
  }
  return list;
}

// --- Healing --------------------------------------------------------------------------------------

Status Machine::AskToHeal(const start::Peer& cluster, const start::HealCall& call) {
  if (node_.disk().dead()) throw Killed();
  const start::Standing meant = cluster.standing.value_or(start::Standing());
  const auto listed = std::ranges::find(cluster.members, meant.leader, &start::ClusterMember::id);
  if (listed == cluster.members.end()) return ErrNoAnswer();
  Machine* const leader = day_->machines.at(listed->peer_urls.front());
  const auto result = std::make_shared<Status>(ErrNoAnswer());
  const auto done = [result, wake = Waker()](const Status& status) {
    const bool is_final = status.ok() || status.code() == Code::kNotFound;
    *result = is_final ? status : Status(Code::kUnavailable, status.message());
    wake();
  };
  day_->At(day_->Latency(), [this, leader, meant, call, done] {
    if (!Reaches(*leader)) return;
    if (!leader->runs() || AreDifferent(meant.history, {}, leader->history(), leader->node_.id())) {
      return done(ErrNoAnswer());
    }
    leader->Do([&] { leader->AnswerHeal(this, call, done); });
  });
  Wait(kHealPatienceUs);
  day_->Trace(name_ + " has asked " + leader->name_ + " to heal it: " + result->ToString());
  return *result;
}

// As server::FrontEnds::Heal.
void Machine::AnswerHeal(const Machine* asker, const start::HealCall& call,
                         const std::function<void(Status)>& done) {
  const server::HealRequest request{call.peer_urls, call.fresh, call.was_left_out,
                                    process_->started->data.recovered.former.left_behind,
                                    call.running_as};
  const NodeId running = asker->runs() ? asker->node_.id() : call.running_as;
  node_.ChangeMembers(
      [request, asker, running](const server::ClusterView& view) {
        StatusOr<Membership> after = server::HealMember(view, request);
        if (after.ok() && view.membership.IsVoter(running)) Judge::CheckTurn(asker->name_, *after);
        return after;
      },
      [this, done](const StatusOr<Membership>& result) {
        const bool was_done = result.status().code() == Code::kAlreadyExists &&
                              node_.core().applied() >= node_.core().config_index();
        done(was_done ? Status::Ok() : result.status());
      });
}

// As server::ClusterApi::Heal.
void Machine::MemberHeal(Machine* other) {
  day_->Trace("the operator runs member heal " + other->name_ + " at " + name_);
  day_->Count(Event::kMemberHeal);
  if (other->truth_) other->truth_->is_given_up = true;
  const start::Urls urls = other->flags.peer_urls;
  NodeId id(Random());
  for (const start::Standing& seen : process_->supervisor->ForeignNodesEverSeen()) {
    if (seen.peer_urls == urls) id = start::IdThatGivesUp(seen.history, Random());
  }
  // For a node that is neither listed nor seen, this is `member add`.
  Do([&] {
    node_.ChangeMembers(
        [urls, id](const server::ClusterView& view) {
          return server::AdmitInPlace(view, urls, id);
        },
        [this](const StatusOr<Membership>& result) {
          day_->Trace("member heal: " + result.status().ToString());
        });
  });
}

}  // namespace raftkv::sim::bad_days
