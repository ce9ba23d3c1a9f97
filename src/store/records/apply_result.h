// Holds the result of applying one entry.
#pragma once

#include <chrono>
#include <cstdint>
#include <variant>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::store {

// Holds the answer to one command. In `response`, only the revision of the header is set, because
// the node that answers the client fills in ids and term.
struct ApplyResult {
  Status status;
  std::variant<std::monostate, etcdserverpb::PutResponse, etcdserverpb::DeleteRangeResponse,
               etcdserverpb::TxnResponse, etcdserverpb::CompactionResponse,
               etcdserverpb::AlarmResponse, etcdserverpb::LeaseGrantResponse,
               etcdserverpb::LeaseRevokeResponse, etcdserverpb::AuthStatusResponse>
      response;
  bool from_session = false;  // the write had been applied before; this is its first answer
  // If not 0, the write was applied, but its answer was given up as too large (answer_room.h). The
  // answer would have reported this revision. `status` also says that the answer was given up.
  int64_t given_up_at = 0;
  // When the ApplyLoop got the committed entry; zero if the result does not come from there.
  std::chrono::steady_clock::time_point committed_at;
};

}  // namespace raftkv::store
