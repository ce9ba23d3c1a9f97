// Runs raftkv-torture-disk (disk_main.cc) for one node.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "torture/process.h"

namespace raftkv::torture {

// This class is not thread-safe. The mount ends with the thread that made it.
class MountedDisk {
 public:
  ~MountedDisk() { Unmount(); }

  // Shows `directory` at `mountpoint`, unless it is mounted already, and creates both.
  // `environment` loads the shim into `program`. Returns kIoError if this user can't use FUSE.
  Status Mount(const std::string& program, const std::vector<std::string>& environment,
               const std::string& directory, const std::string& mountpoint);
  // Makes the disk stop, without waiting. A sync that is under way does not count.
  void PullPlug() const;
  void Unmount();
  // Returns true, once, if the program has ended by itself.
  bool HasFailed() { return process_.Ended().has_value(); }

 private:
  Process process_;
};

}  // namespace raftkv::torture
