// Checks whether a single key-value store that does one thing at a time could have given the
// answers in a history.
//
// Linearizability composes (Herlihy and Wing 1990, theorem 1), so groups of keys that share no
// operation are checked separately.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "check/search.h"

namespace raftkv::check {

struct CheckOptions {
  // The time limit for the verdict. Shrinking takes up to 10 s more for each violation.
  std::chrono::milliseconds time_max{60'000};
  uint64_t memory_bytes = uint64_t{1} << 30;
  uint64_t seed = 1;  // seeds the fingerprints of the search (check/search.h)
  bool revisions = true;
};

// Describes what is wrong, in as few operations as could be found. No order of these operations
// explains their answers, whatever the rest of the history was.
struct Violation {
  std::string why;
  std::vector<size_t> ops;        // positions in the history, by invocation
  std::vector<std::string> keys;  // the keys that these operations share
};

struct CheckReport {
  Verdict verdict = Verdict::kOk;
  std::string why;  // when the verdict is kUnknown: the first reason
  // One violation for each impossible answer, and one for each group of keys that is illegal even
  // without the impossible answers.
  std::vector<Violation> violations;
  size_t groups = 0;         // the number of groups of keys that were checked together
  size_t largest_group = 0;  // the number of operations in the largest group
  size_t unknown_groups = 0;
  uint64_t configurations = 0;
};

// Splits the history into groups of keys that operations use together. Returns the positions of
// each group's operations, in no particular order. Refused operations count, because a value that
// they wrote may have been seen.
std::vector<std::vector<size_t>> SplitByKeys(const History& history);

// Checks a history. The verdict is kIllegal if an answer is impossible by itself, a group of keys
// is illegal, or the revisions are illegal (check/revisions.h). Otherwise it is kUnknown if a group
// could not be decided, and kOk if all could.
CheckReport Check(const History& history, const CheckOptions& options);

}  // namespace raftkv::check
