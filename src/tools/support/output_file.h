// Helps to write an output file so that it is either complete or absent.
#pragma once

#include <signal.h>

#include <array>
#include <string>

#include "common/status.h"

namespace raftkv::tools {

struct OutputPlace {
  std::string path;  // the final name, with a symbolic link resolved
  std::string part;  // this process's temporary file in the same directory
};

// Returns the paths for writing `path`. Returns kInvalidArgument if it exists and is not a regular
// file, so that a device or a directory is never replaced.
StatusOr<OutputPlace> PlaceOutput(const std::string& path);

// Removes `path` if SIGINT, SIGTERM or SIGHUP ends the process while this object lives. Only one
// may exist at a time. Signals that are ignored, as under nohup, stay ignored.
class RemovedOnSignal {
 public:
  explicit RemovedOnSignal(const std::string& path);
  ~RemovedOnSignal();
  RemovedOnSignal(const RemovedOnSignal&) = delete;
  RemovedOnSignal& operator=(const RemovedOnSignal&) = delete;

 private:
  static constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGHUP};

  std::array<struct sigaction, kSignals.size()> before_;
};

}  // namespace raftkv::tools
