// Makes the newest state that damaged copies of a store still give, and lists what it lacks.
// docs/reference/salvage.md explains how.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tools/dump/read/backup_input.h"
#include "tools/salvage/draft.h"
#include "tools/salvage/settle.h"

namespace raftkv::tools::dump {

struct SalvageRequest {
  std::vector<std::string> paths;  // the damaged copy, and those that fill its gaps
  BackupChoice backup;
  std::string scratch;  // an empty directory
  Purpose purpose = Purpose::kServing;
  bool drops_rights = false;
};

struct Salvaged {
  std::unique_ptr<Draft> draft;  // its losses are closed
  std::string base;              // says to what the log was applied
  bool is_proven = false;        // the keys are those of a state that the cluster really had
  uint64_t replayed = 0;
  std::vector<ClusterId> former_clusters;
};

// Changes no copy. Damage is no error.
StatusOr<Salvaged> Salvage(const SalvageRequest& request);

}  // namespace raftkv::tools::dump
