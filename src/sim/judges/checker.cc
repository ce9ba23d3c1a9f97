#include "sim/judges/checker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/errors/reason.h"
#include "common/membership_codec.h"
#include "store/records/command.h"
#include "store/records/lease.h"

namespace raftkv::sim {
namespace {

std::string Text(LogPosition position) {
  return std::to_string(position.index.value()) + "@" + std::to_string(position.term.value());
}

// What applying an entry came to, in a form to compare. What a transaction read is left out: it is
// read where somebody wants to know.
std::string Describe(const store::ApplyResult& result) {
  std::string text = result.status.ToString() + (result.from_session ? " repeated " : " ");
  std::visit(
      [&text](auto response) {
        if constexpr (requires { response.clear_responses(); }) response.clear_responses();
        if constexpr (requires { response.SerializeAsString(); }) {
          text += response.SerializeAsString();
        }
      },
      result.response);
  return text;
}

bool Majority(const std::set<NodeId>& members, const std::set<NodeId>& with) {
  const auto n =
      std::count_if(members.begin(), members.end(), [&](NodeId id) { return with.contains(id); });
  return 2 * static_cast<size_t>(n) > members.size();
}

// Returns all keys that clients put, and all at which ranges end.
std::vector<std::string> AllKeys() {
  std::vector<std::string> keys;
  for (int i = 0; i < 10; ++i) {
    for (const char* behind : {"", "b"}) keys.push_back("k" + std::to_string(i) + behind);
  }
  keys.emplace_back("l");
  return keys;
}

}  // namespace

Checker::Checker(const Membership& first) : rights_(AllKeys()), first_rights_(rights_) {
  configs_[Index()] = first;
}

// --- The shadow of a disk ---------------------------------------------------------------------

Shadow Shadow::Of(const wal::RecoveredLog& log) {
  Shadow found;
  found.hard = log.hard_state;
  found.before_first = log.before_first;
  for (size_t i = 0; i < log.terms.size(); ++i) {
    const Index end = i + 1 < log.terms.size() ? log.terms[i + 1].first : log.last + 1;
    found.terms.insert(found.terms.end(), end - log.terms[i].first, log.terms[i].term);
  }
  return found;
}

bool Shadow::Holds(LogPosition position) const {
  if (position.index <= before_first.index) return true;  // committed, applied, and cut
  if (position.index > last()) return false;
  return terms[position.index - before_first.index - 1] == position.term;
}

void Shadow::CarryOut(const raft::AppendTask& task) {
  if (task.install) {
    before_first = task.install->last;
    terms.clear();
  }
  if (task.cut && task.cut->before_first.index > before_first.index) {
    const uint64_t n = task.cut->before_first.index - before_first.index;
    terms.erase(terms.begin(),
                terms.begin() + static_cast<long>(std::min<uint64_t>(n, terms.size())));
    before_first = task.cut->before_first;
  }
  if (!task.truncate_from.none() && task.truncate_from <= last()) {
    terms.resize(task.truncate_from - before_first.index - 1);
  }
  for (const Entry& entry : task.entries) terms.push_back(entry.term);
  if (task.hard_state) hard = *task.hard_state;
}

std::string Shadow::ToString() const {
  std::string text = "term " + std::to_string(hard.term.value()) + " vote " +
                     std::to_string(hard.vote.value()) + " commit " +
                     std::to_string(hard.commit.value()) + " log after " + Text(before_first) +
                     " to " + std::to_string(last().value());
  if (!terms.empty()) text += "@" + std::to_string(terms.back().value());
  return text;
}

void Checker::Fail(const SimNode& node, const std::string& what) const {
  throw Violation(node.name() + ": " + what);
}

void Checker::OnRecovered(const SimNode& node, const wal::RecoveredLog& log,
                          const store::AppliedRecord& applied) {
  SettleInterrupted(node, node.id(), applied.position);
  Shadow found = Shadow::Of(log);
  commit_seen_.erase(&node);
  served_[node.id()].started_us = node.clock().steady;
  const auto known = shadows_.find(node.id());
  // Where its disk was damaged, the node is about to find that out itself, and must not start.
  if (known != shadows_.end() && applied.position.index > log.last) {
    Fail(node, "the applied state is ahead of the log");
  }
  if (known != shadows_.end() && found != known->second) {
    Shadow with_batch = known->second;
    for (const raft::AppendTask& task : writing_[node.id()]) with_batch.CarryOut(task);
    if (found != with_batch) {
      Fail(node, "the start found another log than was synced. Synced: " +
                     known->second.ToString() + ". Found: " + found.ToString() +
                     (writing_[node.id()].empty() ? "" : ". Or: " + with_batch.ToString()));
    }
  }
  writing_[node.id()].clear();
  shadows_[node.id()] = std::move(found);
  if (applied.position.index > committed()) Fail(node, "what was never committed is applied");
}

void Checker::CheckHardState(const SimNode& node, const HardState& before,
                             const HardState& after) const {
  if (after.term < before.term) Fail(node, "the durable term went back");
  if (after.term == before.term && !before.vote.none() && after.vote != before.vote) {
    Fail(node, "the durable vote changed within a term");
  }
  if (after.commit < before.commit) Fail(node, "the durable commit index went back");
}

void Checker::OnWriting(const SimNode& node, const std::vector<raft::AppendTask>& tasks) {
  writing_[node.id()] = tasks;
}

void Checker::OnSynced(const SimNode& node, const Status& durable) {
  std::vector<raft::AppendTask> tasks = std::exchange(writing_[node.id()], {});
  if (!durable.ok()) Fail(node, durable.message());
  Shadow& shadow = shadows_[node.id()];
  for (const raft::AppendTask& task : tasks) {
    const HardState before = shadow.hard;
    CheckTruncation(node, task);
    shadow.CarryOut(task);
    CheckHardState(node, before, shadow.hard);
    MatchLogs(node, task);
  }
}

// No committed entry goes, but for a snapshot that holds it, or a cut behind what is applied. The
// leader that overwrites has all that was committed in terms up to its own; a later one may have
// committed what it does not know of, on other nodes (paper, figure 8).
void Checker::CheckTruncation(const SimNode& node, const raft::AppendTask& task) const {
  if (task.install || task.truncate_from.none() || task.truncate_from > committed()) return;
  const Shadow& shadow = shadows_.at(node.id());
  if (task.truncate_from > shadow.last()) return;
  const auto later = committed_in_.upper_bound(shadow.hard.term);
  if (later == committed_in_.begin()) return;
  if (std::prev(later)->second.index < task.truncate_from) return;
  const LogPosition position{task.truncate_from, ghost_[task.truncate_from.value() - 1].term};
  if (shadow.Holds(position)) Fail(node, "removes the committed entry " + Text(position));
}

// Log Matching (paper, figure 3): an index and a term say what the entry is, and what is before it.
void Checker::MatchLogs(const SimNode& node, const raft::AppendTask& task) {
  if (task.entries.empty()) return;
  const Shadow& shadow = shadows_.at(node.id());
  for (const Entry& entry : task.entries) {
    const uint64_t at = entry.index.value() - shadow.before_first.index.value() - 1;
    const Term before = at == 0 ? shadow.before_first.term : shadow.terms[at - 1];
    const size_t hash =
        std::hash<std::string_view>()(entry.bytes()) + static_cast<size_t>(entry.kind);
    const auto [known, first] =
        stored_entries_.try_emplace({entry.index, entry.term}, before, hash);
    if (!first && known->second != std::pair(before, hash)) {
      Fail(node,
           "stores another entry, or behind another, than elsewhere as " + Text(entry.position()));
    }
  }
}

void Checker::OnDamaged(NodeId node) {
  promised_[node].push_back(shadows_[node]);
  shadows_.erase(node);
  served_.erase(node);
  writing_.erase(node);
}

// --- Raft's promises --------------------------------------------------------------------------

void Checker::OnSend(const SimNode& node, const raft::Message& message) {
  const Shadow& shadow = shadows_.at(node.id());
  if (const auto* vote = std::get_if<raft::VoteResponse>(&message.body);
      vote != nullptr && vote->granted && !vote->pre_vote) {
    const auto [it, first] = votes_.try_emplace({node.id(), message.term}, message.to);
    if (!first && it->second != message.to) Fail(node, "voted twice in a term");
    const bool durable = shadow.hard.term > message.term ||
                         (shadow.hard.term == message.term && shadow.hard.vote == message.to);
    if (!durable) Fail(node, "a vote left before it was on disk");
  }
  if (const auto* append = std::get_if<raft::AppendResponse>(&message.body);
      append != nullptr && !append->rejected) {
    if (message.term > shadow.hard.term) {
      Fail(node, "acknowledged in term " + std::to_string(message.term.value()) + ", on disk is " +
                     shadow.ToString());
    }
    if (message.term == shadow.hard.term && append->match > shadow.last()) {
      Fail(node, "acknowledged up to " + std::to_string(append->match.value()) + ", on disk is " +
                     shadow.ToString());
    }
  }
}

void Checker::CheckLeader(const SimNode& node) {
  const raft::Core& core = node.core();
  const auto [it, first] = leaders_.try_emplace(core.term(), node.id());
  if (it->second != node.id()) {
    Fail(node, "a second leader of term " + std::to_string(core.term().value()));
  }
  if (!first) return;
  // What was committed in an earlier term (paper, 5.4.3). One that is slow to hear of its votes may
  // begin to lead when a later leader has committed more; that can't harm anybody any more.
  auto before = committed_in_.lower_bound(core.term());
  if (before == committed_in_.begin()) return;
  const LogPosition newest = (--before)->second;
  if (core.log().before_first().index < newest.index && !core.log().Contains(newest)) {
    Fail(node, "leads without the committed entry " + Text(newest));
  }
}

// One that is committed by now is what the log says there.
void Checker::CheckConfig(const SimNode& node) const {
  const raft::Core& core = node.core();
  const Index index = core.config_index();
  if (index.none() || index > core.commit() || index > committed()) return;
  const auto known = configs_.find(index);
  if (known == configs_.end() || known->second != core.membership()) {
    Fail(node, "a configuration is in force that is not in the log: of entry " +
                   std::to_string(index.value()));
  }
}

// The one exception is in docs/internals/durability.md: after a power failure, no leader has appeared.
void Checker::CheckServed(const SimNode& node) {
  if (!node.serves()) return;
  Served& served = served_[node.id()];
  const bool has_waited = std::chrono::microseconds(node.clock().steady - served.started_us) >=
                          3 * node.options().raft.election_ticks * node.options().replica.tick;
  const bool is_excused =
      node.unsynced_losses() > served.unsynced_losses && has_waited && node.core().leader().none();
  const int64_t revision = node.store().revision();
  if (revision < served.revision && !is_excused) {
    Fail(node, "serves revision " + std::to_string(revision) + ", but has served " +
                   std::to_string(served.revision) + " before its restart");
  }
  served.revision = revision;
  served.unsynced_losses = node.unsynced_losses();
}

void Checker::AfterInput(const SimNode& node) {
  CheckServed(node);
  const raft::Core& core = node.core();
  CheckConfig(node);
  if (core.role() == raft::Role::kLeader) CheckLeader(node);
  // At once, on the leader that commits it: a later configuration has other quorums.
  if (core.commit() > stored_) {
    stored_ = core.commit();
    // What is older may be on a majority and still be overwritten (paper, figure 8).
    if (core.role() == raft::Role::kLeader && core.log().TermAt(stored_) != core.term()) {
      Fail(node, "committed an entry of an earlier term by counting");
    }
    const LogPosition position{stored_, core.log().TermAt(stored_).value_or(Term())};
    CheckStoredByQuorum(node, position);
    committed_in_[core.term()] = position;
  }
  Index& commit = commit_seen_[&node];
  if (core.commit() < commit) Fail(node, "the commit index went back");
  commit = core.commit();
}

void Checker::OnOutput(const SimNode& node, const raft::Output& output) {
  if (output.contradiction) {
    Fail(node, "contradicted by node " + std::to_string(output.contradiction->leader.value()) +
                   ", the leader of term " + std::to_string(output.contradiction->term.value()) +
                   ": " + output.contradiction->what);
  }
  if (!output.apply) return;
  for (const Entry& entry : output.apply->entries) Learn(node, entry);
}

// An entry that a node takes for committed.
void Checker::Learn(const SimNode& node, const Entry& entry) {
  const uint64_t at = entry.index.value() - 1;
  if (at > ghost_.size()) Fail(node, "committed beyond what any node has committed before");
  if (at == ghost_.size()) {
    if (entry.index > stored_) Fail(node, "takes for committed what no leader has committed");
    ghost_.push_back({entry.term, entry.kind, std::string(entry.bytes()), std::nullopt});
    if (entry.kind == EntryKind::kConfig) {
      const StatusOr<Membership> membership = DecodeMembership(entry.bytes());
      if (entry.index > forced_to_) CheckOverlap(node, membership.value());
      configs_[entry.index] = *membership;
    }
    if (entry.kind == EntryKind::kCommand) CheckTime(node, entry);
    return;
  }
  if (!IsCommitted(entry)) {
    Fail(node, "another entry is committed at " + Text(entry.position()) + ", known is term " +
                   std::to_string(ghost_[at].term.value()));
  }
}

bool Checker::IsCommitted(const Entry& entry) const {
  if (entry.index > committed()) return false;
  const GhostEntry& known = ghost_[entry.index.value() - 1];
  return known.term == entry.term && known.kind == entry.kind && known.bytes == entry.bytes();
}

Index Checker::LastCommand(Index index) const {
  while (!index.none() && ghost_[index.value() - 1].kind != EntryKind::kCommand) index = index - 1;
  return index;
}

// Stamps say how much time has passed, whatever the nodes' wall clocks do. Else a clock that jumps
// would have sessions forgotten.
void Checker::CheckTime(const SimNode& node, const Entry& entry) {
  const uint64_t time_ms = store::DecodeCommand(entry.bytes()).value().time_ms;
  if (!first_time_ms_) first_time_ms_ = time_ms;
  // Steady clocks are up to 30% fast or slow, so that one shows less than twice what another does.
  if (time_ms > *first_time_ms_ + 2 * node.clock().steady / 1000) {
    Fail(node, "the time of " + Text(entry.position()) + " is " +
                   std::to_string(time_ms - *first_time_ms_) +
                   " ms after the first command's; less has passed since the run began");
  }
}

void Checker::CheckStoredByQuorum(const SimNode& node, LogPosition position) const {
  std::set<NodeId> with;
  for (const auto& [id, shadow] : shadows_) {
    if (shadow.Holds(position)) with.insert(id);
  }
  // Its votes are bound by what it promised (docs/internals/durability.md).
  for (const auto& [id, shadows] : promised_) {
    for (const Shadow& shadow : shadows) {
      if (shadow.Holds(position)) with.insert(id);
    }
  }
  const Membership& membership = node.core().membership();
  if (!Majority(membership.voters, with) ||
      (membership.IsJoint() && !Majority(membership.outgoing, with))) {
    Fail(node, "the entry " + Text(position) + " is committed, but only " +
                   std::to_string(with.size()) + " disks have it");
  }
}

// Of two configurations that follow each other any two quorums share a node: then the voters of one
// differ from those of the other by one at most, or one of them is joint and holds the other's.
void Checker::CheckOverlap(const SimNode& node, const Membership& next) {
  const Membership& before = configs_.rbegin()->second;
  std::set<NodeId> differ;
  std::set_symmetric_difference(before.voters.begin(), before.voters.end(), next.voters.begin(),
                                next.voters.end(), std::inserter(differ, differ.end()));
  const bool overlap = differ.size() <= 1 || (next.IsJoint() && next.outgoing == before.voters) ||
                       (before.IsJoint() && before.voters == next.voters);
  if (!overlap) Fail(node, "two configurations in a row have quorums that do not meet");
}

// --- The state machine ------------------------------------------------------------------------

// Checks that the command was applied if its user had the right to it at this place in the log, and
// refused if not.
void Checker::CheckRights(const SimNode& node, const Entry& entry,
                          const store::ApplyResult& result) {
  const store::Command command = store::DecodeCommand(entry.bytes()).value();
  const Status expected =
      rights_.Judge(command, [this](int64_t lease) { return history_.KeysOf(lease); });
  const std::string what = Text(entry.position()) + ", by " +
                           (command.caller ? "'" + command.caller->user + "'" : "nobody");
  if (!expected.ok() && result.status.ok()) {
    Fail(node, "applied " + what + ", who has no right to it: " + expected.message());
  }
  const bool was_refused = result.status.reason() == Reason::kPermissionDenied ||
                           result.status.reason() == Reason::kInvalidAuthToken ||
                           result.status.reason() == Reason::kUserEmpty;
  if (expected.ok() && was_refused) {
    Fail(node, "refused " + what + ", who has the right to it: " + result.status.message());
  }
  if (command.type != store::CommandType::kAuth || !expected.ok()) return;
  rights::Change change;
  (void)change.ParseFromString(std::string(command.body));
  if (const Status changed = rights_.Apply(change); changed != result.status) {
    Fail(node, "changed users by " + what + ": " + result.status.ToString() + ", expected was " +
                   changed.ToString());
  }
}

void Checker::OnApplied(const SimNode& node, const Entry& entry, const store::ApplyResult& result) {
  Learn(node, entry);
  // A new leader may have renewed the leases. Clients seldom notice, so the log itself is checked.
  if (entry.kind == EntryKind::kCommand &&
      store::HasCommandType(entry.bytes(), store::CommandType::kLeaseExpire)) {
    const store::Command command = store::DecodeCommand(entry.bytes()).value();
    if (store::DecodeLeaseExpiry(command.body).value().term != entry.term) {
      Fail(node, "the entry " + Text(entry.position()) + " ends leases by another term's clock");
    }
  }
  GhostEntry& ghost = ghost_[entry.index.value() - 1];
  if (ghost.result) {
    if (Describe(*ghost.result) != Describe(result)) {
      Fail(node, "applying " + Text(entry.position()) + " came to something else than elsewhere");
    }
    return;
  }
  ghost.result = result;
  // A restored member raises its revision again before it serves. That raise relies on the clock.
  if (entry.index == forced_to_ + 1 && history_.revision() <= revision_seen_ &&
      !node.store().applied().awaits_raise) {
    Fail(node, "goes on at a revision that clients may have seen before the recovery");
  }
  if (entry.kind == EntryKind::kCommand && !result.from_session) CheckRights(node, entry, result);
  if (entry.kind != EntryKind::kCommand || !result.status.ok() || result.from_session) return;
  const StatusOr<store::Command> command = store::DecodeCommand(entry.bytes());
  const int64_t before = history_.revision();
  if (const auto wrong = history_.Apply(entry.position(), *command, result)) Fail(node, *wrong);
  if (history_.revision() == before) return;
  if (command->type != store::CommandType::kLeaseExpire &&
      command->type != store::CommandType::kRaiseRevision) {
    const uint64_t id = store::CommandRequestId(entry.bytes());
    // A command that was not made by a call has the id of its request.
    writes_[requests_.try_emplace(id, id).first->second] = entry.position();
  }
  for (const KeyChange& change : history_.At(before + 1)) {
    if (!change.value) continue;
    if (!applied_values_.try_emplace(*change.value, entry.index).second) {
      Fail(node, "the value " + *change.value + " was applied twice");
    }
    if (never_applied_.contains(*change.value)) {
      Fail(node, "the value " + *change.value + " was applied after it was called dropped");
    }
  }
}

void Checker::OnInterrupted(const SimNode& node, const std::vector<Entry>& entries,
                            const std::vector<store::ApplyResult>& results) {
  interrupted_[node.id()] = {entries, results};
}

void Checker::SettleInterrupted(const SimNode& node, NodeId member, LogPosition applied) {
  const auto [entries, results] = std::exchange(interrupted_[member], {});
  const auto last = std::ranges::find(entries, applied, &Entry::position);
  for (auto entry = entries.begin(); last != entries.end() && entry <= last; ++entry) {
    if (ghost_[entry->index.value() - 1].result) continue;
    OnApplied(node, *entry, results[static_cast<size_t>(entry - entries.begin())]);
  }
}

void Checker::OnInstalled(const SimNode& node, const store::AppliedRecord& applied) {
  if (applied.position.index > committed()) Fail(node, "a snapshot holds what is not committed");
  const GhostEntry& ghost = ghost_[applied.position.index.value() - 1];
  if (ghost.term != applied.position.term) Fail(node, "a snapshot is of another log");
}

void Checker::OnOvertaken(const SimNode& node, uint64_t request) {
  Fail(node,
       "request " + std::to_string(request) + " was applied after a later write of its connection");
}

void Checker::NeverApplied(const std::string& value) {
  if (applied_values_.contains(value)) {
    throw Violation("the value " + value + " was called dropped, but had been applied");
  }
  never_applied_.insert(value);
}

void Checker::OnFinished(const Finished& operation) {
  ++acknowledged_;
  const std::string who = std::string(operation.is_read ? "the read of " : "the write of ") +
                          operation.key + " by node " + std::to_string(operation.node);
  if (operation.revision < operation.floor) {
    throw Violation(who + " was answered at revision " + std::to_string(operation.revision) +
                    ", but revision " + std::to_string(operation.floor) +
                    " had been answered before it was asked");
  }
  if (operation.revision > history_.revision()) {
    throw Violation(who + " was answered at a revision that does not exist yet");
  }
  const std::optional<std::string> value = history_.ValueAt(operation.key, operation.revision);
  if (value != operation.value) {
    throw Violation(who + " at revision " + std::to_string(operation.revision) + " says " +
                    ToString(operation.value) + ", the log " + ToString(value));
  }
}

void Checker::CheckState(const SimNode& node) const {
  int64_t live = 0;
  for (const std::string& key : history_.Keys()) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    const auto response = node.store().Range(request);
    if (!response.ok()) throw DiskFailed("can't read " + key + ": " + response.status().message());
    std::optional<std::string> value;
    if (response->kvs_size() > 0) value = response->kvs(0).value();
    const auto expected = history_.ValueAt(key, response->header().revision());
    if (value != expected) {
      Fail(node, key + " is " + ToString(value) + ", by the log it is " + ToString(expected));
    }
    if (expected) ++live;
  }
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  all.set_keys_only(true);
  const auto listed = node.store().Range(all);
  if (!listed.ok()) throw DiskFailed("can't list its keys: " + listed.status().message());
  if (listed->kvs_size() != live || listed->count() != live)
    Fail(node, "lists other keys than the log has written");
}

