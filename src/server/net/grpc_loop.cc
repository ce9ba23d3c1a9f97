#include "server/net/grpc_loop.h"

#include <pthread.h>

#include <chrono>

#include "common/log.h"

namespace raftkv::server {

bool OpenCalls::WaitForNone() {
  std::unique_lock lock(mutex_);
  return none_.wait_for(lock, std::chrono::minutes(1), [this] { return open_.load() == 0; });
}

GrpcLoop::~GrpcLoop() { Stop(); }

void GrpcLoop::AddTo(grpc::ServerBuilder* builder) { queue_ = builder->AddCompletionQueue(); }

void GrpcLoop::Start() {
  thread_ = std::thread([this] { Run(); });
}

void GrpcLoop::Run() {
  pthread_setname_np(pthread_self(), "grpc-loop");
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok)) {
    auto* const operation = static_cast<Tag*>(tag);
    operation->Taken();
    operation->Proceed(ok);
  }
}

void GrpcLoop::Stop() {
  if (queue_ == nullptr) return;
  if (thread_.joinable() && !open_.WaitForNone()) {
    LogError("stopping although calls are open that nobody has answered");
  }
  queue_->Shutdown();
  if (thread_.joinable()) {
    thread_.join();
  } else {
    Run();  // a queue must be empty before it goes
  }
  queue_.reset();
}

}  // namespace raftkv::server
