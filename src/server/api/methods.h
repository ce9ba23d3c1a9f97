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
#include "common/etcd_errors.h"
#include "common/status.h"
#include "server/activity/activity_recorder.h"
#include "server/admission/call_memory.h"
#include "server/admission/call_pacer.h"
#include "server/api/calls/call_spec.h"
#include "server/api/request_context.h"
#include "server/api/response.h"
#include "server/metrics/call_metrics.h"

namespace raftkv::server {

class RecentLogins;
struct Method;

// Holds what the gate (gate.h) must remember about a call until it is answered.
struct GateNotes {
  // Says how the first check admitted the call.
  enum class FirstCheck {
    kFull,         // the gate has read the credentials, and compared the request with the rights
    kCachedLogin,  // the front end's cache had the rights of the call's token
    kAuthIsOff,    // nothing was checked, and the credentials were not read
  };

  const CallSpec* spec = nullptr;
  bool is_read = false;  // no command is proposed, so nothing checks the call when it is applied
  FirstCheck first_check = FirstCheck::kFull;
  uint64_t auth_stamp = 0;  // KvStore::auth_stamp() from before that check
  // Only a full check fills in these two.
  std::unique_ptr<google::protobuf::Message> request;  // a read's copy, for the second check
  std::string keys;                                    // for the audit log
};

// Carries one call of a method. The front end creates it, and Finish ends it.
class ServerCall {
 public:
  explicit ServerCall(const CallCost& cost = {}) : memory(cost) {}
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
  virtual bool Write(const google::protobuf::Message& /*response*/) { return false; }
  // Sends the response and ends the call, which must not be used afterwards. May be called on any
  // thread. `response` means something only for an OK status of a method that does not stream.
  void Finish(const Status& status, AnyResponse response);

  RequestContext context;
  CallTimer timer;
  CallTrace trace;
  GateNotes gate_notes;
  // If this has refused the request, Finish sends "too many requests" in place of its status.
  CallMemory memory;

  // Is set if the call has Pace::kDeletion while there are rate limits.
  Admission* charges_vain_deletion = nullptr;

 protected:
  // A front end that serves calls on a loop asks for their turn with these two.
  //
  // Arrive takes the call's place among its connection's writes, and counts it against its client's rate.
  // It returns whether the call may have to wait, or why it is refused. Only then must AwaitTurn follow,
  // which runs `serve` at once or later. Destroy such a call on the loop's thread.
  StatusOr<bool> Arrive(const Method& method, TaskLoop* loop, std::string_view request,
                        std::optional<std::chrono::nanoseconds> timeout);
  void AwaitTurn(TaskLoop* loop, std::function<void()> serve);
  // Returns whose rate limits apply.
  virtual rpc::ConnectionOwner LimitedClient(const Admission& admission) const {
    return admission.ClientOf(context.credentials);
  }
  std::unique_ptr<CallPacer> pacer_;  // null unless there are rate limits

 private:
  // Does the front end's part of Finish.
  virtual void OnFinish(const Status& status, AnyResponse* response) = 0;
  void RecordAndFinish(const Status& status, AnyResponse* response);
};

inline ActivityRecorder::Sender SenderOf(const RequestContext& context) {
  return {context.client.get(), context.caller ? context.caller->user : std::string_view()};
}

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

  explicit StreamCall(const CallCost& cost = {}) : memory(cost) {}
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
  CallMemory memory;               // as in ServerCall
  const CallSpec* spec = nullptr;  // the method sets it
  std::string user;  // who has opened it; unlike `context`, only the front end's thread uses it

 private:
  // Does the front end's part of Finish.
  virtual void OnFinish(const Status& status) = 0;
};

struct Method : CallSpec {
  bool streams = false;  // the method answers with any number of messages
  // Serves a call, without blocking. Thread-safe. Each method has exactly one of these two
  // functions.
  std::function<void(ServerCall*)> serve = nullptr;
  std::function<void(StreamCall*)> serve_stream = nullptr;
  CallCost cost = {};
  Admission* admission = nullptr;  // null: no limit on a client's rate applies to the method

  bool MayBeLimited() const { return admission != nullptr && admission->limits_rates(); }
  // Returns the pace of a request of this size, which `parse` decodes if that is needed.
  Pace PaceOf(size_t bytes, const std::function<bool(google::protobuf::Message*)>& parse) const;
};

using Methods = std::vector<Method>;

// Returns the method with this path, or null.
const Method* FindMethod(const Methods& methods, std::string_view path);

// Calls a method within this process, with a request that is already decoded. `done` gets the
// result, once, on one of the method's threads, and must not block. The path must be in the table.
// `Request` must be the method's type, and `Result` its response, or Large of that. Before `done` is
// called, `identified` gets the user whom the gate has found, unless it is null.
template <typename Result, typename Request>
void Call(const Methods& methods, std::string_view path, Request request, RequestContext context,
          Done<Result> done, std::optional<store::Caller>* identified = nullptr) {
  class LocalCall final : public ServerCall {
   public:
    LocalCall(Request request, Done<Result> done, std::optional<store::Caller>* identified)
        : request_(std::move(request)), done_(std::move(done)), identified_(identified) {}

    bool Read(google::protobuf::Message* request) override {
      static_cast<Request*>(request)->Swap(&request_);
      return true;
    }
    void OnFinish(const Status& status, AnyResponse* response) override {
      const std::unique_ptr<LocalCall> self(this);
      if (!status.ok()) return done_(status, {});
      if (identified_ != nullptr) *identified_ = context.caller;
      auto& fields = *static_cast<FieldsOf<Result>*>(response->fields());
      if constexpr (ResultTraits<Result>::kIsLarge) {
        done_(status, {std::move(fields), response->TakeBulk()});
      } else {
        Status merged = response->MergeKeys();
        // Keys that can't be read back from their file say nothing about the outcome.
        if (!merged.ok() && !gate_notes.is_read) merged = OutcomeUnknown(merged);
        done_(std::move(merged), std::move(fields));
      }
    }

   private:
    Request request_;
    const Done<Result> done_;
    std::optional<store::Caller>* const identified_;
  };
  auto* call =
      new LocalCall(std::move(request), std::move(done), identified);  // deletes itself in Finish
  call->context = std::move(context);
  FindMethod(methods, path)->serve(call);
}

// Calls a method as Call does, but waits for the answer and returns it.
template <typename Response, typename Request>
std::pair<Status, Response> Ask(const Methods& methods, std::string_view path, Request request,
                                RequestContext context,
                                std::optional<store::Caller>* identified = nullptr) {
  using Answer = std::pair<Status, Response>;
  auto promise = std::make_shared<std::promise<Answer>>();
  std::future<Answer> answer = promise->get_future();
  Call<Response>(
      methods, path, std::move(request), std::move(context),
      [promise](Status status, Response&& response) {
        promise->set_value({std::move(status), std::move(response)});
      },
      identified);
  return answer.get();
}

}  // namespace raftkv::server
