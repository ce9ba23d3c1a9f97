// Holds what a front end (gRPC, HTTP) knows about a request besides the request itself.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "common/shares/holder.h"
#include "common/status.h"
#include "server/activity/client_connection.h"
#include "server/auth/credentials.h"
#include "store/records/command.h"

namespace raftkv::server {

class CallTrace;

// Says for whom a call is made. The calls that a service makes for it inherit this.
struct Requester {
  std::shared_ptr<ClientConnection> client;  // null: the member itself
  // What the client has sent to say who it is. For calls with one request,
  // ServerCall::ReadCredentials fills it in.
  Credentials credentials;
  // The user that the gate (gate.h) has identified. Clients can't set it. Unset while
  // authentication is off.
  std::optional<store::Caller> caller;
  // Whether the client wants an error instead of waiting while this node knows no leader.
  bool requires_leader = false;

  // Returns whose share of scarce things the call uses.
  Holder holder() const {
    if (client == nullptr) return {};
    return client->HolderFor(caller ? caller->user : std::string_view());
  }
};

// Is set for a Range that reads one page of a larger range.
struct Paging {
  size_t bytes = 0;        // the response ends at this size; 0: never
  bool continues = false;  // an earlier page was accepted, so this one is never refused for load
};

// Says what a call does for a Lock or Election call.
enum class QueueStep : uint8_t {
  kNone,
  kWait,   // it watches the key ahead
  kLeave,  // it deletes the own key, even at a stuck member
};

struct RequestContext : Requester {
  bool is_grpc = false;  // not HTTP, and not a call that one service makes to another
  // Makes a retried write safe (store/tables/session_table.h). Absent: a retry is a new write.
  store::SessionRef session;
  // Whether another member has forwarded this request. If so, it is not forwarded again.
  bool forwarded = false;
  // Whether the gate has admitted a write without identifying its caller, although the client sent
  // credentials. The calls that a service makes for this write inherit the flag with the context.
  bool ignored_credentials = false;
  QueueStep queue_step = QueueStep::kNone;
  Paging paging;
  // When the client stops waiting.
  std::chrono::system_clock::time_point deadline = std::chrono::system_clock::time_point::max();
  // Is set when the client has gone, or has stopped waiting. Valid until the call is finished; null
  // if the front end can't tell.
  const std::atomic<bool>* client_left = nullptr;
  CallTrace* trace = nullptr;               // valid until the call is finished; may be null
  std::shared_ptr<WritePlace> write_place;  // null: no later write waits for this call

  // Returns an error if the call is a write that has lost its turn (WritePlace::CheckTurn).
  Status CheckTurn() const {
    return write_place != nullptr ? write_place->CheckTurn() : Status::Ok();
  }
  // Gives up the call's place among the writes of its connection.
  void EndWrite() const {
    if (write_place != nullptr) write_place->End();
  }
  // Does the same for a write that has failed, and was served from `began` on.
  void EndFailedWrite(std::chrono::steady_clock::time_point began) const;
};

// Returns the context for what a member does by itself. It may do everything.
inline RequestContext OwnContext() {
  RequestContext context;
  context.caller.emplace();
  return context;
}

// Returns the context for a call that a service makes in the name of a stream's client. It has no
// session.
inline RequestContext ContextOnBehalfOf(const Requester& stream) {
  RequestContext context;
  static_cast<Requester&>(context) = stream;
  return context;
}

// Takes the answer to a request. Called exactly once, on any thread, and must not block. The
// response means something only with an OK status.
template <typename Response>
using Done = std::function<void(Status, Response&&)>;

// Reads a session from the two fields that carry it: the client's id and its sequence number, each
// nullopt if the request has no such field. Returns kInvalidArgument if only one field is present,
// because that would not make a retry safe.
StatusOr<store::SessionRef> ReadSession(std::optional<std::string_view> client,
                                        std::optional<std::string_view> sequence);

// Reads gRPC's form of a timeout: a number, and a letter for the unit. Returns nothing for other
// texts. The result is small enough to be added to the present time.
std::optional<std::chrono::nanoseconds> ParseTimeout(std::string_view text);

}  // namespace raftkv::server
