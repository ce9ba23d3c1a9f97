// Takes writes and linearizable reads to a member's replica, each with a fair share of the requests in
// progress. RaftLoop and the simulator's node each connect it to their replica.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "common/machine/mutex.h"
#include "rpc/event_loop.h"
#include "server/admission/request_shares.h"
#include "server/replica/replica.h"
#include "store/tables/cluster_clock.h"

namespace raftkv::server {

// Returns the wall clock in milliseconds since 1970.
uint64_t WallClockMs();

// Thread-safe. No function blocks.
class RaftAccess {
 public:
  using Clock = Replica::Clock;
  using ReadCallback = std::function<void(Status)>;

  virtual ~RaftAccess() = default;

  // Replicates one encoded command. `done` is called exactly once: with the command's result when
  // it has been applied on this node, or with the reason why not. After kNotLeader, kUnavailable
  // and kDropped the command was definitely not applied. After kOutcomeUnknown it may still be
  // applied.
  //
  // `done` runs on the apply thread or the raft thread, or immediately if the command is refused.
  // The last three arguments are as in ReplicaWrite.
  void Write(std::string command, store::ApplyCallback done, const Claim& claim = {},
             Term only_in = {}, bool ends_at_commit = false,
             const std::atomic<bool>* client_left = nullptr);

  // Refuses clients' writes, with ErrTooManyRequests, while this many bytes are in progress.
  void LimitWrites(uint64_t bytes);

  // Calls `ready` on the raft thread: with OK when a read of the local state is linearizable (Raft
  // thesis, 6.4), or with the reason why it can't be. A `timeout` of 0 means the request timeout.
  void ReadBarrier(ReadCallback ready, std::chrono::milliseconds timeout = {},
                   const Claim& claim = {}, ReadNeeds needs = ReadNeeds::kEverything);

  // Does the same for a call on the thread of `loop`, and calls `ready` there. All such calls of one
  // round cost the raft thread as much as one.
  void ReadBarrierOn(rpc::EventLoop* loop, ReadCallback ready, Holder holder = {});

  // Works like Replica::AwaitStart. `ready` is called as by ReadBarrier.
  void AwaitStart(bool requires_leader, ReadCallback ready, Holder holder = {});

  // These are as in Replica and its status.
  virtual bool has_replayed() const = 0;
  virtual bool awaits_first_leader() const = 0;
  virtual bool has_leader() const = 0;
  virtual uint64_t leader_changes() const = 0;
  virtual Term term() const = 0;
  virtual store::ClusterClock cluster_clock() const = 0;
  virtual Health health() const = 0;
  virtual uint32_t feature_level() const = 0;
  // Returns whether this node is a voter or a standby. Other learners refuse most calls.
  virtual bool serves_clients() const = 0;

  RequestStats request_stats() const;

 protected:
  struct ReplayWaiter {
    ReplicaRead read;
    bool requires_leader = false;
  };

  RaftAccess(const RequestLimits& limits, std::chrono::microseconds request_timeout,
             MemoryBudget* memory)
      : request_timeout_(request_timeout),
        memory_(memory),
        shares_(limits, request_timeout, memory) {}

  // These hand a request to the replica. A write comes under a mutex, never after Close, and is followed
  // by Wake. The other two must fail with ErrStopped if the replica has stopped.
  virtual void Pass(ReplicaWrite&& write) = 0;
  virtual void Pass(ReplicaRead&& read) = 0;
  virtual void Pass(ReplayWaiter&& waiter) = 0;
  virtual void Wake() = 0;

  void SetBacklog(uint64_t unapplied_entries) {
    backlog_.store(unapplied_entries, std::memory_order_relaxed);
  }
  // Fails the writes that wait for their turn: all, or those that have expired.
  void FailWaitingWrites(bool fails_all, const Status& status);
  void Close();
  // Returns how many writes never reached the replica.
  uint64_t refused_writes() const { return refused_.load(std::memory_order_relaxed); }

 private:
  using Ticket = RequestShares::Ticket;

  std::optional<Ticket> AdmitRead(const Claim& claim);
  // Returns `ready`, which then also ends the read.
  ReadCallback EndingRead(const Ticket& ticket, ReadCallback ready);
  void EndWrite(const Ticket& ticket, bool has_failed);
  // Moves the writes whose turn has come on, and returns whether there were any.
  bool PassWrites(Clock::time_point now) RAFTKV_LOCK_RULE(requires_capability(shares_mutex_));
  void Refuse(const store::ApplyCallback& done, Status status);

  const std::chrono::microseconds request_timeout_;
  MemoryBudget* const memory_;
  std::atomic<uint64_t> backlog_{0};
  std::atomic<uint64_t> refused_{0};
  // Writes are passed on under this mutex, so those of a connection keep their order.
  mutable Mutex shares_mutex_;
  RequestShares shares_ RAFTKV_GUARDED_BY(shares_mutex_);
  bool is_closed_ RAFTKV_GUARDED_BY(shares_mutex_) = false;
};

}  // namespace raftkv::server
