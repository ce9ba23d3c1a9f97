// Sends snapshots to followers that need log entries which this node has already deleted.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include <grpcpp/grpcpp.h>

#include "common/status.h"
#include "common/types.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "server/net/peer_cluster.h"
#include "server/snapshot/snapshot_stream.h"
#include "server/snapshot/token_bucket.h"

namespace raftkv::server {

// Each try flushes a table, and a store with damaged data may no longer merge them.
inline constexpr std::chrono::seconds kPauseAfterDamagedSnapshot{10};

struct SnapshotSenderOptions {
  PeerCluster cluster;
  NodeId self;
  std::string advertise_url;
  Dialer dialer = {};
  uint64_t rate_bytes = 100ull << 20;  // per second; 0: no limit
  // The sender gives up on a receiver after this time without a connection or without progress.
  std::chrono::milliseconds give_up{30'000};
  std::chrono::milliseconds reconnect_pause{200};
  // Returns LinkStats::last_confirmed of the Raft links to a member, which can tell a dead network
  // from a thin one. A connection ends once that is older than `silence_max`. May be null.
  std::function<std::chrono::steady_clock::time_point(NodeId)> last_confirmed;
  std::chrono::milliseconds silence_max{7000};
  // A connection also ends if no chunk gets through for so long. The next one gets twice the time.
  std::chrono::milliseconds chunk_patience{120'000};
  // The clock and the wait, which tests replace. The defaults are the steady clock, and a wait that
  // Stop interrupts.
  std::function<std::chrono::steady_clock::time_point()> now;
  std::function<void(std::chrono::nanoseconds)> pause;
};

// Sends to one receiver at a time, on its own thread. The public functions are thread-safe and,
// except for Stop, do not block.
class SnapshotSender {
 public:
  using AddressOf = std::function<std::optional<Url>(NodeId)>;
  // Reports the result of a request, on the sender's thread: the last log index that the delivered
  // snapshot covers, or none if it failed. Called once for each request, unless Stop or a second
  // request for the same node cancels it. The result goes to Core::OnSnapshotSent.
  using OnSent = std::function<void(NodeId to, Index last)>;

  SnapshotSender(SnapshotSenderOptions options, OpenChunkSource open, AddressOf address,
                 OnSent on_sent);
  ~SnapshotSender();

  // Requests a snapshot for `to`. `term` is the leader's term. The snapshot must cover everything
  // before `first_index`, where the leader's log begins. A second request for `to` replaces one
  // that still waits.
  void Send(NodeId to, Term term, Index first_index);
  // Cancel the requests of all nodes, or of one, including a running transfer. Use them when this
  // node no longer leads, or when `to` is no longer a member.
  void CancelAll() { Cancel(std::nullopt); }
  void Cancel(std::optional<NodeId> to);
  void Stop();

  TransferStats stats() const;
  bool sending() const;

 private:
  struct Request {
    NodeId to;
    Term term;
    Index first_index;
    uint64_t transfer = 0;
    bool cancelled = false;
  };
  struct Transfer;
  class Connection;

  void Run();
  StatusOr<Index> Serve(const Request& request);
  Status OpenSourceFor(const Request& request);
  // Tries the transfer over one connection. Returns kUnavailable if the connection broke or could
  // not be made.
  Status Attempt(Transfer* transfer);
  Status GoTo(Transfer* transfer, uint64_t number);
  Status SendChunks(Transfer* transfer, Connection* connection);
  Status SendOne(Transfer* transfer, Connection* connection);
  Status TakeAnswer(Transfer* transfer, Connection* connection);
  void Pause(std::chrono::nanoseconds duration);
  bool Abandoned() const;
  // Needs the mutex, and a current request.
  bool is_abandoned() const { return stopped_ || current_->cancelled; }

  SnapshotSenderOptions options_;
  const OpenChunkSource open_;
  const AddressOf address_;
  const OnSent on_sent_;
  TokenBucket bucket_;

  // Used by the sender's thread only.
  std::unique_ptr<ChunkSource> source_;
  std::chrono::steady_clock::time_point source_time_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool stopped_ = false;
  std::deque<Request> queue_;
  std::optional<Request> current_;
  grpc::ClientContext* call_ = nullptr;  // of the current connection, to cancel it
  TransferStats stats_;

  std::thread thread_;
};

}  // namespace raftkv::server
