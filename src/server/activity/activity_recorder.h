// Records each finished call of a client: for its counts, for its prefix, and in full if it was slow.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "activity.pb.h"
#include "common/status.h"
#include "server/activity/call_trace.h"
#include "server/activity/client_connection.h"
#include "server/activity/client_table.h"
#include "server/activity/slow_log.h"
#include "server/activity/traffic.h"
#include "server/config/options.h"
#include "server/net/connection_room.h"

namespace raftkv::server {

// Thread-safe. Nothing here waits for the disk or the network.
class ActivityRecorder {
 public:
  using Clock = std::chrono::steady_clock;

  struct Sender {
    ClientConnection* connection = nullptr;  // null: the member itself, which is not recorded
    std::string_view user;
    bool has_left = false;  // it no longer waits for the answer
  };

  explicit ActivityRecorder(const SlowLimits& limits) : limits_(limits) {}

  // Returns the table of open connections, which all ports for clients share.
  const std::shared_ptr<ConnectionRoom>& room() const { return room_; }

  // `response` is null if the call has failed.
  void Record(CallTrace* trace, const Sender& sender, const Status& status,
              const google::protobuf::Message* response, size_t answer_bytes,
              Clock::time_point now);
  // Returns the counts to which a stream adds its messages. Never null.
  std::shared_ptr<ClientCounts> CountsOf(const Sender& sender);
  void NoteLeaseUser(int64_t lease, const Sender& sender);

  void OnLogSynced(std::chrono::microseconds took);
  void OnLeaderChange(bool has_leader);
  // Call it about once a second.
  void Step();

  // These two work like those of SlowLog.
  void RestoreSlow(const std::vector<raftkvpb::SlowRequest>& earlier);
  std::vector<raftkvpb::SlowRequest> TakeUnsavedSlow();

  // Adds the slow requests, clients, traffic or users of leases, if the request asks for them.
  void Report(const raftkvpb::RecentRequest& request, raftkvpb::RecentResponse* response);

 private:
  // Connections are spread over shards, so that event loops seldom wait for each other.
  struct alignas(64) Shard {
    std::mutex mutex;
    TrafficTable traffic;
  };
  struct LeaseUse {
    uint64_t connection = 0;
    raftkvpb::LeaseUser user;
  };

  static raftkvpb::ClientName NameOfSender(const Sender& sender);
  Shard& ShardOf(const Sender& sender) {
    return shards_[sender.connection->number_ % shards_.size()];
  }
  // These two need the mutex of the sender's shard.
  const std::shared_ptr<ClientCounts>& CurrentCounts(const Sender& sender);
  void ChangeCounts(const Sender& sender);
  static void CountTxn(const CallTrace& trace, bool succeeded, size_t answer_bytes,
                       TrafficTable* table);
  void RecordSlow(CallTrace* trace, const Sender& sender, const Status& status, size_t answer_bytes,
                  Clock::time_point now);
  void ReportClients(raftkvpb::RecentResponse* response);
  void GatherTraffic();
  void ReportTraffic(int64_t since_ms, raftkvpb::RecentResponse* response);

  const SlowLimits limits_;
  const std::shared_ptr<ConnectionRoom> room_ =
      std::make_shared<ConnectionRoom>(/*is_for_clients=*/true);
  std::array<Shard, 16> shards_;

  std::mutex history_mutex_;  // before that of a shard
  TrafficHistory history_;
  std::mutex clients_mutex_;  // after that of a shard
  ClientTable clients_{Clock::now()};
  std::mutex slow_mutex_;
  SlowLog slow_;
  std::mutex leases_mutex_;
  // When the first is full, it replaces the second. So leases that are not renewed drop out.
  std::array<std::unordered_map<int64_t, LeaseUse>, 2> lease_uses_;
};

}  // namespace raftkv::server
