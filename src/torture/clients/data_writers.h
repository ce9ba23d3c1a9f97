// Fills the store before the faults, rewrites that data during them, and reads it back afterwards.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "torture/clients/crew.h"
#include "torture/judges/data_ledger.h"
#include "torture/options.h"

namespace raftkv::torture {

// Call all methods from one thread. With --preload-bytes 0 they send nothing.
class DataWriters {
 public:
  // `load_prefix` is that of the other clients' keys. Ours sort before those, out of all watches.
  DataWriters(const Options& options, std::vector<std::string> endpoints,
              const std::string& load_prefix);

  const std::string& prefix() const { return prefix_; }

  // Puts every key. Calls `watch` before each request, and gives up at its first error. Returns
  // kDeadlineExceeded if a request does not get through within `seconds`.
  Status Preload(double seconds, const std::function<Status()>& watch);
  // Starts rewriting random keys. Each put asks for the value that it replaces, so that a lost
  // write shows even if it is overwritten before the end.
  void Start();
  // Stops that, and waits for the calls that are under way.
  void Stop() { crew_.Stop(); }
  // Reads all keys at each endpoint. Call it after Stop. Wrong values go into the report. Returns
  // kCorruption if a node says that its data is damaged, and kDeadlineExceeded if one is silent.
  Status ReadAll(double seconds);

  DataReport report() const;

 private:
  void Rewrite(size_t writer, size_t writers);

  const Options options_;
  const std::vector<std::string> endpoints_;
  const std::string prefix_;
  DataLedger ledger_;
  uint64_t preloaded_bytes_ = 0;
  bool is_checked_ = false;
  Crew crew_;
};

}  // namespace raftkv::torture
