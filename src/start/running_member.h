// Shows a running member to the code in this folder. raftkvd and the simulator each implement it.
#pragma once

#include <map>
#include <optional>
#include "raft/hold.h"
#include "start/facts.h"

namespace raftkv::start {

// Holds the state of a running member at one moment.
struct MemberView {
  ClusterHistory history;
  Membership membership;
  NodeId leader;
  Index first;
  LogPosition last;
  Index commit;
  Index held_by_all;
  std::optional<uint64_t> cluster_ms;  // by the clock that stamps entries
  Term leads_in = {};
  raft::Lineage lineage = {};
  bool is_contradicted = false;  // these two are as in server::ReplicaStatus
  uint64_t contradictions = 0;
  // For the latest terms that the member has entered in this run: when that was, by its own clock.
  std::map<Term, int64_t> terms_entered_ms = {};
};

class RunningMember {
 public:
  virtual ~RunningMember() = default;

  // Must not block, and must be thread-safe.
  virtual MemberView View() const = 0;
  // Passes a read barrier. Returns false if that takes more than a few seconds.
  virtual bool ConfirmMajority() = 0;
  virtual void TransferLeadership(NodeId to) = 0;
  // As in server::Replica.
  virtual void SetHold(raft::Hold hold, Index needed) = 0;
  // Refuses calls about keys and leases for this reason, or serves them again. Must not block.
  virtual void Withhold(Wait reason) = 0;
  // Has this leader add `fresh` for the node at `peer_urls`, in place of `old` if that is set. Fails with
  // kUnavailable if another member has that address by now. Takes a few seconds at most.
  virtual Status Admit(const Urls& peer_urls, NodeId old, NodeId fresh) = 0;
};

}  // namespace raftkv::start
