// Serves one stream of lease renewals (LeaseKeepAlive).
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/methods.h"
#include "server/lease/lease_keeper.h"

namespace raftkv::server {

// Answers the requests in the order in which they came, except for etcd's Go client. That one renews
// all its leases on one stream and matches responses by their ids, so a renewal that must wait does
// not hold up the others. Thread-safe. The object keeps itself alive while the call lasts.
class RenewalStream final : public StreamCall::Handler,
                            public std::enable_shared_from_this<RenewalStream> {
 public:
  struct Hooks {
    // Renews a lease (LeaseLoop::Renew).
    std::function<void(int64_t id, std::function<void(StatusOr<LeaseStanding>)> done)> renew;
    // Returns the header of an answer, as of now.
    std::function<etcdserverpb::ResponseHeader()> header;
    // Reports that the call has ended.
    std::function<void(const std::shared_ptr<RenewalStream>&)> gone;
  };

  // Counts the unanswered requests of all streams of a node, which share a part of its memory.
  struct Room {
    const MemoryBudget* memory = nullptr;
    std::atomic<uint64_t> waiting{0};
    std::atomic<uint64_t> streams{0};
  };

  RenewalStream(StreamCall* call, std::shared_ptr<Room> room, Hooks hooks);
  ~RenewalStream() override;

  // Begins to serve the call.
  void Start();
  // Ends the call, unless it has ended.
  void End(const Status& status);

  bool requires_leader() const { return requires_leader_; }
  bool is_go_client() const { return is_go_client_; }

 private:
  struct Request {
    uint64_t number = 0;
    int64_t id = 0;
    int64_t revision = 0;  // from before the renewal, as in etcd
  };
  struct Answer {
    etcdserverpb::LeaseKeepAliveResponse response;
    Status status;  // an error ends the stream, after the earlier responses
    bool ready = false;
  };

  void OnRead(bool ok) override;
  void OnWritten() override;
  void OnCancelled() override;
  void OnDone() override;

  void OnRenewed(const Request& request, const StatusOr<LeaseStanding>& standing);
  // Call these only with mutex_ held.
  bool HasRoom() const;
  void FinishIfAbandoned();
  void WriteNext();
  void FinishOnce(const Status& status);

  StreamCall* const call_;
  const std::shared_ptr<Room> room_;
  const Hooks hooks_;
  const bool requires_leader_;
  const bool is_go_client_ = call_->context.library.is_go;
  // Of the programs that use gRPC for Go, only etcd's client sends its version.
  const bool keeps_order_ = !is_go_client_ || call_->context.library.etcd_minor == 0;
  std::shared_ptr<RenewalStream> self_;  // until OnDone

  std::mutex mutex_;
  std::deque<Answer> answers_;  // to requests that were read
  uint64_t first_ = 0;          // the number of the first entry in answers_
  uint64_t renewed_ = 0;        // how many requests have their result
  bool writing_ = false;
  bool paused_ = false;  // too many answers wait: nothing is read
  bool read_all_ = false;
  bool is_cancelled_ = false;
  bool finished_ = false;
};

}  // namespace raftkv::server
