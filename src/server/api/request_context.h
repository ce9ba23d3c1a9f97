// Holds what a front end (gRPC, HTTP) knows about a request besides the request itself.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "common/encoded_message.h"
#include "common/shares/holder.h"
#include "common/status.h"
#include "server/activity/client_connection.h"
#include "server/auth/credentials.h"
#include "store/records/command.h"

namespace raftkv::store {
class EncodedKeys;
}  // namespace raftkv::store

namespace raftkv::server {

class CallTrace;

// Counts the memory of a scan's answer until it is released, or this object is destroyed.
class UnsentAnswer {
 public:
  virtual ~UnsentAnswer() = default;
  // Says that so many more bytes have left. Thread-safe.
  virtual void Release(size_t bytes) = 0;
};

// Makes each piece of `message` release its bytes when it is dropped.
void ReleaseEachPieceWhenSent(const std::shared_ptr<UnsentAnswer>& token, EncodedMessage* message);

struct RequestContext {
  // Makes a retried write safe (store/tables/session_table.h). Absent: a retry is a new write.
  store::SessionRef session;
  // Whether another member has forwarded this request. If so, it is not forwarded again.
  bool forwarded = false;
  // Whether the client wants an error instead of waiting while this node knows no leader.
  bool requires_leader = false;
  bool is_grpc = false;  // not HTTP, and not a call that one service makes to another
  // Whether the client uses gRPC's library for C++.
  bool is_cpp_client = false;
  // Whether it uses the one for Go, as etcd's client does, which tries other members by itself.
  bool is_go_client = false;
  int client_minor = 0;         // 7 for etcd's Go client 3.7; 0 if the client does not say
  bool waits_in_queue = false;  // it is the watch of a Lock or Election call
  bool leaves_queue = false;    // it deletes the key of such a call, even at a stuck member
  // When the client stops waiting.
  std::chrono::system_clock::time_point deadline = std::chrono::system_clock::time_point::max();
  // Is set when the client has gone, or has stopped waiting. Valid until the call is finished; null
  // if the front end can't tell.
  const std::atomic<bool>* client_left = nullptr;
  // Connections take turns at reading ranges. All calls that have no number share 0.
  uint64_t connection = 0;
  std::shared_ptr<ClientConnection> client;  // null: the member itself
  CallTrace* trace = nullptr;                // valid until the call is finished; may be null
  std::shared_ptr<WritePlace> write_place;   // null: no later write waits for this call
  // A scan puts a token here that counts its answer's memory, and the front end drops it when the
  // answer has left. Valid until the call is finished; null if the front end limits that memory itself.
  std::shared_ptr<UnsentAnswer>* unsent_answer = nullptr;
  // A read may put its keys here in place of the response. Valid until the call is finished; may be
  // null.
  store::EncodedKeys* encoded_keys = nullptr;
  // Whether a read continues a scan that was accepted. If so, it is never refused for load.
  bool continues_scan = false;
  // For a range that is read in pages: a Range ends its answer at this many bytes; 0: never.
  size_t page_bytes = 0;
  // What the client has sent to say who it is. For calls with one request,
  // ServerCall::ReadCredentials fills it in.
  Credentials credentials;
  // The user that the gate (gate.h) has identified. Clients can't set it. Unset while
  // authentication is off.
  std::optional<store::Caller> caller;
  // KvStore::auth_stamp() from before the gate checked the call.
  uint64_t auth_stamp = 0;
  // Whether the gate has admitted a write without identifying its caller, although the client sent
  // credentials. The calls that a service makes for this write inherit the flag with the context.
  bool ignored_credentials = false;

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
  // Returns whose share of scarce things the call uses.
  Holder holder() const {
    if (client == nullptr) return {0, connection};
    return client->HolderFor(caller ? caller->user : std::string_view());
  }
};

// Returns the context for what a member does by itself. It may do everything.
inline RequestContext OwnContext() {
  RequestContext context;
  context.caller.emplace();
  return context;
}

// Returns the context for a call that a service makes in the name of a stream's client. It has no
// session.
RequestContext ContextOnBehalfOf(const RequestContext& stream);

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
