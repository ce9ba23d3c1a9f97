// Serves etcd's Lock service.
#pragma once

#include "lock.pb.h"
#include "server/api/locks/waiting_call.h"
#include "server/api/request_context.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class LockApi {
 public:
  // Keeps `parts`, which must outlive this object and its calls.
  explicit LockApi(const QueueParts* parts) : parts_(parts) {}

  void Lock(StreamCall* call);
  void Unlock(v3lockpb::UnlockRequest request, const RequestContext& context,
              Done<v3lockpb::UnlockResponse> done);

 private:
  const QueueParts* const parts_;
};

}  // namespace raftkv::server
