// Runs the clients that read and write keys. Each sends one request at a time, and every operation
// is recorded.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "tools/client/client.h"
#include "torture/clients/crew.h"
#include "torture/clients/recorder.h"
#include "torture/options.h"

namespace raftkv::torture {

// Divides the clients into groups of at most ten, each with keys of its own. A group goes on to new
// keys after some thousand operations, since the checker looks at all operations of a group's keys
// together. At the end every key is read once more.
class Workload {
 public:
  // Prepares clients that call `endpoints` at random. `recorder` must outlive this object.
  Workload(const Options& options, std::vector<std::string> endpoints, Recorder* recorder);

  // Returns the name that the client with this number has in the history.
  static std::string ClientName(int number) { return "c" + std::to_string(number); }

  // Returns the prefix of all keys.
  std::string prefix() const { return "torture/" + run_; }

  void Start();
  // Stops the clients, and waits for the calls that are under way.
  void Stop() { crew_.Stop(); }
  // Reads all keys at each endpoint, linearizably. Returns kDeadlineExceeded if one is silent.
  Status ReadAll();

 private:
  struct Group {
    int keys = 0;
    std::atomic<uint64_t> operations{0};
  };
  class Worker;

  void Run(int number);
  std::string Prefix(size_t group, uint64_t epoch) const;

  const Options options_;
  const std::vector<std::string> endpoints_;
  Recorder* const recorder_;
  const std::string run_;  // part of every key, so that runs don't share keys
  std::vector<std::unique_ptr<Group>> groups_;
  Crew crew_;
};

}  // namespace raftkv::torture
