// ceiling: what a durable KV.Put costs at least on one node with gRPC's own library. A bare server
// gathers the requests that wait, appends them to a file, syncs it once and answers them all: no Raft,
// no RocksDB, nothing that could be read again. One thread waits for gRPC and does all of it but the
// sync, since a second one that waits would double the context switches.
//
//   ceiling --listen 127.0.0.1:2379 --file FILE

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <absl/synchronization/mutex.h>
#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/cli/parse.h"
#include "rpc.grpc.pb.h"
#include "server/net/unary_call.h"

namespace {

namespace pb = etcdserverpb;
using PutCall = raftkv::server::UnaryCall<pb::PutRequest, pb::PutResponse>;

[[noreturn]] void Die(const char* what) {
  std::fprintf(stderr, "ceiling: %s: %s\n", what, std::strerror(errno));
  std::exit(1);
}

// Handles the events of one gRPC server in batches, on a thread of its own.
class BatchLoop {
 public:
  // `after_batch` runs on the loop's thread after each batch of events, and after Wake.
  BatchLoop(grpc::ServerBuilder* builder, std::function<void()> after_batch)
      : queue_(builder->AddCompletionQueue()), after_batch_(std::move(after_batch)) {}

  grpc::ServerCompletionQueue* queue() { return queue_.get(); }
  // Runs until the process ends.
  void Start() {
    std::thread([this] { Run(); }).detach();
  }
  // Thread-safe.
  void Wake() {
    // The alarm is free again once its event was handled.
    if (!woken_.exchange(true)) alarm_.Set(queue_.get(), gpr_time_0(GPR_CLOCK_MONOTONIC), &woken_);
  }

 private:
  static constexpr int kEventsPerBatch = 256;

  void Run() {
    void* tag = nullptr;
    bool ok = false;
    while (queue_->Next(&tag, &ok)) {
      int handled = 0;
      do {
        if (tag == &woken_) {
          woken_ = false;
        } else {
          static_cast<raftkv::server::Tag*>(tag)->Proceed(ok);
        }
      } while (++handled < kEventsPerBatch &&
               queue_->AsyncNext(&tag, &ok, gpr_time_0(GPR_CLOCK_MONOTONIC)) ==
                   grpc::CompletionQueue::GOT_EVENT);
      after_batch_();
    }
  }

  const std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  const std::function<void()> after_batch_;
  std::atomic<bool> woken_{false};  // its address is the alarm's tag
  grpc::Alarm alarm_;
};

// Appends and syncs on a thread of its own, a batch at a time.
class Disk {
 public:
  // `on_synced` runs on the disk's thread after each batch.
  Disk(const std::string& path, std::function<void()> on_synced)
      : on_synced_(std::move(on_synced)) {
    fd_ = open(path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_APPEND | O_CLOEXEC, 0644);
    if (fd_ < 0) Die("open");
    std::thread([this] { Run(); }).detach();
  }

  // On the loop's thread. False: it is at work, or has answers to be taken.
  bool TryGive(std::vector<PutCall*>* calls, std::string* bytes) {
    {
      std::lock_guard lock(mutex_);
      if (!calls_.empty()) return false;
      calls_.swap(*calls);
      bytes_.swap(*bytes);
    }
    changed_.notify_one();
    return true;
  }
  // On the loop's thread: the calls that are on disk now.
  void TakeSynced(std::vector<PutCall*>* calls) {
    std::lock_guard lock(mutex_);
    if (!synced_) return;
    synced_ = false;
    calls->swap(calls_);
  }

 private:
  [[noreturn]] void Run() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return !calls_.empty() && !synced_; });
      lock.unlock();
      Write();
      lock.lock();
      synced_ = true;
      on_synced_();
    }
  }
  void Write() {
    for (size_t at = 0; at < bytes_.size();) {
      const ssize_t written = write(fd_, bytes_.data() + at, bytes_.size() - at);
      if (written < 0) Die("write");
      at += static_cast<size_t>(written);
    }
    if (fdatasync(fd_) != 0) Die("fdatasync");
    bytes_.clear();
  }

  const std::function<void()> on_synced_;
  int fd_ = -1;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<PutCall*> calls_;
  std::string bytes_;  // the thread's own while there are calls that are not synced
  bool synced_ = false;
};

class Server {
 public:
  Server(const std::string& address, const std::string& path)
      : loop_(&builder_, [this] { AnswerAndSync(); }), disk_(path, [this] { loop_.Wake(); }) {
    builder_.AddListeningPort(address, grpc::InsecureServerCredentials());
    builder_.RegisterService(&service_);
    server_ = builder_.BuildAndStart();
    if (server_ == nullptr) {
      std::fprintf(stderr, "ceiling: can't listen on %s\n", address.c_str());
      std::exit(1);
    }
    PutCall::Start(
        &open_,
        [this](grpc::ServerContext* context, pb::PutRequest* request,
               grpc::ServerAsyncResponseWriter<pb::PutResponse>* writer, void* tag) {
          service_.RequestPut(context, request, writer, loop_.queue(), loop_.queue(), tag);
        },
        [this](PutCall* call) {
          waiting_.push_back(call);
          (void)call->request().AppendToString(&bytes_);
        });
    loop_.Start();
  }

 private:
  void AnswerAndSync() {
    std::vector<PutCall*> synced;
    disk_.TakeSynced(&synced);
    // The next batch first: it is on its way to the disk while these are answered.
    if (!waiting_.empty()) disk_.TryGive(&waiting_, &bytes_);
    for (PutCall* call : synced) {
      response_.mutable_header()->set_revision(++revision_);
      call->FinishAs(grpc::Status::OK, response_);
    }
  }

  pb::KV::AsyncService service_;
  grpc::ServerBuilder builder_;
  raftkv::server::OpenCalls open_;
  BatchLoop loop_;
  Disk disk_;
  std::unique_ptr<grpc::Server> server_;
  std::vector<PutCall*> waiting_;
  std::string bytes_;
  pb::PutResponse response_;
  int64_t revision_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  std::string address;
  std::string path;
  CLI::App app{"The upper bound for durable puts on one node", "ceiling"};
  app.add_option("--listen", address, "host:port")->required();
  app.add_option("--file", path, "Where to append")->required();
  if (const auto code = raftkv::cli::Parse(&app, argc, argv)) return *code;
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  const Server server(address, path);
  int signal = 0;
  sigwait(&signals, &signal);
  // The calls under way go with the process: nobody relies on them.
  std::_Exit(0);
}
