// Records what clients asked and saw, and the figures for the report.
#pragma once

#include <chrono>
#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "check/history.h"
#include "common/status.h"

namespace raftkv::torture {

// Returns the nanoseconds since the program first called this, on a monotonic clock.
int64_t NowNs();

// Counts the operations of one second of the run.
struct Second {
  uint64_t ok = 0;
  uint64_t failed = 0;
  uint64_t unknown = 0;
  std::vector<uint32_t> latencies_us;  // one for each operation that succeeded
};

// Describes a fault, from its start to its end.
struct FaultSpan {
  std::string name;
  std::string what;  // which nodes or links
  int64_t begin_ns = 0;
  int64_t end_ns = 0;
  int64_t served_ns = 0;  // when an operation first succeeded after the end; 0: not yet
};

// Sums up the time in which no fault was active.
struct CalmTime {
  double seconds = 0;
  uint64_t ok = 0;  // operations that succeeded in it
};

struct LeaderChange {
  int64_t at_ns = 0;
  std::string leader;
  uint64_t term = 0;
};

// Counts a client's writes. Reads show no progress, because a client whose session is refused for
// ever can still read.
struct ClientProgress {
  uint64_t writes_ok = 0;
  std::string last_error;  // the error of the last write, if it failed
};

// Collects the operations of all clients. Thread-safe.
class Recorder {
 public:
  // Creates a recorder that writes the history to `path` as it grows, so that the file is there
  // whatever happens.
  static StatusOr<std::unique_ptr<Recorder>> Make(const std::string& path);

  // Records an operation. If it did not succeed, `error` says why.
  void Add(check::Operation op, int64_t end_ns, const std::string& error);

  // Records an answer that is wrong whatever the keys hold. The first few are kept.
  void AddMalformed(const std::string& what);
  std::vector<std::string> malformed() const;

  uint64_t ok() const;
  uint64_t operations() const;
  // Returns the clients that tried a write, by name.
  std::map<std::string, ClientProgress> clients() const;

  // Closes the file, and returns the first error in writing it, if any. Call it after the last Add.
  Status Close();
  check::History TakeHistory() { return std::move(history_); }
  const std::vector<Second>& seconds() const { return seconds_; }
  // Returns how many operations failed with each error.
  const std::map<std::string, uint64_t>& errors() const { return errors_; }

 private:
  Recorder() = default;

  mutable std::mutex mutex_;
  std::ofstream file_;
  check::History history_;
  std::vector<Second> seconds_;
  std::map<std::string, uint64_t> errors_;
  uint64_t ok_ = 0;
  std::map<std::string, ClientProgress> clients_;
  std::vector<std::string> malformed_;
};

}  // namespace raftkv::torture
