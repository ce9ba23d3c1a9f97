// Simulates clients that list and count ranges, and checks each answer against a scan of the history
// that the checker has worked out from the log.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/rng.h"
#include "rpc.pb.h"
#include "sim/clients/requests.h"
#include "sim/judges/key_history.h"
#include "sim/world.h"

namespace raftkv::sim {

struct ListCounts {
  uint64_t checked = 0;
  uint64_t overtaken = 0;    // of those checked: writes were applied between their slices
  uint64_t begun_again = 0;  // of those checked: they had to give up their place
  uint64_t refused = 0;
  uint64_t cancelled = 0;

  void Add(const ListCounts& other);
};

class ListClients {
 public:
  // The arguments must outlive the clients.
  ListClients(World* world, Requests* requests, const KeyHistory* history)
      : world_(world), requests_(requests), history_(history), rng_(ListSeed(world->plan())) {}

  void Start();
  // Lets the lists under way end, but begins no more.
  void Stop() { is_stopped_ = true; }
  // Returns whether a node that is still running owes an answer.
  bool AreBusy() const;
  const ListCounts& counts() const { return counts_; }

 private:
  struct Asked {
    const Host* host = nullptr;
    uint64_t epoch = 0;
  };

  void Act();
  void ChangeKeys();
  void List(Host* host);
  etcdserverpb::RangeRequest ChooseRange(int64_t revision);
  void TakeAnswer(const Host& host, const etcdserverpb::RangeRequest& range,
                  const ScanResult& result);

  World* const world_;
  Requests* const requests_;
  const KeyHistory* const history_;
  Rng rng_;
  Host* target_ = nullptr;
  std::map<uint64_t, Asked> asked_;  // by request
  bool is_stopped_ = false;
  ListCounts counts_;
};

}  // namespace raftkv::sim
