// Runs the clients that contend for a lock, and checks that no two of them hold it at once.
//
// A holder may lose its lease without knowing it, so the times at which clients believed that they
// held the lock prove nothing. Instead, each holder writes its name to a shared key and reads it
// back, in transactions that succeed only while its lock key exists. It must find its own name.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "common/rng.h"
#include "common/status.h"
#include "tools/client/client.h"
#include "torture/clients/crew.h"
#include "torture/clients/recorder.h"
#include "torture/options.h"

namespace raftkv::torture {

// Each client has a thread of its own. Call the methods from one thread.
class Lockers {
 public:
  // Uses keys that start with `prefix`. Violations go to `recorder`, which must outlive this
  // object.
  Lockers(const Options& options, std::vector<std::string> endpoints, std::string prefix,
          Recorder* recorder);

  void Start();
  void Stop() { crew_.Stop(); }
  // Stops the clients, and waits until nobody holds the lock or waits for it. Returns
  // kDeadlineExceeded after `seconds`.
  Status Finish(double seconds);
  // Returns how often the lock was held and checked.
  uint64_t checked() const { return checked_; }

 private:
  void Run(int number);
  void TakeTurn(tools::ctl::Client* client, Rng* rng);
  void CheckAlone(tools::ctl::Client* client, const std::string& lock_key, Rng* rng);

  const Options options_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  Recorder* const recorder_;
  std::atomic<uint64_t> checked_{0};
  Crew crew_;
};

}  // namespace raftkv::torture