void Checker::CheckLog(const SimNode& node) const {
  const raft::RaftLog& log = node.core().log();
  std::vector<Entry> entries;
  while (log.first() + entries.size() <= log.durable()) {
    const Status status = node.ReadLog(log.first() + entries.size(), log.durable(), &entries);
    if (!status.ok()) throw DiskFailed("can't read its log: " + status.message());
  }
  for (const Entry& entry : entries) {
    if (entry.index > committed()) break;
    if (!IsCommitted(entry)) {
      Fail(node, "its disk has another entry than was committed as " + Text(entry.position()));
    }
  }
}

void Checker::CompareHash(const SimNode& node) {
  const Index index = node.store().applied().position.index;
  const auto hash = node.store().HashAt(0, [] { return false; });
  if (!hash.ok()) throw DiskFailed("can't hash its state: " + hash.status().message());
  const auto records = node.HashRecords();
  if (!records.ok()) throw DiskFailed("can't hash its state: " + records.status().message());
  const StateHash state{hash->hash, hash->revision, *records};
  const auto [it, first] = hashes_.try_emplace(index, state);
  if (first) return;
  ++hashes_compared_;
  if (it->second != state) {
    Fail(node,
         "has another state at index " + std::to_string(index.value()) + " than another node");
  }
}

}  // namespace raftkv::sim
