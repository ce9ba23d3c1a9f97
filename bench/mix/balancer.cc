#include "bench/mix/balancer.h"

#include <cstdio>
#include <cstdlib>
#include <future>
#include <thread>
#include <utility>

#include "bench/schedule.h"

namespace raftkv::bench::mix {
namespace {

constexpr int kOutOfRangeCode = 11;  // the revision was compacted

struct Waiter final : UnaryCall::Caller {
  // Moves the promise first, because the woken thread destroys this object.
  void OnCallEnd() override { std::promise<void>(std::move(ended)).set_value(); }
  std::promise<void> ended;
};

}  // namespace

Balancer::Balancer(const char* thread_name, const tls::CertificateFiles* certificates,
                   rpc::Fields metadata)
    : streams_(certificates, {"h2"}), metadata_(std::move(metadata)) {
  loop_.Start(thread_name);
}

Channel* Balancer::Pick(std::optional<size_t> member) {
  for (size_t i = 0; i < members_.size(); ++i) {
    Channel* const channel = members_[(member ? *member : turn_++) % members_.size()];
    if (channel->is_connected()) return channel;
  }
  return nullptr;
}

void Balancer::RunOnLoop(const std::function<void()>& task) {
  const auto shared = std::make_shared<std::packaged_task<void()>>(task);
  const std::future<void> done = shared->get_future();
  loop_.Post([shared] { (*shared)(); });
  done.wait();
}

void Balancer::SetMembers(const std::vector<Url>& urls) {
  RunOnLoop([&] {
    members_.clear();
    for (const Url& url : urls) {
      std::unique_ptr<Channel>& channel = channels_[url.ToString()];
      if (channel == nullptr) {
        channel = std::make_unique<Channel>(&loop_, &streams_, Channel::Options{url, metadata_});
        channel->Connect();
      }
      members_.push_back(channel.get());
    }
  });
}

std::unique_ptr<UnaryCall> Balancer::Call(std::string_view path,
                                          const google::protobuf::Message& request,
                                          std::optional<size_t> member) {
  const auto deadline = Clock::now() + std::chrono::minutes(1);
  while (true) {
    Waiter waiter;
    const std::future<void> ended = waiter.ended.get_future();
    auto call = std::make_unique<UnaryCall>(path, request, &waiter);
    loop_.Post([&] {
      if (Channel* const channel = Pick(member)) return channel->Begin(call.get());
      call->Fail(rpc::kUnavailableCode, "no connection");
    });
    ended.wait();
    if (call->code() == rpc::kOkCode || call->code() == kOutOfRangeCode ||
        Clock::now() > deadline) {
      return call;
    }
    std::this_thread::sleep_for(kRetryAfter);
  }
}

const std::string& ResponseOrExit(const UnaryCall& call) {
  if (call.code() != rpc::kOkCode) Exit(std::string(call.path()) + " has failed: " + call.error());
  return call.answer();
}

void Exit(const std::string& why) {
  std::fprintf(stderr, "raftkv-mix: %s\n", why.c_str());
  std::_Exit(1);
}

}  // namespace raftkv::bench::mix
