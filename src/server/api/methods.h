// Declares the table of methods that clients can call. All front ends share it: gRPC, REST and the
// JSON gateway.
//
// A front end finds the method by its path, fills in a ServerCall, and hands it over. It knows
// nothing of the request's type, and the method knows nothing of the protocol.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include <google/protobuf/message.h>

#include "common/encoded_message.h"
#include "common/status.h"
#include "server/activity/activity_recorder.h"
#include "server/api/admission/call_memory.h"
#include "server/api/gate_notes.h"
#include "server/api/request_context.h"
#include "server/metrics/call_metrics.h"

namespace raftkv::server {

class RateLimiter;
class RecentLogins;

// Carries one call of a method. The front end creates it, and Finish ends it.
class ServerCall {
 public:
  explicit ServerCall(const Admission& admission = {}) : memory(admission) {}
  virtual ~ServerCall() = default;

  // Fills in context.credentials. Called at most once, and only if they are needed, because reading
  // them takes time. Callers within this process set context.credentials or context.caller
  // beforehand.
  virtual void ReadCredentials() {}
  // Returns whether the client has sent credentials, without reading them. Call it before
  // Method::serve returns.
  virtual bool HasCredentials() const { return !context.credentials.empty(); }
  // Lets the gate check a call without ReadCredentials. A front end that offers this must let Read
  // be called again, on any thread, until the call is finished.
  struct Shortcut {
    std::string_view token;
    RecentLogins* logins = nullptr;  // the calling thread's cache; null: there is no shortcut
  };
  // Returns the shortcut, which is valid until ReadCredentials is called or Method::serve returns.
  virtual Shortcut GetShortcut() const { return {}; }
  // Reads the request into `request`, which is of the method's request type. Returns false if the
  // bytes are no such message. Call it before Method::serve returns.
  virtual bool Read(google::protobuf::Message* request) = 0;
  // Sends one message of a stream of answers, and blocks until it has left. Returns false when the
  // client is gone. Only for methods that stream.
  virtual bool Write(const google::protobuf::Message& response) = 0;
  // Sends the answer and ends the call, which must not be used afterwards. May be called on any
  // thread. `response` may be emptied; it means something only for an OK status of a method that
  // does not stream.
  void Finish(const Status& status, google::protobuf::Message* response);

  RequestContext context;
  CallTimer timer;
  CallTrace trace;
  GateNotes gate_notes;
  // If this has refused the request, Finish sends "too many requests" in place of its status.
  CallMemory memory;

 protected:
  // Encodes the response that OnFinish has got, and not changed, without measuring it again.
  EncodedMessage EncodeAnswer(const google::protobuf::Message& response) const;

 private:
  // Does the front end's part of Finish.
  virtual void OnFinish(const Status& status, google::protobuf::Message* response) = 0;

  void RecordAndFinish(const Status& status, google::protobuf::Message* response);

  size_t response_bytes_ = 0;
};

inline ActivityRecorder::Sender SenderOf(const RequestContext& context) {
  return {context.client.get(), context.caller ? context.caller->user : std::string_view()};
}

// Encodes a message. A large one is not copied again when it is sent.
EncodedMessage Encode(const google::protobuf::Message& message);

// Carries one call of a method that streams in both directions, or that must learn when its client
// goes away. The front end creates the call, and destroys it after Handler::OnDone.
//
// At most one read and one write may be under way. They may be started on any thread, and the
// handler is never called from within the function that starts them.
class StreamCall {
 public:
  // Receives what happens to a call: one event at a time, on the front end's thread, which must not
  // block. After Finish, events other than OnDone may still come and mean nothing.
  class Handler {
   public:
    virtual ~Handler() = default;
    // Reports that a read has ended. If `ok`, StreamCall::Parse gives the message. If not, the
    // client sends no more messages, but may go on to listen.
    virtual void OnRead(bool ok) = 0;
    // Reports that a write has ended. Another write may now be started.
    virtual void OnWritten() = 0;
    // Reports that the client has gone away, or that its deadline has passed. Finish must still be
    // called.
    virtual void OnCancelled() = 0;
    // Reports that the call has ended. This is the last event; it comes once, after Finish.
    virtual void OnDone() = 0;
  };

