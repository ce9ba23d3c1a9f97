#include "server/grpc/stall_timer.h"

#include <utility>

namespace raftkv::server {
namespace {

// Counting looks instead of time keeps a pause of this process from being blamed on the client.
constexpr int kLooksPerStall = 30;

}  // namespace

StallTimer::StallTimer(rpc::EventLoop* loop, const rpc::Stream* stream,
                       std::chrono::milliseconds stall_max, std::function<void()> on_stalled)
    : loop_(loop), stream_(stream), stall_max_(stall_max), on_stalled_(std::move(on_stalled)) {
  LookLater();
}

void StallTimer::LookLater() {
  timer_ = loop_->SetTimer(rpc::EventLoop::Clock::now() + stall_max_ / kLooksPerStall,
                           [this] { Look(); });
}

void StallTimer::Look() {
  const size_t before = std::exchange(unsent_bytes_, stream_->unsent_bytes());
  if (unsent_bytes_ == 0) return;
  idle_looks_ = unsent_bytes_ == before ? idle_looks_ + 1 : 0;
  if (idle_looks_ < kLooksPerStall) {
    LookLater();
  } else {
    on_stalled_();
  }
}

}  // namespace raftkv::server
