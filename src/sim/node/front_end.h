// Takes the calls of simulated clients to the product's table of methods, as the gRPC server does with
// those from its sockets. From there on they take the same path as in raftkvd.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "common/machine/task_loop.h"
#include "server/api/client_services.h"
#include "server/api/local_stream.h"
#include "sim/machine/workers.h"

namespace raftkv::sim {

inline constexpr std::string_view kRangeCall = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kPutCall = "/etcdserverpb.KV/Put";
inline constexpr std::string_view kDeleteCall = "/etcdserverpb.KV/DeleteRange";
inline constexpr std::string_view kTxnCall = "/etcdserverpb.KV/Txn";
inline constexpr std::string_view kCompactCall = "/etcdserverpb.KV/Compact";
inline constexpr std::string_view kGrantCall = "/etcdserverpb.Lease/LeaseGrant";
inline constexpr std::string_view kRevokeCall = "/etcdserverpb.Lease/LeaseRevoke";

// Holds a call with one request.
struct ClientCall {
  uint64_t request = 0;
  std::string_view path;
  std::string body;
  std::string user = "root";  // root has a certificate, and the others have tokens
  store::SessionRef session = {};
  uint64_t connection = 0;  // 0: one of the few that most clients share
};

// Holds a node's answer to a client.
struct Answer {
  uint64_t request = 0;
  Status status;
  std::string response;              // encoded
  int64_t revision = 0;              // from the header
  std::optional<std::string> value;  // the first value read; none: no such key
  bool succeeded = true;             // for a transaction
  int64_t lease_ttl_s = 0;           // the TTL of a renewed lease; 0: no such lease
  bool was_overtaken = false;        // the store was beyond `revision` when the call ended
};

// Holds what a node sends on a client's stream: a response, or why it ended the stream.
struct WatchOutput {
  uint64_t stream = 0;
  std::variant<etcdserverpb::WatchResponse, Status> body;
};

// Use it within a Scope of the node's environment.
class FrontEnd final : public TaskLoop {
 public:
  // The shared connections are divided among this many `clients`.
  FrontEnd(SimWorkers* workers, uint64_t clients);
  ~FrontEnd() override;
  void Serve(server::ClientServices* services, const store::KvStore* store, server::Logins* logins);

  // Returns the address from which a connection comes.
  static std::string HostOf(uint64_t connection, uint64_t clients);
  Holder HolderOf(uint64_t request) { return ConnectionOf({request})->HolderFor({}); }
  // Returns the request of the call that has made `write`, if any has.
  std::optional<uint64_t> RequestOf(const server::ReplicaWrite& write) const;

  // Each of these two gets one answer, unless the node crashes.
  void Call(ClientCall call);
  void RenewLease(uint64_t request, int64_t id);
  // Reports that the client of a call has gone.
  void Cancel(uint64_t request);
  void CancelAll();
  // Drops all calls and streams, because the process ends.
  void DropCalls();

  // The first request opens a stream of watches. One that has ended ignores these.
  void Watch(uint64_t stream, const etcdserverpb::WatchRequest& request, bool is_first);
  // Reports that the response sent last has left the node. Until then the node sends no other.
  void OnWritten(uint64_t stream);
  void CloseWatches(uint64_t stream);

  void GiveAnswer(Answer answer) { answers_.push_back(std::move(answer)); }
  std::vector<Answer> TakeAnswers();
  std::vector<WatchOutput> TakeWatchOutput();
  // Returns a request that was applied out of its connection's order, if there was one.
  std::optional<uint64_t> reordered() const { return reordered_; }
  // Returns an error with which the store has failed a read.
  const Status& read_failure() const { return read_failure_; }

  Clock::time_point next_timer() const;
  void RunTimers();

  // TaskLoop
  Clock::time_point Now() const override { return Clock::now(); }
  void Post(Task task) override { workers_->Post(SimWorkers::kLoop, std::move(task)); }
  Timer SetTimer(Clock::time_point when, Task task) override;
  void CancelTimer(const Timer& timer) override { timers_.erase(timer); }
  bool HasTime() const override { return true; }

 private:
  class UnaryCall;

  struct Connection {
    std::shared_ptr<server::ClientConnection> client;
    // The last writes that have succeeded: when each arrived, and its revision.
    std::deque<std::pair<uint64_t, int64_t>> writes;
  };

  static uint64_t NumberOf(const ClientCall& call);
  std::shared_ptr<server::ClientConnection> ConnectionOf(const ClientCall& call);
  server::RequestContext ContextOf(const ClientCall& call);
  void Respond(const UnaryCall& call, Answer answer, EncodedMessage encoded);
  void CheckOrder(const UnaryCall& call, int64_t revision);
  std::shared_ptr<server::LocalStream> StartStream(uint64_t number, std::string_view path,
                                                   server::LocalStream::OnAnswer on_answer,
                                                   server::LocalStream::OnEnd on_end);

  SimWorkers* const workers_;
  const uint64_t clients_;
  server::ClientServices* services_ = nullptr;
  const store::KvStore* store_ = nullptr;
  server::Logins* logins_ = nullptr;
  std::map<Timer, Task> timers_;
  uint64_t timers_set_ = 0;
  std::map<uint64_t, Connection> connections_;
  uint64_t arrivals_ = 0;
  std::map<uint64_t, std::unique_ptr<UnaryCall>> calls_;              // by request
  std::map<uint64_t, std::shared_ptr<server::LocalStream>> streams_;  // of watches
  std::vector<Answer> answers_;
  std::vector<WatchOutput> watch_output_;
  std::optional<uint64_t> reordered_;
  Status read_failure_;
};

}  // namespace raftkv::sim
