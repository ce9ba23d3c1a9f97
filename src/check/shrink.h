// Finds the smallest illegal part of an illegal history.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "check/history.h"

namespace raftkv::check {

// Returns a part of `ops` that is illegal by itself. `ops` are positions in `history`, and must be
// illegal. First cuts the history at the first return that shows the violation; operations that
// return later count as unanswered. Then leaves out one operation after the other, until
// `deadline`. An operation is left out, or a part of its answer ignored, only if that can't make a
// good history illegal. So the result is a proof.
std::vector<size_t> Shrink(const History& history, const std::vector<size_t>& ops, uint64_t seed,
                           std::chrono::steady_clock::time_point deadline);

}  // namespace raftkv::check
