// Serves KV.RangeStream, which sends a range in pages of one revision, as fast as its client reads.
#pragma once

#include "server/api/gate.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Each page is a call of KV.Range in the client's name. So its rights are checked for each page,
// and between two pages the stream holds no thread and no view of the store.
class RangeStreamApi {
 public:
  // Both must outlive all calls.
  RangeStreamApi(const Gate* gate, const Methods* methods) : gate_(gate), methods_(methods) {}

  // Thread-safe; does not block.
  void RangeStream(StreamCall* call);

 private:
  const Gate* const gate_;
  const Methods* const methods_;
};

}  // namespace raftkv::server
