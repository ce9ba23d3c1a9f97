// Fills an index of live keys after a start, so that the first requests need not.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/status.h"
#include "store/live/live_index.h"

namespace raftkv::store {

// It works in short steps, each on the newest state, because the index can't learn from a scan that
// is far behind the writes. It ends once the index is half full, so its time and memory are bounded.
class WarmUp {
 public:
  // Walks from `begin` to `end`. It may return kCancelled after `records_max` records.
  using Walk =
      std::function<Status(std::string_view begin, std::string_view end, size_t records_max)>;

  WarmUp(std::string begin, std::string end) : next_(std::move(begin)), end_(std::move(end)) {}

  // Returns whether there is more to do. An error ends the work; reads will meet and report it.
  bool Step(LiveIndex* index, const Walk& walk) {
    if (!next_) return false;
    const std::string from = *std::exchange(next_, std::nullopt);
    if (!index->has_room() || failures_ > kFailuresMax) return false;
    const Status status = walk(from, end_, kRecordsPerStep << failures_);
    if (!status.ok() && status.code() != Code::kCancelled) return false;
    int64_t unused = 0;
    next_ = index->Count(from, end_, INT64_MAX, &unused);
    failures_ = next_ == from ? failures_ + 1 : 0;
    return next_.has_value();
  }

 private:
  static constexpr size_t kRecordsPerStep = 4096;
  static constexpr int kFailuresMax = 10;

  std::optional<std::string> next_;
  const std::string end_;
  int failures_ = 0;  // steps in a row that got no further, as within one key's removed versions
};

}  // namespace raftkv::store
