// Queues for a lock or for leadership. Each contender puts a key with its session's lease under the
// common name, and the oldest key wins. The keys are laid out as by etcd's clients and its Lock and
// Election services, so that all of them share one queue.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/locks/session.h"

namespace raftkv::tools::ctl {

// Calls block and are not thread-safe. The client and the session must outlive this object.
class Contender {
 public:
  Contender(Client* client, const Session* session, const std::string& name);

  // Joins the queue, with `value` for others to see, and waits until its key is the oldest. Returns
  // the key as it is then. Returns kCancelled once a stop is requested; the key stays until the
  // session ends.
  StatusOr<etcdserverpb::RangeResponse> Enter(const std::string& value,
                                              const std::stop_token& stop);

  const std::string& key() const { return key_; }

 private:
  // Makes the key, or finds that an earlier try made it; sets `created_`.
  Status Put(const std::string& value);
  // Waits until the youngest of the older keys is deleted. Returns false if there is none.
  StatusOr<bool> WaitForPredecessor(const std::stop_token& stop);

  Client* const client_;
  const Session* const session_;
  const std::string prefix_;
  const std::string key_;
  int64_t created_ = 0;  // the key's create revision
};

// Returns the oldest key under `name`, which is the holder's.
StatusOr<etcdserverpb::RangeResponse> FindHolder(Client* client, const std::string& name);

}  // namespace raftkv::tools::ctl
