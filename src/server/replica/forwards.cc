#include "server/replica/forwards.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "store/records/command.h"

namespace raftkv::server {

void Forwards::Add(ReplicaWrite write) {
  const uint64_t id = write.id;
  forwarded_[id] = {std::move(write), core_->term(), ++sent_};
}

store::ApplyCallback Forwards::Take(const Entry& entry) {
  if (forwarded_.empty() || entry.kind != EntryKind::kCommand) return nullptr;
  auto node = forwarded_.extract(store::CommandRequestId(entry.bytes()));
  if (node.empty()) return nullptr;
  last_found_[node.mapped().write.connection] = node.mapped().number;
  return std::move(node.mapped().write.done);
}

void Forwards::OnRefused(uint64_t id, Term bound_to, const Status& status) {
  const auto it = forwarded_.find(id);
  if (it == forwarded_.end()) return;
  // The refusal of an earlier attempt says nothing about the one that is under way.
  if (it->second.sent_in != bound_to && !Mutated(Mutation::kStaleRefusal)) return;
  if (status.ok()) {
    it->second.is_missed = has_missed_ = true;
  } else {
    failures_->Fail(forwarded_.extract(it).mapped().write.done, status);
  }
}

// Terms never decrease along the log. So what was bound to an earlier term, and has not come before
// a committed entry of `term`, will never be committed.
void Forwards::SettleBefore(Term term) {
  if (term <= settled_term_) return;
  settled_term_ = term;
  for (auto& [id, forwarded] : forwarded_) {
    if (forwarded.sent_in < term && !forwarded.is_missed) forwarded.is_missed = has_missed_ = true;
  }
}

// A connection's missed writes go again together, once the fate of all its other forwards is known.
// One that a later write has overtaken fails, because it would now overwrite that.
bool Forwards::TakeMissed(std::deque<ReplicaWrite>* to) {
  if (!std::exchange(has_missed_, false)) return false;
  std::unordered_set<uint64_t> undecided;
  for (const auto& [id, forwarded] : forwarded_) {
    if (!forwarded.is_missed) undecided.insert(forwarded.write.connection);
  }
  undecided.erase(0);
  std::map<uint64_t, uint64_t, std::greater<>> ids_by_number;
  for (const auto& [id, forwarded] : forwarded_) {
    if (!forwarded.is_missed) continue;
    if (undecided.contains(forwarded.write.connection)) {
      has_missed_ = true;
    } else {
      ids_by_number.emplace(forwarded.number, id);
    }
  }
  bool has_new_leader = false;
  for (const auto& [number, id] : ids_by_number) {
    Forwarded missed = std::move(forwarded_.extract(id).mapped());
    if (missed.write.connection != 0 && last_found_[missed.write.connection] > number) {
      failures_->Fail(missed.write.done, ErrDropped());
      continue;
    }
    has_new_leader |= missed.sent_in != core_->term();
    to->push_front(std::move(missed.write));
  }
  return has_new_leader;
}

void Forwards::AddUndecided(std::unordered_set<uint64_t>* connections) const {
  if (!has_missed_ && settled_term_ >= core_->term()) return;
  for (const auto& [id, forwarded] : forwarded_) {
    if (forwarded.is_missed || forwarded.sent_in < core_->term())
      connections->insert(forwarded.write.connection);
  }
}

void Forwards::Expire(Time now) {
  uint64_t oldest = UINT64_MAX;
  for (auto it = forwarded_.begin(); it != forwarded_.end();) {
    Forwarded& forwarded = it->second;
    if (forwarded.write.deadline > now) {
      oldest = std::min(oldest, forwarded.number);
      ++it;
      continue;
    }
    const bool has_same_leader = forwarded.sent_in == core_->term() && !core_->leader().none();
    const Status unknown = OutcomeUnknown(has_same_leader ? ErrTimeout() : ErrTimeoutLeaderFail());
    failures_->Fail(forwarded.write.done, forwarded.is_missed ? ErrNoLeader() : unknown);
    it = forwarded_.erase(it);
  }
  std::erase_if(last_found_, [oldest](const auto& found) { return found.second < oldest; });
}

void Forwards::FailAll(const Status& status) {
  for (auto& [id, forwarded] : forwarded_) failures_->Fail(forwarded.write.done, status);
  forwarded_.clear();
}

}  // namespace raftkv::server
