// Says which requests the raised alarms forbid.
#pragma once

#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe.
class Alarms {
 public:
  // Reads the alarms from `store`, which must outlive this object.
  explicit Alarms(const store::KvStore* store) : store_(store) {}

  bool lacks_space() const { return store_->raised_alarms().no_space; }
  // Return the error for a request that the raised alarms forbid, or OK. As in etcd, one corrupt
  // member stops all writes. Unlike in etcd, that member serves no reads either.
  Status CheckWrite() const;  // for every change of the data
  Status CheckRead() const;

 private:
  const store::KvStore* const store_;
};

}  // namespace raftkv::server
