// Sends a gRPC message that is not all in memory. It reads the next chunk on another thread once
// the last has left, so the event loop never waits for the disk, and a slow client holds one chunk.
#pragma once

#include <memory>
#include <utility>

#include "common/message_reader.h"
#include "common/worker_pool.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"

namespace raftkv::server {

// Use it on the loop's thread only, and drop it when the stream closes. If a chunk can't be read,
// the call ends with that error within the message.
class DeferredSender : public std::enable_shared_from_this<DeferredSender> {
 public:
  // Begins to send. Send nothing else on the stream until OnSent has returned true.
  DeferredSender(rpc::EventLoop* loop, WorkerPool* readers, rpc::Stream* stream,
                 EncodedMessage message, bool answers_write);

  // Call it for each Stream::OnSent. Returns whether the whole message has left.
  bool OnSent();
  // Frees the rest of the message. The caller must end the stream.
  void Abandon() { reader_ = nullptr; }

 private:
  void SendWhatIsInMemory();
  void OnRead(const StatusOr<SharedBytes>& chunk);

  rpc::EventLoop* const loop_;
  WorkerPool* const readers_;
  rpc::Stream* const stream_;
  const bool answers_write_;
  std::shared_ptr<MessageReader> reader_;  // a running read shares it
};

}  // namespace raftkv::server
