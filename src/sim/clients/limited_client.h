// Simulates a client that meets limits: a quota, a rate, and memory that others have taken.
//
// In each round it sends many writes over one connection without waiting, asks who leads the election
// that their keys make, and revokes their lease. It checks the quota and the leader. The front end checks
// the order of the writes, and the checker the end of the lease.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/host/hosts.h"
#include "sim/world.h"

namespace raftkv::sim {

class LimitedClient {
 public:
  // The arguments must outlive the client.
  LimitedClient(World* world, const Hosts& hosts, Requests* requests)
      : world_(world), hosts_(hosts), requests_(requests), rng_(world->rng.Next()) {}

  void Start();
  void Stop() { is_stopped_ = true; }

 private:
  struct Round {
    Host* host = nullptr;
    std::string name;  // of the election, whose keys begin with it and a slash
    int64_t lease = 0;
    uint64_t keys_max = 0;
    uint64_t keys_put = 0;
    uint64_t unanswered = 0;
    uint64_t began_at = 0;
  };
  using SharedRound = std::shared_ptr<Round>;

  void BeginRound();
  void LimitRate(const Round& round);
  void TakeMemory(Host* host);
  void SendWrites(const SharedRound& round);
  void EndRound(const SharedRound& round);
  void CheckLeader(const Round& round, const Answer& answer);
  void Call(const Round& round, std::string_view path, const google::protobuf::MessageLite& body,
            Requests::Done done);

  World* const world_;
  const Hosts& hosts_;
  Requests* const requests_;
  Rng rng_;
  bool is_stopped_ = false;
};

}  // namespace raftkv::sim
