// Simulates clients that list and count ranges, and checks each answer against a scan of the history
// that the checker has worked out from the log.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/rng.h"
#include "rpc.pb.h"
#include "sim/clients/requests.h"
#include "sim/host/hosts.h"
#include "sim/judges/key_history.h"

namespace raftkv::sim {

class ListClients {
 public:
  // The arguments must outlive the clients.
  ListClients(World* world, const Hosts& hosts, Requests* requests, const KeyHistory* history)
      : world_(world),
        hosts_(hosts),
        requests_(requests),
        history_(history),
        rng_(world->rng.Next()) {}

  void Start();
  // Lets the lists under way end, but begins no more.
  void Stop() { is_stopped_ = true; }
  // Returns whether a node that is still running owes an answer.
  bool AreBusy() const;

 private:
  struct Asked {
    const Host* host = nullptr;
    uint64_t epoch = 0;
  };

  void Act();
  void ChangeKeys();
  void List(Host* host);
  etcdserverpb::RangeRequest ChooseRange(int64_t revision);
  void TakeAnswer(const Host& host, const etcdserverpb::RangeRequest& range, const Answer& answer);

  World* const world_;
  const Hosts& hosts_;
  Requests* const requests_;
  const KeyHistory* const history_;
  Rng rng_;
  Host* target_ = nullptr;
  std::map<uint64_t, Asked> asked_;  // by request
  bool is_stopped_ = false;
  ListCounts& counts_ = world_->summary.lists;
};

}  // namespace raftkv::sim
