// Looks for an order that explains a problem's answers.
//
// It uses Wing and Gong's search ("Testing and Verifying Concurrent Objects", 1993). Among the
// operations that began before any other must have ended, it takes one that fits the current
// values, and goes on. It backtracks when none fits. With Lowe's memo ("Testing for
// linearizability", 2017), it never searches a configuration (which operations are done, and the
// values) twice.
//
// It also never tries what can't help:
// - an operation that only reads, and fits, is taken at once, because if any order exists, then one
//   exists with the operation at this place;
// - a value that must still be seen and that nobody can write again is not overwritten;
// - an operation that may never have taken effect waits for its twin (ProblemOp), and is only taken
//   where it changes a value.
// If each value is written once, this leaves little to search, even with many unacknowledged
// writes.
//
// The memo holds 128-bit fingerprints. If two configurations had the same fingerprint, the search
// would skip one of them, and might call a good history illegal. The probability is 2^-80 for a
// billion configurations. Before Check reports an illegal history, it searches the smallest illegal
// part again with another seed.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "check/problem.h"

namespace raftkv::check {

enum class Verdict {
  kOk,       // there is an order
  kIllegal,  // there is none
  kUnknown,  // a limit was reached before that was known
};

struct SearchLimits {
  std::chrono::steady_clock::time_point deadline = std::chrono::steady_clock::time_point::max();
  uint64_t memory_bytes = uint64_t{1} << 30;  // a rough limit for the memo and the untried choices
};

struct SearchResult {
  Verdict verdict = Verdict::kUnknown;
  std::string why;              // when it is not kOk
  uint64_t configurations = 0;  // visited
};

SearchResult Search(const Problem& problem, const SearchLimits& limits, uint64_t seed);

}  // namespace raftkv::check
