// Tests how fast a disk syncs, and whether it keeps what it has confirmed. All functions block, use
// one file of 64 MiB in `directory`, and return kIoError if they can't.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/status.h"

namespace raftkv::tools::ctl {

struct SyncTimes {
  double median_ms = 0;
  double p99_ms = 0;
  double per_second = 0;
};

// Writes `bytes` and syncs them, again and again for `seconds`. Like a node's log, it writes over
// zeros that are on the disk already. Leaves no file behind.
StatusOr<SyncTimes> TimeSyncs(const std::string& directory, size_t bytes, double seconds);

// The number of blocks that fit into the file. Once it is full, each block replaces the oldest one.
inline constexpr uint64_t kTrialBlocks = 16384;

// Returns the path of the file that WriteBlocks leaves.
std::string TrialFile(const std::string& directory);

// Writes blocks with the numbers 1, 2, 3 and so on. Calls `confirm` after each is synced, and ends
// when that returns false. Returns kAlreadyExists if the file of an earlier trial is there.
Status WriteBlocks(const std::string& directory, const std::function<bool(uint64_t)>& confirm);

// Returns how many of the blocks up to number `confirmed` are missing or damaged, and were not
// replaced by a later one.
StatusOr<uint64_t> CountLostBlocks(const std::string& directory, uint64_t confirmed);

}  // namespace raftkv::tools::ctl
