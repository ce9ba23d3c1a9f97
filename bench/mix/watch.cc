#include "bench/mix/watch.h"

#include <fmt/core.h>

#include <utility>

#include "bench/mix/responses.h"
#include "rpc.pb.h"

namespace raftkv::bench::mix {

class Watch::Call final : public rpc::Stream {
 public:
  explicit Call(Watch* watch) : watch_(watch) {}

 private:
  void OnField(std::string_view, std::string_view) override {}
  void OnMessage(std::string message) override { watch_->OnResponse(message); }
  void OnMessagesEnd() override { Cancel(); }
  void OnClosed() override {
    if (!watch_->is_closed_) watch_->records_->meter->AttemptFailed("a watch's stream has ended");
    watch_->OpenLater();
    delete this;
  }

  Watch* const watch_;
};

Watch::Watch(const Objects* objects, Balancer* balancer, Records* records, Resource resource,
             int64_t revision, Handler handler)
    : objects_(objects),
      balancer_(balancer),
      records_(records),
      resource_(resource),
      revision_(revision),
      handler_(std::move(handler)) {}

void Watch::Open(std::optional<size_t> member) {
  if (is_closed_) return;
  auto call = std::make_unique<Call>(this);
  Channel* const channel = balancer_->Pick(member);
  if (channel == nullptr || !channel->BeginStream(call.get(), "/etcdserverpb.Watch/Watch")) {
    return OpenLater();
  }
  etcdserverpb::WatchRequest request;
  auto* const create = request.mutable_create_request();
  create->set_key(Objects::Begin(resource_));
  create->set_range_end(Objects::End(resource_));
  create->set_start_revision(revision_ + 1);
  create->set_prev_kv(true);
  call_ = call.release();
  call_->Send({request.SerializeAsString(), {}});
}

void Watch::OpenLater() {
  call_ = nullptr;
  balancer_->loop().SetTimer(Clock::now() + kRetryAfter, [this] { Open(); });
}

void Watch::Close() {
  is_closed_ = true;
  if (call_ != nullptr) call_->Cancel();
}

void Watch::OnResponse(std::string_view response) {
  const WatchBatch batch = ScanWatch(*objects_, resource_, response);
  for (const Event& event : batch.events) {
    revision_ = event.current.revision;
    handler_(event);
  }
  if (batch.compact_revision != 0 && !is_closed_) {
    records_->ledger->Report(fmt::format("{}: the watch at revision {} was compacted at {}",
                                         kResourceNames[resource_], revision_,
                                         batch.compact_revision));
    Close();
  } else if (batch.is_canceled) {
    call_->Cancel();
  }
}

}  // namespace raftkv::bench::mix
