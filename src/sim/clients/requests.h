// Takes the requests of one cluster's clients, and brings each answer to the client that waits.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "sim/host/hosts.h"

namespace raftkv::sim {

class Requests {
 public:
  using Done = std::function<void(const Answer&)>;

  explicit Requests(World* world) : world_(world) {}

  // Returns the number for a new request. `done` gets its answer, at most once.
  uint64_t Expect(Done done);
  // Stops waiting for an answer. Returns false if nobody was waiting any more.
  bool Forget(uint64_t request) { return waiting_.erase(request) > 0; }
  // Returns a value that no client has written yet, so that the checker can tell writes apart.
  std::string NewValue() { return "v" + std::to_string(world_->NewId()) + "-"; }

  // Sends root's call to a member that runs.
  void Call(Host* host, std::string_view path, const google::protobuf::MessageLite& body,
            Done done);
  // Returns a new value that can't be compressed.
  std::string NewNoise(size_t bytes);
  // Sends an answer to its client, after a while.
  void GiveAnswer(Answer answer);

 private:
  World* const world_;
  std::map<uint64_t, Done> waiting_;
};

}  // namespace raftkv::sim
