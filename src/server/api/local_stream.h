// Calls a streaming method (api/methods.h) from within this process: for REST, and for services
// that are built on other services.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include <google/protobuf/message.h>

#include "common/status.h"
#include "common/worker_pool.h"
#include "server/api/methods.h"

namespace raftkv::server {

// All functions are thread-safe. The object keeps itself alive until the call has ended.
class LocalStream final : public StreamCall, public std::enable_shared_from_this<LocalStream> {
 public:
  // Receives one encoded answer. The next one comes only after Next is called, which this callback
  // may do itself. Only the events of a watch can be deferred.
  using OnAnswer = std::function<void(EncodedMessage message)>;
  // Receives the final status, once.
  using OnEnd = std::function<void(const Status&)>;

  // Begins a call. Both callbacks run on the method's threads and must not block. The method gets
  // its events on a thread of `events`, which must outlive the call.
  static std::shared_ptr<LocalStream> Start(WorkerPool* events, const Method& method,
                                            RequestContext context, OnAnswer on_answer,
                                            OnEnd on_end);

  void Send(const google::protobuf::Message& request);
  // Returns the memory of the requests that the method has not read yet.
  size_t unread_bytes();
  // Says that no more requests follow.
  void EndRequests();
  // Lets the next answer come.
  void Next();
  // Ends the call as if the client had gone away. `OnEnd` follows.
  void Cancel();

  // Implement StreamCall. Only the method calls these.
  void Serve(Handler* handler) override { handler_ = handler; }
  void StartRead() override;
  bool Parse(google::protobuf::Message* request) override;
  void StartWrite(EncodedMessage message) override;
  void OnFinish(const Status& status) override;

 private:
  enum class Event { kRead, kReadAll, kWritten, kCancelled, kDone };

  LocalStream(WorkerPool* events, OnAnswer on_answer, OnEnd on_end)
      : pool_(events), on_answer_(std::move(on_answer)), on_end_(std::move(on_end)) {}

  // Queues an event for the method's handler, which gets them one at a time on the pool's thread.
  void Post(Event event);
  // Ends the method's read, if there is one, with the oldest request or because none will come.
  void EndReadIfPossible(std::unique_lock<std::mutex> lock);
  void TellAll();
  void Tell(Event event);

  WorkerPool* const pool_;
  const OnAnswer on_answer_;
  const OnEnd on_end_;
  Handler* handler_ = nullptr;

  std::mutex mutex_;
  std::deque<Event> events_;
  bool telling_ = false;
  std::deque<std::string> requests_;  // requests that the method has not read
  size_t unread_bytes_ = 0;
  bool reading_ = false;   // the method waits for a request
  bool sent_all_ = false;  // no more requests will come
  bool writing_ = false;   // the method waits until its answer is taken
  bool cancelled_ = false;
  std::string request_;                // the request that the method reads now
  std::shared_ptr<LocalStream> self_;  // until the call has ended
};

}  // namespace raftkv::server
