// Lists what can go wrong with a continuous backup, with the words that the log, `doctor` and the web
// page use for it.
#pragma once

#include <string>

namespace raftkv::server {

// Each kind fails and recovers by itself. The first three keep the newest moment from being backed up.
enum class BackupWork {
  kChanges,
  kCopies,
  kDamage,
  kLoss,
  kTrial,
  kSharing,
  kReading,
  kReadingOlder,
  kOlderDamage,
  kDeleting,
  kMerging,
  kLooking,
};

struct BackupTrouble {
  std::string fact;
  std::string advice;
  bool is_problem = false;  // else it is a warning
};

BackupTrouble DescribeTrouble(BackupWork work, const std::string& cause);

}  // namespace raftkv::server
