#include "server/upkeep/replica_check.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"

namespace raftkv::server {

bool Contradict(const HashKvAnswer& a, const HashKvAnswer& b) {
  if (a.revision != 0 && b.revision != 0 && a.hash != b.hash) return true;
  if (!a.leases_index.none() && a.leases_index == b.leases_index &&
      a.leases_hash != b.leases_hash) {
    return true;
  }
  const auto went_back = [](const HashKvAnswer& earlier, const HashKvAnswer& later) {
    return earlier.applied <= later.applied && (earlier.current_revision > later.current_revision ||
                                                earlier.compact_revision > later.compact_revision);
  };
  return went_back(a, b) || went_back(b, a);
}

std::set<NodeId> CorruptMembers(const std::map<NodeId, HashKvAnswer>& answers, NodeId leader) {
  const auto own = answers.find(leader);
  if (own == answers.end()) return {};
  std::set<NodeId> outvoted;
  std::set<NodeId> against_leader;
  for (const auto& [id, answer] : answers) {
    size_t agree = 0;  // itself included
    for (const auto& [other_id, other] : answers) agree += Contradict(answer, other) ? 0 : 1;
    if (agree <= answers.size() / 2) outvoted.insert(id);
    if (Contradict(answer, own->second)) against_leader.insert(id);
  }
  return outvoted.size() < answers.size() ? outvoted : against_leader;
}

ReplicaCheck::ReplicaCheck(std::chrono::seconds every, LocalMember* member, Executor* executor)
    : self_(member->id()), every_(every), member_(member), executor_(executor) {}

void ReplicaCheck::Step(Clock::time_point now) {
  if (every_.count() == 0 || busy_.load(std::memory_order_acquire)) return;
  // The first check comes a whole interval after the start, or after this node became the leader.
  if (member_->leads_in().none() || next_check_ == Clock::time_point{}) {
    waiting_.clear();
    next_check_ = now + every_;
    return;
  }
  const bool begins = waiting_.empty();
  if (now < (begins ? next_check_ : next_ask_)) return;
  next_ask_ = now + kAskAgainEvery;
  if (begins) {
    next_check_ = now + every_;
    started_.fetch_add(1, std::memory_order_relaxed);
  }
  busy_.store(true, std::memory_order_release);
  executor_->RunInBackground([this, begins] {
    if (begins) Begin();
    if (!waiting_.empty()) Ask();
    busy_.store(false, std::memory_order_release);
  });
}

void ReplicaCheck::Begin() {
  const StatusOr<HashKvAnswer> own = member_->HashState([this] { return is_stopped_.load(); });
  if (!own.ok()) {
    LogWarning("the members were not compared: {}", own.status().message());
    if (own.status().code() == Code::kCorruption) Raise(self_, own.status().message());
    return;
  }
  revision_ = own->revision;
  answers_ = {{self_, *own}};
  waiting_ = member_->status().membership->All();
  waiting_.erase(self_);
  asks_ = 0;
}

void ReplicaCheck::Ask() {
  ++asks_;
  std::erase_if(waiting_, [this](NodeId id) {
    const auto answer = member_->AskHash(id, revision_, [this] { return is_stopped_.load(); });
    if (WasRemoved(id)) return true;
    // A member that takes no entries may hold another history, which is no damage.
    const bool is_apart =
        std::ranges::any_of(member_->status().peers, [id](const raft::PeerStatus& peer) {
          return peer.id == id && (peer.match.none() || peer.contact != raft::Contact::kHeard);
        });
    return TakeAnswer(id, answer.ok() && is_apart
                              ? Status(Code::kOutOfRange, "it does not follow this leader")
                              : answer);
  });
  if (waiting_.empty()) Conclude();
}

// False: the member is to be asked again.
bool ReplicaCheck::TakeAnswer(NodeId id, const StatusOr<HashKvAnswer>& answer) {
  std::string why;
  if (answer.ok()) {
    // Where it contradicts this node although it has no hash, it is not merely late.
    if (answer->revision != 0 || Contradict(*answer, answers_.at(self_))) {
      answers_[id] = *answer;
      return true;
    }
    const bool compacted = answer->compact_revision > revision_;
    if (!compacted && asks_ < kAsksMax) return false;
    why = compacted ? "it has compacted that revision" : "it has not got to that revision";
  } else {
    if (answer.status().code() == Code::kOutOfRange && asks_ < kAsksMax) return false;
    why = answer.status().message();
  }
  LogWarning("member={:x} was not compared revision={} asks={}: {}", id.value(), revision_, asks_,
             why);
  // It read a record of its own whose checksum is wrong.
  if (answer.status().code() == Code::kCorruption) Raise(id, why);
  return true;
}

bool ReplicaCheck::WasRemoved(NodeId id) const {
  return !member_->status().membership->Contains(id);
}

void ReplicaCheck::Conclude() {
  const std::set<NodeId> corrupt = CorruptMembers(answers_, self_);
  LogInfo("compared members={} revision={} corrupt={}", answers_.size(), revision_, corrupt.size());
  for (const NodeId id : corrupt) {
    // A member may be removed after its response. Its vote counts, but it gets no alarm.
    if (WasRemoved(id)) continue;
    const HashKvAnswer& answer = answers_.at(id);
    Raise(id, "its data differs from the others' at revision " + std::to_string(revision_) +
                  "; it is at revision " + std::to_string(answer.current_revision) +
                  ", compacted to " + std::to_string(answer.compact_revision) +
                  ", at applied index " + std::to_string(answer.applied.value()));
  }
}

// Whoever leads by now: a difference at a committed revision is one for good.
void ReplicaCheck::Raise(NodeId id, const std::string& why) {
  LogEvent(EventKind::kAlarm, LogLevel::kError, "raising the CORRUPT alarm member={:x}: {}",
           id.value(), why);
  member_->ProposeAlarm(id, etcdserverpb::CORRUPT, /*raise=*/true);
}

}  // namespace raftkv::server
