#include "server/replica/pending_reads.h"

#include "common/etcd_errors.h"

namespace raftkv::server {

void ExpireReads(std::vector<ReplicaRead>* reads, std::chrono::steady_clock::time_point now,
                 const Status& status) {
  std::erase_if(*reads, [&](const ReplicaRead& read) {
    if (read.deadline > now) return false;
    read.ready(status);
    return true;
  });
}

void PendingReads::Dispatch(bool may_ask) {
  if (waiting_.empty()) return;
  if (may_ask) {
    const StatusOr<raft::ReadToken> token = core_->ReadIndex();
    if (token.ok()) asked_[*token] = std::exchange(waiting_, {});
  }
  MoveAll(&waiting_, &parked_);
}

void PendingReads::OnOutput(const raft::Output& output) {
  for (const raft::ReadReady& ready : output.reads) {
    auto node = asked_.extract(ready.token);
    if (node.empty()) continue;
    for (const ReplicaRead& read : node.mapped()) confirmed_count_ += read.count;
    std::erase_if(node.mapped(), [&](const ReplicaRead& read) {
      if (read.needs == ReadNeeds::kEverything) return false;
      partial_.emplace_back(read.needs == ReadNeeds::kNothing ? Index() : ready.index, read);
      return true;
    });
    if (!node.mapped().empty()) confirmed_.emplace(ready.index, std::move(node.mapped()));
  }
  for (const raft::ReadToken token : output.failed_reads) {
    auto node = asked_.extract(token);
    if (!node.empty()) MoveAll(&node.mapped(), &parked_);
  }
}

void PendingReads::Answer(Index applied, const std::function<bool(ReadNeeds)>& is_enough) {
  while (!confirmed_.empty() && confirmed_.begin()->first <= applied) {
    const auto node = confirmed_.extract(confirmed_.begin());
    for (const ReplicaRead& read : node.mapped()) read.ready(Status::Ok());
  }
  std::erase_if(partial_, [&](const std::pair<Index, ReplicaRead>& each) {
    const auto& [index, read] = each;
    // Only a log that has the committed entries can tell which of them the read needs.
    const bool is_ready = applied >= index || (core_->commit() >= index && is_enough(read.needs));
    if (is_ready) read.ready(Status::Ok());
    return is_ready;
  });
}

void PendingReads::Expire(std::chrono::steady_clock::time_point now) {
  std::erase_if(partial_, [now](const std::pair<Index, ReplicaRead>& each) {
    if (each.second.deadline > now) return false;
    each.second.ready(ErrTimeout());
    return true;
  });
  ExpireReads(&waiting_, now, core_->leader().none() ? ErrNoLeader() : ErrTimeout());
  // Kept even when nobody waits any more: the core still has the token.
  for (auto& [token, reads] : asked_) ExpireReads(&reads, now, ErrTimeout());
  // What a quorum has may be long in coming here: in a snapshot, or behind a partition.
  for (auto& [index, reads] : confirmed_) ExpireReads(&reads, now, ErrTimeout());
  std::erase_if(confirmed_, [](const auto& each) { return each.second.empty(); });
}

void PendingReads::FailAll(const Status& status) {
  Unpark();
  for (auto& [index, read] : std::exchange(partial_, {})) waiting_.push_back(std::move(read));
  for (auto& [token, reads] : asked_) MoveAll(&reads, &waiting_);
  for (auto& [index, reads] : confirmed_) MoveAll(&reads, &waiting_);
  for (const ReplicaRead& read : std::exchange(waiting_, {})) read.ready(status);
}

}  // namespace raftkv::server
