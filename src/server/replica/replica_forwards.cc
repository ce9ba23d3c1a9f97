// Writes that a follower forwards to the leader. Each attempt is bound to one term, so that its fate
// is known once a later term has committed (docs/internals/durability.md).
#include <algorithm>
#include <functional>
#include <map>
#include <unordered_set>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"
#include "server/replica/replica.h"
#include "store/records/command.h"
#include "store/validate.h"

namespace raftkv::server {

void Replica::ForwardWrites(NodeId leader) {
  const Term bound_to = binding_term_ == core_->term() ? binding_term_ : Term();
  // In pieces: all that waited for a leader may be more than a link takes at once.
  while (!waiting_writes_.empty()) {
    const size_t most = std::min(waiting_writes_.size(), kProposeCommandsMax);
    std::vector<std::string> commands;
    for (size_t bytes = 0; commands.size() < most && bytes < kProposeBytesMax;) {
      bytes += waiting_writes_[commands.size()].command.size();
      commands.push_back(waiting_writes_[commands.size()].command);
    }
    const size_t taken = commands.size();
    if (!io_->Forward(leader, bound_to, std::move(commands))) return;  // parked
    for (size_t i = 0; i < taken; ++i, waiting_writes_.pop_front()) {
      ReplicaWrite& write = waiting_writes_.front();
      forwarded_[write.id] = {std::move(write.done),    write.deadline,   core_->term(), bound_to,
                              std::move(write.command), write.connection, ++forwards_};
    }
  }
}

// They are never parked: the follower holds the deadline, and a refusal lets it look for the leader
// again.
void Replica::ProposeForwarded(ForwardedHere forwarded, std::optional<uint64_t> time_ms, Time now) {
  auto& [from, bound_to, commands] = forwarded;
  const bool is_in_term =
      bound_to.none() || bound_to == core_->term() || Mutated(Mutation::kForwardAnyTerm);
  std::vector<Payload> payloads;
  std::vector<uint64_t> ids;
  std::vector<uint64_t> invalid;
  std::vector<uint64_t> not_now;
  std::vector<uint64_t> too_large;
  for (std::string& command : commands) {
    const uint64_t id = store::CommandRequestId(command);
    if (!time_ms || !is_in_term || MustWaitForFormerLeader(command, now) || IsHeld(command)) {
      not_now.push_back(id);
      continue;
    }
    // One that can't be applied would stop every replica; none may enter the log.
    const Status valid = store::FeatureLevelOf(command) > io_->feature_level()
                             ? ErrMembersTooOld()
                             : store::ValidateCommand(command);
    if (!valid.ok()) {
      LogError("refused a forwarded write from={:x} reason=\"{}\"", from.value(), valid.message());
      invalid.push_back(id);
      continue;
    }
    if (IsTooLargeForNow(command)) {
      too_large.push_back(id);
      continue;
    }
    ids.push_back(id);
    store::StampCommandTime(&command, *time_ms);
    store::StampCommandRules(&command, io_->feature_level());
    payloads.push_back(std::make_shared<const std::string>(std::move(command)));
  }
  if (!invalid.empty()) io_->RefuseForward(from, bound_to, invalid, ForwardRefusal::kInvalid);
  if (!not_now.empty()) io_->RefuseForward(from, bound_to, not_now, ForwardRefusal::kNotLeader);
  if (!too_large.empty())
    io_->RefuseForward(from, bound_to, too_large, ForwardRefusal::kOverloaded);
  if (payloads.empty()) return;
  const StatusOr<LogPosition> first = core_->Propose(payloads);
  if (!first.ok()) {
    const bool overloaded = first.status().code() == Code::kResourceExhausted;
    io_->RefuseForward(from, bound_to, ids,
                       overloaded ? ForwardRefusal::kOverloaded : ForwardRefusal::kNotLeader);
    return;
  }
  pacer_.OnForwarded(from, first->index + (payloads.size() - 1));
  proposals_ += payloads.size();
}

void Replica::OnForwardRefused(Term bound_to, const std::vector<uint64_t>& request_ids,
                               ForwardRefusal reason) {
  for (const uint64_t id : request_ids) {
    const auto it = forwarded_.find(id);
    if (it == forwarded_.end()) continue;
    // The refusal of an earlier attempt says nothing about the one that is under way.
    if (it->second.bound_to != bound_to && !Mutated(Mutation::kStaleRefusal)) continue;
    if (reason == ForwardRefusal::kOverloaded || reason == ForwardRefusal::kInvalid) {
      FailWrite(forwarded_.extract(it).mapped().done,
                reason == ForwardRefusal::kInvalid ? ErrMembersTooOld() : ErrTooManyRequests());
    } else {
      it->second.is_missed = has_missed_forwards_ = true;
    }
  }
}

// Terms never decrease along the log. So what was bound to an earlier term, and has not come before
// a committed entry of `term`, will never be committed.
void Replica::SettleForwardsBefore(Term term, Time now) {
  if (term <= settled_term_) return;
  settled_term_ = term;
  for (auto& [id, forwarded] : forwarded_) {
    if (forwarded.sent_in >= term || forwarded.is_missed) continue;
    if (forwarded.bound_to.none()) {
      // An older version would still propose it if it led again. Only its refusal can settle this.
      forwarded.deadline =
          std::min(forwarded.deadline, now + options_.tick * options_.election_ticks);
    } else {
      forwarded.is_missed = has_missed_forwards_ = true;
    }
  }
}

// A connection's missed writes go again together, once the fate of all its other forwards is known.
// One that a later write has overtaken fails, because it would now overwrite that.
void Replica::SendMissedAgain() {
  if (!std::exchange(has_missed_forwards_, false)) return;
  std::unordered_set<uint64_t> undecided;
  for (const auto& [id, forwarded] : forwarded_) {
    if (!forwarded.is_missed && forwarded.connection != 0) undecided.insert(forwarded.connection);
  }
  std::map<uint64_t, uint64_t, std::greater<>> ids_by_number;
  for (const auto& [id, forwarded] : forwarded_) {
    if (!forwarded.is_missed) continue;
    if (undecided.contains(forwarded.connection)) {
      has_missed_forwards_ = true;
    } else {
      ids_by_number.emplace(forwarded.number, id);
    }
  }
  bool has_new_leader = false;
  for (const auto& [number, id] : ids_by_number) {
    Forwarded missed = std::move(forwarded_.extract(id).mapped());
    if (missed.connection != 0 && last_found_[missed.connection] > number) {
      FailWrite(missed.done, ErrDropped());
      continue;
    }
    has_new_leader |= missed.sent_in != core_->term();
    parked_writes_.push_front({.id = id,
                               .command = std::move(missed.command),
                               .done = std::move(missed.done),
                               .deadline = missed.deadline,
                               .connection = missed.connection});
  }
  // The same leader would only refuse them again at once.
  if (has_new_leader) Unpark();
}

// Holds back the writes of connections that have an earlier write which may be sent later.
void Replica::ParkBehindEarlierWrites() {
  if (waiting_writes_.empty() || core_->leader().none()) return;
  std::unordered_set<uint64_t> behind;
  for (const ReplicaWrite& write : parked_writes_) behind.insert(write.connection);
  if (has_missed_forwards_ || settled_term_ < core_->term()) {
    for (const auto& [id, forwarded] : forwarded_) {
      if (forwarded.is_missed || forwarded.sent_in < core_->term())
        behind.insert(forwarded.connection);
    }
  }
  behind.erase(0);
  if (behind.empty()) return;
  std::erase_if(waiting_writes_, [&](ReplicaWrite& write) {
    if (!behind.contains(write.connection)) return false;
    parked_writes_.push_back(std::move(write));
    return true;
  });
}

void Replica::ExpireForwards(Time now) {
  uint64_t oldest = UINT64_MAX;
  for (auto it = forwarded_.begin(); it != forwarded_.end();) {
    if (it->second.deadline > now) {
      oldest = std::min(oldest, it->second.number);
      ++it;
      continue;
    }
    const bool has_same_leader = it->second.sent_in == core_->term() && !core_->leader().none();
    const Status unknown = OutcomeUnknown(has_same_leader ? ErrTimeout() : ErrTimeoutLeaderFail());
    FailWrite(it->second.done, it->second.is_missed ? ErrNoLeader() : unknown);
    it = forwarded_.erase(it);
  }
  std::erase_if(last_found_, [oldest](const auto& found) { return found.second < oldest; });
}

}  // namespace raftkv::server
