#include "server/grpc/deferred_sender.h"

#include "server/net/rpc_status.h"

namespace raftkv::server {

DeferredSender::DeferredSender(rpc::EventLoop* loop, WorkerPool* readers, rpc::Stream* stream,
                               EncodedMessage message, bool answers_write)
    : loop_(loop), readers_(readers), stream_(stream), answers_write_(answers_write) {
  stream_->BeginMessage(message.size());
  reader_ = std::make_shared<MessageReader>(std::move(message));
  SendWhatIsInMemory();
}

void DeferredSender::SendWhatIsInMemory() {
  while (!reader_->is_done() && !reader_->needs_disk()) stream_->ContinueMessage(*reader_->Next());
}

bool DeferredSender::OnSent() {
  if (reader_ == nullptr) return false;
  if (reader_->is_done()) return true;
  readers_->Post([loop = loop_, reader = reader_, weak = weak_from_this()] {
    if (weak.expired()) return;
    loop->Post([weak, chunk = reader->Next()] {
      if (const auto self = weak.lock()) self->OnRead(chunk);
    });
  });
  return false;
}

void DeferredSender::OnRead(const StatusOr<SharedBytes>& chunk) {
  if (reader_ == nullptr) return;
  if (!chunk.ok()) {
    Abandon();
    if (answers_write_) {
      return stream_->Finish(rpc::kInternalCode,
                             "raftkv: the write was applied once, but its large response could "
                             "not be read back from this member's disk; don't send it again",
                             {{kOutcomeMeta, "applied"}});
    }
    return stream_->Finish(ToGrpcCode(chunk.status()), chunk.status().message());
  }
  stream_->ContinueMessage(*chunk);
  SendWhatIsInMemory();
}

}  // namespace raftkv::server
