// A replica's linearizable reads: each gets a read index from a quorum, and waits until that index
// is applied here.
#include <utility>

#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "server/replica/replica.h"

namespace raftkv::server {

void Replica::DispatchReads() {
  if (waiting_reads_.empty()) return;
  const StatusOr<raft::ReadToken> token = core_->ReadIndex();
  if (token.ok()) {
    reads_[*token] = std::exchange(waiting_reads_, {});
  } else {
    MoveAll(&waiting_reads_, &parked_reads_);
  }
}

// Here and not by the state machine, which would be held up. While a read waits, each batch
// that was applied is followed by a call of Work.
void Replica::AnswerReads() {
  const Index applied = Mutated(Mutation::kReadBeforeApply) ? Index(UINT64_MAX) : io_->applied();
  while (!confirmed_reads_.empty() && confirmed_reads_.begin()->first <= applied) {
    const auto node = confirmed_reads_.extract(confirmed_reads_.begin());
    for (const ReplicaRead& read : node.mapped()) read.ready(Status::Ok());
  }
}

void Replica::CarryOutReads(const raft::Output& output) {
  for (const raft::ReadReady& ready : output.reads) {
    auto node = reads_.extract(ready.token);
    if (node.empty()) continue;
    reads_confirmed_ += node.mapped().size();
    confirmed_reads_.emplace(ready.index, std::move(node.mapped()));
  }
  for (const raft::ReadToken token : output.failed_reads) {
    auto node = reads_.extract(token);
    if (!node.empty()) MoveAll(&node.mapped(), &parked_reads_);
  }
}

void Replica::ExpireReads(Time now) {
  const auto expire = [now](std::vector<ReplicaRead>* reads, const Status& status) {
    std::erase_if(*reads, [&](const ReplicaRead& read) {
      if (read.deadline > now) return false;
      read.ready(status);
      return true;
    });
    return reads->empty();
  };
  expire(&waiting_reads_, core_->leader().none() ? ErrNoLeader() : ErrTimeout());
  // Kept even when nobody waits any more: the core still has the token.
  for (auto& [token, reads] : reads_) expire(&reads, ErrTimeout());
  // What a quorum has may be long in coming here: in a snapshot, or behind a partition.
  for (auto it = confirmed_reads_.begin(); it != confirmed_reads_.end();) {
    it = expire(&it->second, ErrTimeout()) ? confirmed_reads_.erase(it) : std::next(it);
  }
}

}  // namespace raftkv::server
