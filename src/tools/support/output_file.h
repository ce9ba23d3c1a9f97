// Helps to write an output file so that it is either complete or absent.
#pragma once

#include <signal.h>

#include <array>
#include <functional>
#include <string>

#include "common/files/new_file.h"
#include "common/status.h"

namespace raftkv::tools {

// Has `fill` write a file, which then replaces `path`, or the file that this link leads to. Returns
// kInvalidArgument if that is not a regular file, so that a device or a directory is never replaced.
Status WriteOutputFile(const std::string& path, const std::function<Status(NewFile*)>& fill);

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
