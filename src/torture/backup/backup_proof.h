// Has the nodes keep a continuous backup, and restores it to random moments after the run.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "common/status.h"
#include "torture/backup/backup_tools.h"
#include "torture/clients/recorder.h"
#include "torture/judges/store_history.h"
#include "torture/options.h"

namespace raftkv::torture {

struct BackupReport {
  bool is_kept = false;
  std::string why_not;  // why none is kept, although --no-backup was not given
  // The restores that were compared, besides that to the end.
  int revisions = 0;
  int times = 0;
  int loose_times = 0;            // those of `times` at which a clock was wrong
  std::vector<std::string> gaps;  // what can't be restored between two spans
  std::vector<std::string> wrong;
};

// Holds what is known of a run that is over.
struct RunRecord {
  const std::string& prefix;  // of all keys in `history`
  const StoreHistory& history;
  const check::History& operations;
  const std::vector<FaultSpan>& faults;
};

class BackupProof {
 public:
  BackupProof(Options options, BackupTools tools);

  const std::string& home() const { return tools_.home(); }
  // Returns --node-flag, and the flags of the backup that it does not set.
  std::vector<std::string> NodeFlags() const;

  // Waits until the backup has `revision` and the right time. Call it while the nodes run, once
  // their clocks are right. Returns kDeadlineExceeded after `seconds`.
  Status WaitUntilItHas(int64_t revision, double seconds) const;
  // Verifies and restores the backup. Call it after WaitUntilItHas, once the nodes have stopped.
  // Wrong restores go into `report`; the errors are those of BackupTools.
  Status Judge(const RunRecord& run, BackupReport* report) const;

 private:
  const Options options_;
  const BackupTools tools_;
  const int64_t zero_ms_;  // the time of day at which NowNs() was 0
};

}  // namespace raftkv::torture
