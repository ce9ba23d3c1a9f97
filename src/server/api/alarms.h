// Remembers which alarms are raised, so that a request can be refused without reading the store.
#pragma once

#include <atomic>

#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe.
class Alarms {
 public:
  // Reads the alarms from `store`, which must outlive this object.
  Alarms(NodeId self, const store::KvStore* store) : self_(self), store_(store) { Refresh(); }

  // Reads the alarms from the store again. Cheap; call it often.
  void Refresh();
  // Returns whether `member` has raised an alarm of this type, as of the applied state.
  bool Has(NodeId member, etcdserverpb::AlarmType type) const;

  // Return the error for a request that the raised alarms forbid, or OK. As in etcd, one corrupt
  // member stops all writes. Unlike in etcd, that member serves no reads either.
  Status CheckPut() const;    // for what needs space on disk
  Status CheckWrite() const;  // for every change of the data
  Status CheckRead() const;

 private:
  const NodeId self_;
  const store::KvStore* const store_;
  std::atomic<bool> no_space_{false};      // raised by some member
  std::atomic<bool> corrupt_{false};       // raised for some member
  std::atomic<bool> self_corrupt_{false};  // raised for this node
};

}  // namespace raftkv::server
