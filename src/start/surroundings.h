// Gives the code in this folder its network, backup, clocks and random numbers. raftkvd and the simulator each
// implement it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/status.h"
#include "start/facts.h"

namespace raftkv::start {

struct Questions {
  Urls urls;
  // Told to the others, so that they notice a node of another history.
  std::optional<Standing> own;
  // The URLs at which to ask the question of a first start, and the member that is expected there.
  std::map<std::string, NodeId> founders;
  // For some of `urls`: the member there, and its client URL. If the peer URL is silent, that is
  // where to ask whether the member has a majority.
  std::map<std::string, std::pair<NodeId, std::string>> client_urls;
  // Waits only half as long for each response, because clients can't write meanwhile.
  bool is_urgent = false;
  // Is called now and then while responses are missing. If it returns true, Ask may fail at once.
  std::function<bool()> gives_way = nullptr;
  // If set, tells the others that this node has a request for them, and at which URL (desk.h).
  std::string request_at = {};
};

struct HealCall {
  Urls peer_urls;
  NodeId fresh;
  bool was_left_out = false;
  NodeId running_as;  // set if the caller can go on as this member until it is its turn
};

class Surroundings {
 public:
  virtual ~Surroundings() = default;

  // Returns one Peer for each URL, after a few seconds at most. Fails only if the node stops, or
  // after Questions::gives_way.
  virtual StatusOr<std::vector<Peer>> Ask(const Questions& questions) = 0;
  // Asks the leader that `cluster` has named to put a new member in this node's place. Returns
  // kUnavailable if a later try may succeed.
  virtual Status AskToHeal(const Peer& cluster, const HealCall& call) = 0;

  // These two work like backup::ReadOtherOutlines and backup::ReadAllEnds, but give up after a while.
  // `may_create` makes a directory that is missing.
  virtual StatusOr<std::vector<backup::Series>> ListBackups(int64_t patience_ms,
                                                            bool may_create) = 0;
  virtual StatusOr<std::vector<backup::Series>> ReadBackupEnds(ClusterId cluster,
                                                               int64_t patience_ms) = 0;

  virtual int64_t WallMs() = 0;
  virtual int64_t SteadyMs() = 0;
  virtual uint64_t Random() = 0;  // never 0
};

}  // namespace raftkv::start
