// The clients that hold leases: each grants one, attaches keys, renews it for a while, and then lets
// it run out or revokes it.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/status.h"
#include "torture/lease_judge.h"
#include "torture/options.h"
#include "torture/recorder.h"

namespace raftkv::torture {

class LeaseHolders {
 public:
  // Uses keys that start with `prefix`, which only they may write. Answers that are wrong in
  // themselves go to `recorder`, which must outlive it.
  LeaseHolders(const Options& options, std::vector<std::string> endpoints, std::string prefix,
               Recorder* recorder);
  ~LeaseHolders();

  void Start();
  // Renews nothing any more, and waits for what is under way.
  void Stop();
  // After Stop: waits until no node knows any of the leases; kDeadlineExceeded, naming one, after
  // `seconds`.
  Status WaitUntilOver(double seconds) const;

  // After Stop.
  const std::vector<LeaseRecord>& records() const { return records_; }

 private:
  class Holder;

  void Run(int number);
  void AddRecord(LeaseRecord record);

  const Options options_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  Recorder* const recorder_;
  std::atomic<bool> stop_{false};
  std::mutex mutex_;
  std::vector<LeaseRecord> records_;
  std::vector<std::thread> threads_;
};

}  // namespace raftkv::torture
