// Runs the clients that hold leases. Each client grants a lease, attaches keys, renews the lease
// for a while, and then lets it expire or revokes it.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "common/status.h"
#include "torture/clients/crew.h"
#include "torture/clients/recorder.h"
#include "torture/judges/lease_judge.h"
#include "torture/options.h"

namespace raftkv::torture {

class LeaseHolders {
 public:
  // Uses keys that start with `prefix`, which only these clients may write. Answers that are wrong
  // in themselves go to `recorder`, which must outlive this object.
  LeaseHolders(const Options& options, std::vector<std::string> endpoints, std::string prefix,
               Recorder* recorder);

  void Start();
  // Stops renewing, and waits for the calls that are under way.
  void Stop() { crew_.Stop(); }
  // Waits until no node knows any of the leases. After `seconds`, returns kDeadlineExceeded and
  // names a lease that remains. Call it after Stop.
  Status WaitUntilOver(double seconds) const;

  // Returns what the clients saw of each lease. Call it after Stop.
  const std::vector<LeaseRecord>& records() const { return records_; }

 private:
  class Holder;

  void Run(int number);

  const Options options_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  Recorder* const recorder_;
  std::mutex mutex_;
  std::vector<LeaseRecord> records_;
  Crew crew_;
};

}  // namespace raftkv::torture
