// Serves one stream of lease renewals (LeaseKeepAlive).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/methods.h"
#include "server/lease/lease_keeper.h"

namespace raftkv::server {

// Answers the requests in the order in which they came. Thread-safe. The object keeps itself alive
// while the call lasts.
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

  RenewalStream(StreamCall* call, Hooks hooks);

  // Begins to serve the call.
  void Start();
  // Ends the call, unless it has ended.
  void End(const Status& status);

  bool requires_leader() const { return requires_leader_; }
  bool is_go_client() const { return is_go_client_; }

 private:
  struct Answer {
    etcdserverpb::LeaseKeepAliveResponse response;
    bool ready = false;
  };

  void OnRead(bool ok) override;
  void OnWritten() override;
  void OnCancelled() override;
  void OnDone() override;

  void OnRenewed(uint64_t number, const StatusOr<LeaseStanding>& standing);
  // Call these two only with mutex_ held.
  void WriteNext();
  void FinishOnce(const Status& status);

  StreamCall* const call_;
  const Hooks hooks_;
  const bool requires_leader_;
  const bool is_go_client_ = call_->context.is_go_client;
  std::shared_ptr<RenewalStream> self_;  // until OnDone

  std::mutex mutex_;
  std::deque<Answer> answers_;  // to requests that were read
  uint64_t first_ = 0;          // the number of the first entry in answers_
  bool writing_ = false;
  bool paused_ = false;  // too many answers wait: nothing is read
  bool read_all_ = false;
  bool finished_ = false;
};

}  // namespace raftkv::server
