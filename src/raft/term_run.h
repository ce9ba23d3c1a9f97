// Stores the terms of a part of the log in little memory, however long that part is.
#pragma once

#include "common/types.h"

namespace raftkv::raft {

// Says that the entries from `first` up to the next run's `first` have the term `term`. Runs are in
// order, and both fields increase strictly, so that a binary search finds the term of any index
// without a disk read.
struct TermRun {
  Index first;
  Term term;

  bool operator==(const TermRun&) const = default;
};

}  // namespace raftkv::raft
