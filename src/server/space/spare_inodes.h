// Holds some inodes of the data's disk, and gives them back when another program has taken the rest.
//
// An alarm alone would come too late: even a member that refuses puts makes new files, to flush what
// it has. The spares are empty files without a name, so the system frees them when the process ends.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/files/inodes.h"

namespace raftkv::server {

// Not thread-safe.
class SpareInodes {
 public:
  explicit SpareInodes(std::string directory);
  SpareInodes(const SpareInodes&) = delete;
  SpareInodes& operator=(const SpareInodes&) = delete;
  ~SpareInodes();

  // Gives spares back if they are needed, or takes them again if there are plenty. Returns the count
  // from before that.
  std::optional<Inodes> Balance();

 private:
  bool TakeOne();
  void GiveOneBack();

  const std::string directory_;
  // A mapping keeps its file alive as a descriptor would, but clients need the descriptors.
  std::vector<void*> mappings_;
  bool can_take_ = true;  // not all file systems have files without a name
};

}  // namespace raftkv::server