  explicit StreamCall(const Admission& admission = {}) : memory(admission) {}
  virtual ~StreamCall() = default;

  // Sets the handler that receives the events. Call it first, unless the call is finished at once.
  virtual void Serve(Handler* handler) = 0;
  virtual void StartRead() = 0;
  // Decodes the message that was read last. Returns false if it is of another type.
  virtual bool Parse(google::protobuf::Message* request) = 0;
  virtual void StartWrite(EncodedMessage message) = 0;
  // Ends the call, after a write that is under way. Call it exactly once.
  void Finish(const Status& status);

  RequestContext context;
  CallTimer timer;
  CallMemory memory;  // as in ServerCall
  std::string user;   // who has opened it; unlike `context`, only the front end's thread uses it

 private:
  // Does the front end's part of Finish.
  virtual void OnFinish(const Status& status) = 0;
};

// The paths of a method in the JSON gateway, after /v3/: "kv/put".
using GatewayPaths = std::vector<std::string_view>;

struct Method {
  std::string_view path;  // as gRPC names it: "/etcdserverpb.KV/Put"
  // Whether the method changes something. If so, its context needs `session` and `forwarded`.
  bool changes = false;
  bool is_frequent = false;  // many clients call it at the same time
  bool streams = false;      // the method answers with any number of messages
  // Serves a call, without blocking. Thread-safe. Each method has exactly one of these two
  // functions.
  std::function<void(ServerCall*)> serve = nullptr;
  std::function<void(StreamCall*)> serve_stream = nullptr;
  Admission admission = {};
  // Health checks or `raftkvctl doctor` need the method, so it is admitted when memory is short.
  bool is_probe = false;
  bool is_relayed = false;  // other members may call it for a user, at the peer port
  // The front ends give each call a place among the writes of its connection (write_order.h).
  bool keeps_order = false;
  GatewayPaths gateway_paths = {};
  RateLimiter* limiter = nullptr;  // null: no limit on a client's rate applies to the method
};

Admission AdmissionOf(const Method& method, MemoryBudget* budget,
                      int txn_ops_max = store::kTxnOpsMax);

using Methods = std::vector<Method>;

// Returns the method with this path, or null.
const Method* FindMethod(const Methods& methods, std::string_view path);

// Calls a method within this process, with a request that is already decoded. `done` gets the
// answer, once, on one of the method's threads, and must not block. The path must be in the table.
// `Request` and `Response` must be the method's types.
//
// `done` gets the whole response, even if `context` is that of a call whose front end takes the keys
// apart from it. A caller that wants them encoded apart passes `keys`, and must read them there.
template <typename Response, typename Request>
void Call(const Methods& methods, std::string_view path, Request request, RequestContext context,
          Done<Response> done, store::EncodedKeys* keys = nullptr) {
  class LocalCall final : public ServerCall {
   public:
    LocalCall(Request request, Done<Response> done)
        : request_(std::move(request)), done_(std::move(done)) {}
    bool Read(google::protobuf::Message* request) override {
      static_cast<Request*>(request)->Swap(&request_);
      return true;
    }
    bool Write(const google::protobuf::Message&) override { return false; }
    void OnFinish(const Status& status, google::protobuf::Message* response) override {
      Response answer;
      if (status.ok()) answer.Swap(static_cast<Response*>(response));
      done_(status, std::move(answer));
      delete this;
    }

   private:
    Request request_;
    const Done<Response> done_;
  };
  auto* call = new LocalCall(std::move(request), std::move(done));  // deletes itself in Finish
  call->context = std::move(context);
  call->context.encoded_keys = keys;
  call->context.unsent_answer = nullptr;
  FindMethod(methods, path)->serve(call);
}

// Calls a method as Call does, but waits for the answer and returns it.
template <typename Response, typename Request>
std::pair<Status, Response> Ask(const Methods& methods, std::string_view path, Request request,
                                RequestContext context) {
  using Answer = std::pair<Status, Response>;
  auto promise = std::make_shared<std::promise<Answer>>();
  std::future<Answer> answer = promise->get_future();
  Call<Response>(methods, path, std::move(request), std::move(context),
                 [promise](Status status, Response&& response) {
                   promise->set_value({std::move(status), std::move(response)});
                 });
  return answer.get();
}

}  // namespace raftkv::server
