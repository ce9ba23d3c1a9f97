// Log replication (paper 5.3, 5.4.2): what a leader sends, how a follower answers, what is
// committed.
#include <algorithm>

#include "common/mutation.h"
#include "raft/core.h"
#include "raft/quorum.h"

namespace raftkv::raft {
namespace {

// Appends read back from disk for one follower in one TakeOutput. Each answer allows as many again,
// so that a follower far behind gets more and more at a time, and yet does not hold up the others
// while a whole window is read.
constexpr int kDiskReadsMax = 2;
// Less than this is not worth a message to a follower that lags.
constexpr uint64_t kCatchUpBytesMin = 32 << 10;
// A probe is repeated with each heartbeat until it is answered. Large ones would fill a thin link
// with copies.
constexpr uint64_t kProbeBytesMax = 512;

}  // namespace

// --- The leader -------------------------------------------------------------------------------

void Core::TickLeader() {
  ++ticks_led_;
  for (auto& [peer, progress] : peers_) MeasureRound(progress);
  if (!transfer_target_.none() && ++transfer_elapsed_ >= options_.election_ticks) {
    transfer_target_ = NodeId();
    ContinueConfigChange(/*has_tried_transfer=*/true);
    if (role_ != Role::kLeader) return;
  }
  if (++election_elapsed_ >= options_.election_ticks) {
    election_elapsed_ = 0;
    CheckQuorum();
    if (role_ != Role::kLeader) return;
  }
  if (++heartbeat_elapsed_ >= options_.heartbeat_ticks) {
    heartbeat_elapsed_ = 0;
    for (auto& [peer, progress] : peers_) progress.OnHeartbeatTick();
    BroadcastHeartbeat();
  }
}

void Core::MeasureRound(Progress& progress) {
  progress.MeasureRound(log_.last(), ticks_led_, options_.election_ticks);
}

void Core::BroadcastHeartbeat() {
  held_by_all_ = log_.commit();
  for (const auto& [peer, progress] : peers_) {
    held_by_all_ = std::min(held_by_all_, progress.match());
  }
  for (const auto& [peer, progress] : peers_) {
    Send(peer, Heartbeat{std::min(progress.match(), log_.commit()), leader_reads_.round(),
                         progress.counted(), progress.run(), held_by_all_});
  }
}

void Core::AppendAsLeader(EntryKind kind, Payload payload) {
  Entry entry{log_.last() + 1, term(), kind, std::move(payload)};
  catch_up_bytes_max_ += 2 * EntryBytes(entry);
  log_.Append(std::move(entry));
  replicate_ = true;
}

void Core::ReplicateToAll() {
  if (!std::exchange(replicate_, false)) return;
  for (auto& [peer, progress] : peers_) Replicate(peer, progress);
}

void Core::Replicate(NodeId to, Progress& progress) {
  const InflightLimits limits{options_.inflight_messages_max, options_.inflight_bytes_max};
  int disk_reads = 0;
  while (progress.CanSend(limits)) {
    const bool has_entries = progress.next() <= log_.last();
    if (!has_entries && progress.state() != Progress::State::kProbe) break;
    if (has_entries &&
        AppendBytesMax(progress) < std::min(options_.append_bytes_max, kCatchUpBytesMin)) {
      holds_back_catch_up_ = true;
      break;
    }
    if (has_entries && !log_.InMemory(progress.next()) && ++disk_reads > kDiskReadsMax) break;
    if (!SendAppend(to, progress, has_entries)) return;
  }
  if (progress.owes_append() || (!options_.defer_commit && progress.OwesCommit(log_.commit()))) {
    SendAppend(to, progress, /*with_entries=*/false);
  }
}

uint64_t Core::AppendBytesMax(const Progress& progress) const {
  if (progress.next() > log_.commit()) return options_.append_bytes_max;
  const uint64_t left =
      catch_up_bytes_max_ - std::min(catch_up_bytes_max_, progress.catch_up_bytes);
  return std::min(options_.append_bytes_max, left);
}

void Core::AllowCatchUp(uint64_t bytes) {
  catch_up_bytes_max_ = bytes;
  for (auto& [peer, progress] : peers_) progress.catch_up_bytes = 0;
  if (std::exchange(holds_back_catch_up_, false) && role_ == Role::kLeader) replicate_ = true;
}

void Core::TellCommit() {
  for (auto& [peer, progress] : peers_) TellCommitTo(peer, progress);
}

bool Core::WaitsForOwnDisk() const {
  if (role_ != Role::kLeader) return role_ != Role::kFollower;
  return HasQuorum(membership(), [this](NodeId voter) {
    const auto peer = peers_.find(voter);
    return voter == id() || (peer != peers_.end() && peer->second.match() > log_.commit());
  });
}

void Core::TellCommitTo(NodeId to, Progress& progress) {
  if (progress.OwesCommit(log_.commit())) SendAppend(to, progress, /*with_entries=*/false);
}

// Sends what is next, from memory while the leader's own disk may still be writing it (thesis
// 10.2.1). False when the follower needs what has been cut off.
bool Core::SendAppend(NodeId to, Progress& progress, bool with_entries) {
  const Index previous = progress.next() - 1;
  const std::optional<Term> previous_term = log_.TermAt(previous);
  if (!previous_term) {
    progress.OnCutOff();
    snapshots_wanted_.push_back(to);
    return false;
  }
  AppendRequest request{
      {previous, *previous_term}, log_.commit(), {}, progress.counted(), progress.run()};
  uint64_t bytes = 0;
  if (with_entries) {
    const bool is_probe = progress.state() == Progress::State::kProbe;
    const uint64_t bytes_max =
        std::min(AppendBytesMax(progress), is_probe ? kProbeBytesMax : UINT64_MAX);
    log_.Read(progress.next(), log_.last(), bytes_max, options_.append_entries_max,
              &request.entries);
    if (is_probe && EntryBytes(request.entries.front()) > kProbeBytesMax) request.entries.clear();
    for (const Entry& entry : request.entries) bytes += EntryBytes(entry);
  }
  if (previous < log_.commit()) progress.catch_up_bytes += bytes;
  progress.OnSent(previous + request.entries.size(), bytes, log_.commit());
  Send(to, std::move(request));
  return true;
}

void Core::Handle(NodeId from, Term, AppendResponse& response) {
  const auto peer = peers_.find(from);
  if (peer == peers_.end()) return;
  Progress& progress = peer->second;
  if (!progress.OnHeard(response.run)) return;
  progress.OnContact(ticks_led_);
  if (response.rejected) {
    const LogPosition agree = log_.LastAtOrBelow(response.hint.index, response.hint.term);
    if (progress.OnRejected(response.rejected_previous, agree.index + 1)) replicate_ = true;
    return;
  }
  // Nobody can hold more of our log than we do.
  if (response.match > log_.last()) return;
  progress.has_lineage = true;
  // An old answer is no sign that the follower can do without the snapshot.
  if (progress.state() == Progress::State::kSnapshot && response.match + 1 < log_.first()) return;
  // What lies before our log's start is committed, and so no news.
  const Term match_term = log_.TermAt(response.match).value_or(Term());
  if (!progress.OnAccepted(response.match, match_term)) return;
  MeasureRound(progress);
  replicate_ = true;
  AdvanceCommit();
  if (from == transfer_target_) ContinueTransfer();
}

void Core::Handle(NodeId from, Term, HeartbeatResponse& response) {
  const auto peer = peers_.find(from);
  if (peer == peers_.end()) return;
  Progress& progress = peer->second;
  if (!progress.OnHeard(response.run)) return;
  progress.OnContact(ticks_led_);
  progress.has_lineage = !response.wants_lineage;
  if (progress.OnHeartbeatResponse(log_.last())) replicate_ = true;
  if (response.read_round <= leader_reads_.round()) {
    progress.read_round = std::max(progress.read_round, response.read_round);
    ConfirmReads();
  }
  if (from == transfer_target_) ContinueTransfer();
}

void Core::AdvanceCommit() {
  const Index stored(QuorumValue(membership(), [this](NodeId voter) {
    if (voter == id() && Mutated(Mutation::kCountSelfBeforeSync)) return log_.last().value();
    if (voter == id()) return log_.durable().value();
    const auto peer = peers_.find(voter);
    return peer == peers_.end() ? 0 : peer->second.match().value();
  }));
  // Counting is for entries of the own term only: one of an earlier term may be on a majority and
  // still be overwritten (paper 5.4.2, figure 8).
  if (stored <= log_.commit()) return;
  if (log_.TermAt(stored) != term() && !Mutated(Mutation::kCommitOldTerm)) return;
  CommitTo(stored);
  is_contradicted_ = false;
  replicate_ = true;  // followers apply it when they are told
  ContinueConfigChange();
}

// --- A follower -------------------------------------------------------------------------------

void Core::Handle(NodeId from, Term, AppendRequest& request) {
  if (!Follow(from)) return;
  const std::optional<std::span<Entry>> entries = SkipCommitted(request);
  if (!entries) {
    Contradict(from, term(),
               "its log differs from what is committed here, up to index " +
                   std::to_string(log_.commit().value()));
    return;
  }
  acknowledged_.OnLeaderSays(term(), request.counted, request.heard_run == options_.run,
                             log_.last_position());
  AppendResponse response{.run = options_.run};
  if (!log_.Contains(request.previous)) {
    response.rejected = true;
    response.rejected_previous = request.previous.index;
    response.hint = log_.LastAtOrBelow(request.previous.index, request.previous.term);
    Send(from, response);
    return;
  }
  // Up to here our log equals the leader's. What follows may be left from other terms: it is
  // neither committed by this message nor acknowledged.
  response.match = request.previous.index + entries->size();
  RememberOverwritten(log_.Merge(*entries));
  FollowLeadersLineage();
  // A leader never takes back what it sent in its term. One that does must not make this node
  // commit beyond the end of its log.
  agreed_ = std::min(std::max(agreed_, response.match), log_.last());
  acknowledged_.OnLogChange(log_.last_position());
  CommitTo(
      std::min(request.commit, Mutated(Mutation::kCommitUnmatched) ? log_.last() : response.match));
  Promise(from, response, response.match);
}

// Moves `request.previous` up to the commit index and returns the entries after it. A leader has
// all that is committed (Leader Completeness, paper 5.4.3), so what comes before needs no writing,
// and the start of it may have been cut off here. Nothing when the leader's log has another entry
// there.
std::optional<std::span<Entry>> Core::SkipCommitted(AppendRequest& request) const {
  std::span<Entry> entries = request.entries;
  const Index commit = log_.commit();
  if (request.previous.index >= commit) return entries;
  const auto agrees = [this](LogPosition position) {
    return position.index < log_.before_first().index || log_.Contains(position);
  };
  bool all_agree = agrees(request.previous);
  while (!entries.empty() && entries.front().index <= commit) {
    all_agree = all_agree && agrees(entries.front().position());
    entries = entries.subspan(1);
  }
  if (!all_agree) return std::nullopt;
  request.previous = {commit, *log_.TermAt(commit)};
  return entries;
}

void Core::RememberOverwritten(const std::vector<Entry>& removed) {
  for (const Entry& entry : removed) {
    const auto led = std::find(led_terms_.begin(), led_terms_.end(), entry.term);
    if (entry.kind == EntryKind::kCommand && led != led_terms_.end()) {
      overwritten_.insert(entry.position());
    }
  }
}

void Core::CommitTo(Index index) {
  if (index <= log_.commit()) return;
  log_.CommitTo(index);
  std::erase_if(overwritten_, [this](LogPosition position) {
    const bool is_committed = position.index <= log_.commit() && log_.Contains(position);
    const bool is_dropped = !is_committed && WillNeverCommit(position);
    if (is_dropped) dropped_.push_back(position);
    return is_committed || is_dropped;
  });
}

// Its place is taken for good, or an entry of a later term is committed before it: terms never
// decrease along a log.
bool Core::WillNeverCommit(LogPosition position) const {
  return position.index <= log_.commit() || position.term < log_.TermAt(log_.commit());
}

void Core::Handle(NodeId from, Term, Heartbeat& heartbeat) {
  held_by_all_ = heartbeat.held_by_all;
  if (!Follow(from)) return;
  acknowledged_.OnLeaderSays(term(), heartbeat.counted, heartbeat.heard_run == options_.run,
                             log_.last_position());
  // The leader sends no more than we have acknowledged, but, until it notices that we were started
  // anew, counts what we acknowledged before, which may be lost.
  CommitTo(std::min(heartbeat.commit, agreed_));
  Send(from, HeartbeatResponse{heartbeat.read_round, options_.run});
}

}  // namespace raftkv::raft
