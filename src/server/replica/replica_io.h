// Lets a replica act on its surroundings. In raftkvd these are the network and other threads
// (server/loop/raft_loop.cc); in the simulator they are simulated (sim/node/node.cc).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/core.h"
#include "server/health/health_judge.h"
#include "server/replica/backlog.h"
#include "store/apply_loop.h"

namespace raftkv::server {

// Says why a leader did not propose the writes that a follower forwarded to it.
enum class ForwardRefusal : uint8_t {
  kNotLeader,   // it does not lead; the follower must find the leader again
  kOverloaded,  // it has too many requests in progress
  kInvalid,     // no member could apply them; don't send them again
};

// All methods are called by the replica, on its thread, and must not block.
class ReplicaIo {
 public:
  virtual ~ReplicaIo() = default;

  // --- The other members. Messages may be lost. ---
  virtual void Send(const std::vector<raft::Message>& messages) = 0;
  // Sends clients' writes to the leader. Returns false if nothing was sent, and nothing will be.
  // They must arrive at most once. They may be proposed only in the term `bound_to`.
  virtual bool Forward(NodeId leader, Term bound_to, std::vector<std::string> commands) = 0;
  virtual void RefuseForward(NodeId to, Term bound_to, const std::vector<uint64_t>& request_ids,
                             ForwardRefusal reason) = 0;
  // Sends a snapshot to the follower `to`, which needs everything before `first_index`.
  // Replica::OnSnapshotSent must report the result.
  virtual void SendSnapshot(NodeId to, Term term, Index first_index) = 0;

  // --- The disk and the state machine. Each carries out its tasks in order. ---
  // Writes to the log. Replica::OnAppended must report the end.
  virtual void Append(raft::AppendTask task) = 0;
  // Apply entries, or replace the state by a snapshot. Replica::OnApplied must report the end of
  // either.
  virtual void Apply(store::ApplyBatch batch) = 0;
  virtual void Install(const raft::SnapshotMeta& snapshot) = 0;
  // Returns the last log index that is applied.
  virtual Index applied() const = 0;
  // Returns store::AppliedRecord::time_ms of the state at that index, or of a later one.
  virtual uint64_t applied_time_ms() const = 0;
  // Returns the feature level that all members have (store/records/command.h).
  virtual uint32_t feature_level() const = 0;
  // Returns whether a client of this member watches any key.
  virtual bool is_watched() const = 0;

  // --- The member's health. ---
  // Returns the delays of the unfinished operations. Called once in each tick.
  virtual WorkDelays SampleWork() = 0;
  virtual void SendHealthNote(NodeId to, const HealthNote& note) = 0;
  virtual void OnHealthChange(Health) {}

  // --- Events. ---
  // Reports new commands about leases, before this member sends or acknowledges them.
  virtual void OnBacklog(BacklogUpdate update) = 0;
  // Reports that Replica::has_replayed may have changed.
  virtual void OnReplayed() {}
  // Reports that the role, the term or the known leader has changed.
  virtual void OnRoleChange(const raft::RoleChange& change) = 0;
  // Reports that the configuration in force has changed. Also called once at the start.
  virtual void OnMembershipChange(const Membership& membership) = 0;
  // Reports that the configuration in force is known to be committed, so the removals in it are
  // final.
  virtual void OnMembershipCommitted(const Membership& membership) = 0;
  // Reports that the removal of this member is committed, and that the other members had time to
  // learn of it. Called once.
  virtual void OnRemoved() = 0;
  // Shows each output of the core before it is carried out. For the simulator's checks.
  virtual void OnOutput(const raft::Output&) {}
};

}  // namespace raftkv::server
