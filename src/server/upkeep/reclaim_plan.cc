#include "server/upkeep/reclaim_plan.h"

#include <algorithm>

namespace raftkv::server {
namespace {

constexpr uint64_t kMergedBytesPerMs = 32 << 10;

}  // namespace

bool HasMuchGarbage(const store::StateSize& size) {
  return static_cast<double>(size.Bytes() - size.BytesInUse()) >
         kGarbageShareMax * static_cast<double>(size.Bytes());
}

std::optional<std::chrono::milliseconds> ReclaimDelay(const store::StateSize& size,
                                                      bool disk_is_full) {
  constexpr uint64_t kBytesWorthIt = 4 << 20;
  constexpr uint64_t kWaitFactor = 100;
  constexpr std::chrono::milliseconds kAtOnce(0);
  if (size.deletions == 0 && size.blob_garbage_bytes == 0) return std::nullopt;
  if (disk_is_full) return kAtOnce;
  if (size.Bytes() < kBytesWorthIt) return std::nullopt;
  if (HasMuchGarbage(size)) return kAtOnce;
  if (size.deletions == 0) return std::nullopt;
  // A few deletions may hide most of the large values, and the merge that shows it is cheap.
  if (size.blob_bytes >= size.table_bytes) return kAtOnce;
  return std::chrono::milliseconds(kWaitFactor * size.table_bytes / kMergedBytesPerMs);
}

bool ScansAreWorthAMerge(const store::StateSize& size, uint64_t records_passed) {
  constexpr uint64_t kRecordsPassedPerMs = 5000;
  constexpr uint64_t kMergeMsMin = 10;
  return records_passed / kRecordsPassedPerMs >=
         std::max(kMergeMsMin, size.table_bytes / kMergedBytesPerMs);
}

}  // namespace raftkv::server
