// Replaces functions that a program normally gets from the system. seams.cc must be linked into the
// program directly, not through an archive.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>

namespace raftkv::sim {

// Signals that a RAFTKV_CHECK failed in the code under test. On a real node, this would have ended
// the process.
class ProcessEnd : public std::runtime_error {
 public:
  ProcessEnd(const std::string& what, bool of_core) : std::runtime_error(what), of_core_(of_core) {}
  // Returns whether the check is in the Raft core. A damaged disk does not excuse such a failure,
  // because the core's input was checked.
  bool of_core() const { return of_core_; }

 private:
  bool of_core_;
};

// Seeds RocksDB's own random number generator for the calling thread. Call it once before a run.
void SeedRocksDb(uint32_t seed);

}  // namespace raftkv::sim
