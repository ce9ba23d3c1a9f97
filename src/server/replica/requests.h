// The writes and reads that a replica takes from its clients.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <iterator>
#include <string>
#include <utility>

#include "common/status.h"
#include "common/types.h"
#include "store/apply_loop.h"

namespace raftkv::server {

// Holds a client's write: an encoded command, and the function that receives its result. `done` is
// called exactly once.
struct ReplicaWrite {
  uint64_t id = 0;  // store::CommandRequestId
  std::string command;
  store::ApplyCallback done;
  std::chrono::steady_clock::time_point deadline;
  // The term in which this node must lead to propose the write. If it is set, the write is never
  // forwarded, and `done` gets ErrNotLeader unless this node leads in that term. If it is none, any
  // leader may propose the write.
  Term only_in = {};
  // If set, `done` gets OK and no response as soon as the write is committed. Needs `only_in`.
  bool ends_at_commit = false;
  // Is set when nobody waits for the result any more. It is valid until `done` is called, or null.
  const std::atomic<bool>* client_left = nullptr;
  // The writes of one connection enter the log in the order in which they came, or not at all.
  // 0: its order does not matter.
  uint64_t connection = 0;
};

// Says which of the committed entries must be applied here before a read is ready.
enum class ReadNeeds : uint8_t {
  kEverything,
  // This is for probes. A member that has replayed its log, is healthy, and is only busy for a
  // while needs none of them. Any other member needs all.
  kReadiness,
  kSettings,  // all but changes of keys and leases
  kRights,    // changes of users, roles and authentication
  kNothing,   // the read only proves that the leader has a quorum
};

// Holds a client's linearizable read. `ready` is called exactly once, with OK when the applied
// state may be read.
struct ReplicaRead {
  std::function<void(Status)> ready;
  std::chrono::steady_clock::time_point deadline;
  size_t count = 1;  // of the clients' reads that wait for it
  ReadNeeds needs = ReadNeeds::kEverything;
};

// Ends writes that have no applied entry, and counts them.
class WriteFailures {
 public:
  // Does nothing if the write has its response already. Leaves `done` null.
  void Fail(store::ApplyCallback& done, Status status) {
    if (!done) return;
    ++count_;
    std::exchange(done, nullptr)({.status = std::move(status)});
  }
  uint64_t count() const { return count_; }

 private:
  uint64_t count_ = 0;
};

inline Status ErrDropped() { return {Code::kDropped, "etcdserver: leader changed"}; }

template <typename Queue>
void MoveAll(Queue* from, Queue* to) {
  to->insert(to->end(), std::make_move_iterator(from->begin()),
             std::make_move_iterator(from->end()));
  from->clear();
}

}  // namespace raftkv::server
