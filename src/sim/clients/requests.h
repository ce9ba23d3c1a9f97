// Numbers the requests of all simulated clients, and brings each answer to the client that waits.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "sim/network.h"
#include "sim/world.h"
#include "store/records/command.h"

namespace raftkv::sim {

class Requests {
 public:
  using Done = std::function<void(const Answer&)>;

  // The arguments must outlive this object.
  Requests(World* world, Network* network) : world_(world), network_(network) {}

  // Returns the number for a new request whose answer nobody waits for.
  uint64_t NewId() { return ++last_request_; }
  // Returns the number for a new request. `done` gets its answer, at most once.
  uint64_t Expect(Done done);
  // Stops waiting for an answer. Returns false if nobody was waiting any more.
  bool Forget(uint64_t request) { return waiting_.erase(request) > 0; }
  // Returns a value that no client has written yet, so that the checker can tell writes apart.
  std::string NewValue() { return "v" + std::to_string(++last_value_) + "-"; }

  // Gives a user's write to a node. Call it on that node, through World::On or World::Do. A write
  // that the user has no right to make is answered without the log.
  void WriteAs(Host* host, const std::string& user, uint64_t request, store::CommandType type,
               const store::SessionRef& session, const std::string& body);
  // Sends an answer to its client, after a while.
  void GiveAnswer(Answer answer);

 private:
  World* const world_;
  Network* const network_;
  std::map<uint64_t, Done> waiting_;
  uint64_t last_request_ = 0;
  uint64_t last_value_ = 0;
};

}  // namespace raftkv::sim
