// Decides how long the calls of clients with a rate limit wait, and which are refused. It has no
// threads and no clock.
//
// A call waits until the earlier ones are paid for, and pays for itself afterwards. So a request of
// any size passes in time.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "rpc/slot.h"
#include "rules.pb.h"
#include "server/snapshot/token_bucket.h"
#include "store/records/rules.h"

namespace raftkv::server {

// Returns the name by which a rule of this kind knows a client. It is empty if the client has none.
std::string_view NameByKind(const rpc::ConnectionOwner& client, raftkvpb::ClientLimit::Kind kind);
// Returns a text such as "the user alice".
std::string DescribeClient(raftkvpb::ClientLimit::Kind kind, std::string_view name);
// Returns a text such as "10 requests and 1000 bytes per second".
std::string DescribeRates(const raftkvpb::ClientLimit& limit);

// Not thread-safe. A client is subject to the limits on its user, its certificate and its address.
class ClientRates {
 public:
  using Time = TokenBucket::Time;
  using Duration = std::chrono::nanoseconds;
  using Limits = std::map<store::Rules::Client, raftkvpb::ClientLimit>;

  static constexpr std::chrono::seconds kWaitMax{10};
  // What a waiting call takes besides its request.
  static constexpr uint64_t kCallBytes = 4 << 10;

  struct Arrival {
    uint64_t request_bytes = 0;
    bool is_stream = false;
    bool is_deletion = false;                 // see Pace::kDeletion
    Duration patience = Duration::max();      // until its deadline
    uint64_t waiting_bytes_max = UINT64_MAX;  // the memory for all calls that wait for one limit
  };
  struct Turn {
    Duration wait{0};
    uint64_t prepaid_bytes = 0;  // for its response
  };

  // Limits that are unchanged keep their state.
  void SetLimits(const Limits& limits);
  // Returns a number that changes when one of the client's limits is changed or removed.
  uint64_t VersionOf(const rpc::ConnectionOwner& client);
  std::vector<raftkvpb::ClientLimit> LimitsOf(const rpc::ConnectionOwner& client);

  // Counts a call. A refused one costs nothing.
  StatusOr<Turn> Admit(const rpc::ConnectionOwner& client, const Arrival& call, Time now);
  // Counts bytes that are sent, and returns how long to wait before sending more on the same call.
  Duration Charge(const rpc::ConnectionOwner& client, uint64_t bytes, Time now);
  // Counts a further request within a stream, and returns how long it must wait. It is never refused,
  // because that would end the whole stream.
  Duration AdmitWithinStream(const rpc::ConnectionOwner& client, uint64_t request_bytes, Time now);
  void ChargeVainDeletion(const rpc::ConnectionOwner& client, uint64_t bytes, Time now);
  // Gives back what a call has prepaid, and learns from the size of its response.
  void Settle(const rpc::ConnectionOwner& client, uint64_t prepaid_bytes, uint64_t response_bytes);

 private:
  struct Buckets {
    explicit Buckets(const raftkvpb::ClientLimit& limit);
    Duration Debt(Time now) const { return std::max(requests.Debt(now), bytes.Debt(now)); }
    void TakeCall(uint64_t call_bytes, Time now) {
      requests.Take(1, now);
      bytes.Take(call_bytes, now);
    }

    TokenBucket requests;
    TokenBucket bytes;
  };
  struct Rate {
    Rate(const raftkvpb::ClientLimit& own_limit, uint64_t own_version);
    // Returns the memory of the calls that still wait.
    uint64_t WaitingBytes(Time now);

    raftkvpb::ClientLimit limit;
    uint64_t version;
    Buckets usual{limit};
    Buckets vain{limit};  // for deletions that have deleted nothing
    uint64_t usual_response_bytes = 0;
    std::multimap<Time, uint64_t> waiting;  // each call's memory, by the end of its wait
    uint64_t waiting_bytes = 0;
  };

  std::vector<Rate*> RatesOf(const rpc::ConnectionOwner& client);

  std::map<store::Rules::Client, Rate> rates_;
  uint64_t versions_ = 0;
};

}  // namespace raftkv::server
