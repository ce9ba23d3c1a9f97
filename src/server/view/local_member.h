// Shows a running member to its jobs (server/jobs/member_jobs.h). raftkvd and the simulator each
// implement it, so both run the same jobs.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "datadir/open.h"
#include "raft.pb.h"
#include "server/config/member_identity.h"
#include "server/replica/replica.h"
#include "server/view/hash_answer.h"
#include "store/engine/state_size.h"
#include "store/records/command.h"

namespace raftkv::server {

// Says how far the member's other threads have come since its start.
struct MemberProgress {
  uint64_t apply_us = 0;  // processor time spent on applying
  Index log_deleted_to;   // entries below it are deleted
  bool is_sending_snapshot = false;
  uint64_t snapshots_delivered = 0;
};

// Thread-safe. No function blocks unless its comment says so.
class LocalMember {
 public:
  // Called once, on any thread. Must not block.
  using Done = std::function<void(Status)>;
  using ShouldStop = std::function<bool()>;

  virtual ~LocalMember() = default;

  virtual const MemberIdentity& identity() const = 0;
  NodeId id() const { return identity().id; }
  ClusterHistory history() const { return identity().history->Get(); }

  // --- Raft. These are as in RaftLoop, but no limit on clients' requests applies. ---
  virtual ReplicaStatus status() const = 0;
  // Returns the term in which this member leads, or none. Cheaper than status().
  virtual Term leads_in() const = 0;
  virtual uint64_t bytes_applied() const = 0;
  virtual uint32_t feature_level() const = 0;
  virtual void SetFeatureLevel(uint32_t level) = 0;
  virtual void LimitWrites(uint64_t bytes) = 0;
  virtual void CutLog(Index index) = 0;
  virtual void ReadBarrier(Done done) = 0;
  virtual void TransferLeadership(NodeId to) = 0;
  // Replicates a command on the member's own behalf. `only_in` is as in ReplicaWrite.
  virtual void Propose(store::CommandType type, const std::string& body, Term only_in,
                       Done done) = 0;
  void ProposeAlarm(NodeId member, etcdserverpb::AlarmType type, bool raise);

  // --- The other threads. The last one is as in store::ApplyLoop. ---
  virtual MemberProgress progress() const = 0;
  virtual void LimitCompaction(std::function<bool()> has_room) = 0;

  // --- The other members. ---
  virtual void SendNotes(NodeId to, const peer::v1::Notes& notes) = 0;
  // Blocks, and fails as AskHashKv does.
  virtual StatusOr<HashKvAnswer> AskHash(NodeId member, uint64_t revision,
                                         const ShouldStop& should_stop) = 0;

  // --- The data. Unit tests override what follows state(), so that they need no database. ---
  virtual const datadir::Directory& data() const = 0;
  store::Engine* engine() const { return data().engine.get(); }
  store::KvStore* state() const { return data().recovered.kv_store.get(); }

  virtual store::AppliedRecord applied() const { return state()->applied(); }
  virtual bool has_space_alarm() const;  // its own
  virtual bool is_read_only() const { return state()->raised_alarms().corrupt; }
  virtual StatusOr<uint64_t> FreeBytes() const { return engine()->FreeBytes(); }
  virtual uint64_t UnflushedBytes() const { return engine()->MemtableBytes(); }
  virtual uint64_t StateBytes() const { return store::EstimateState(engine()).Bytes(); }
  // These five wait for the disk. The first is as store::RevisionTimes::MadeBy.
  virtual StatusOr<int64_t> RevisionMadeBy(uint64_t clock_ms) const;
  virtual StatusOr<Index> DurableApplied() const;
  virtual Status FlushState() { return engine()->FlushKv(); }
  virtual Status FlushLog() { return engine()->FlushLog(); }
  virtual StatusOr<HashKvAnswer> HashState(const ShouldStop& should_stop) const;

 protected:
  // Returns the command for Propose.
  std::string EncodeOwn(store::CommandType type, const std::string& body) const;
};

}  // namespace raftkv::server
