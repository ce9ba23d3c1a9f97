// Simulates the clients that watch keys. Watcher decides what each asks for, and checks the answers.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "sim/host/hosts.h"
#include "sim/judges/key_history.h"
#include "sim/judges/watcher.h"

namespace raftkv::sim {

class WatchClients {
 public:
  // The arguments must outlive the clients.
  WatchClients(World* world, const Hosts& hosts, const KeyHistory* history)
      : world_(world),
        plan_(world->plan()),
        hosts_(hosts),
        history_(history),
        rng_(world->rng.Next()) {}

  void Start();
  // From then on, the clients only ask for progress, to learn that they have missed nothing.
  void Stop() { stopped_ = true; }
  // Sends a node's output on one of its streams to the client.
  void TakeOutput(Host* host, WatchOutput output);
  // Ends the streams to a node that has crashed. Their clients connect again.
  void OnCrash(const Host* host);

  // Returns whether all events have arrived that any of the clients wants.
  bool AreServed() const;
  // Describes the watches for a message, with a space before those of each client.
  std::string ToString() const;

 private:
  // Simulates a client that watches keys, and its stream to a node. Requests and responses that are
  // under way on the stream wait in order.
  struct WatchClient {
    WatchClient(uint64_t seed, const KeyHistory* history, WatchCounts* counts)
        : watcher(seed, history, counts) {}

    Watcher watcher;
    Host* host = nullptr;
    uint64_t stream = 0;   // replaced by a new one when the client resumes
    bool is_open = false;  // the node knows the stream
    std::deque<etcdserverpb::WatchRequest> requests;
    std::deque<etcdserverpb::WatchResponse> responses;
    uint64_t slow_until = 0;
  };

  void Connect(WatchClient* client);
  // Lets the client know, after a while, that its stream has ended.
  void EndStream(WatchClient* client, uint64_t stream);
  void SendRequests(WatchClient* client, std::vector<etcdserverpb::WatchRequest> requests);
  void ActOnWatches(WatchClient* client);

  World* const world_;
  const Plan& plan_;
  const Hosts& hosts_;
  const KeyHistory* const history_;
  Rng rng_;
  std::vector<std::unique_ptr<WatchClient>> clients_;
  bool stopped_ = false;
  uint64_t last_stream_ = 0;
};

}  // namespace raftkv::sim
