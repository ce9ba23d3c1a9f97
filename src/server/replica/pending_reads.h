// Keeps a member's linearizable reads: each gets a read index from a quorum, and waits until that
// index is applied here.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "raft/core.h"
#include "server/replica/requests.h"

namespace raftkv::server {

// Ends those of `reads` whose deadline has come, with `status`.
void ExpireReads(std::vector<ReplicaRead>* reads, std::chrono::steady_clock::time_point now,
                 const Status& status);

class PendingReads {
 public:
  explicit PendingReads(raft::Core* core) : core_(core) {}

  void Add(ReplicaRead read) { waiting_.push_back(std::move(read)); }
  // Asks a quorum about the reads that wait. Parks them if that is not possible, or not allowed.
  void Dispatch(bool may_ask);
  void Unpark() { MoveAll(&parked_, &waiting_); }
  void OnOutput(const raft::Output& output);
  // Ends the confirmed reads that are ready. `is_enough` decides for those that need only some of
  // the committed entries.
  void Answer(Index applied, const std::function<bool(ReadNeeds)>& is_enough);

  void Expire(std::chrono::steady_clock::time_point now);
  void FailAll(const Status& status);

  bool await_everything() const { return !confirmed_.empty(); }
  bool await_anything() const { return !confirmed_.empty() || !partial_.empty(); }
  uint64_t confirmed_count() const { return confirmed_count_; }

 private:
  raft::Core* const core_;
  std::vector<ReplicaRead> waiting_;
  std::vector<ReplicaRead> parked_;  // until the next tick, or a new leader
  std::map<raft::ReadToken, std::vector<ReplicaRead>> asked_;
  std::multimap<Index, std::vector<ReplicaRead>> confirmed_;  // until that index is applied
  // Confirmed reads that may be ready before their read index is applied.
  std::vector<std::pair<Index, ReplicaRead>> partial_;
  uint64_t confirmed_count_ = 0;
};

}  // namespace raftkv::server
