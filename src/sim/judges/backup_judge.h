// Checks the files of a continuous backup against the committed log.
#pragma once

#include <map>
#include <string>

#include "common/types.h"
#include "sim/judges/checker.h"

namespace raftkv::sim {

// All functions throw Violation.
class BackupJudge {
 public:
  // Describes what a member had when it began to ship.
  struct Shipping {
    Index log_first;
    Index applied;
  };

  explicit BackupJudge(const Checker* checker) : checker_(checker) {}

  // Checks that a file which is being written holds only committed entries.
  void OnWriting(const std::string& path, const std::string& bytes) const;
  // Checks that a file which has appeared leaves no gap in its series.
  void OnStored(const std::string& path);

  // Returns whether a series ends within this member's log. The member must then begin no new one.
  // That is not so after a snapshot, or for a deposed leader that others have overtaken.
  bool CanContinue(const Shipping& member) const;
  bool HasSeries(const std::string& series) const { return ends_.contains(series); }
  // Checks that the series has every command that the member had applied.
  void OnShipped(const std::string& series, const Shipping& member) const;

 private:
  const Checker* const checker_;
  std::map<std::string, Index> ends_;  // the last entry of each series that has a file of changes
};

}  // namespace raftkv::sim
