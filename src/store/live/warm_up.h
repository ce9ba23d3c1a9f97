// Walks one kind of record after a start, so that the first requests find the index of live keys filled.
#pragma once

#include <chrono>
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

// Says when the next KvStore::WarmUpStep is due.
enum class WarmUpPace {
  kAtOnce,  // requests are slower until the index is filled
  kSlowly,  // only the number of keys is still missing
  kAfterError,
  kDone,
};

// Returns how long to wait after a step that has returned `pace`, and has taken `took`.
inline std::chrono::nanoseconds PauseAfter(WarmUpPace pace, std::chrono::nanoseconds took) {
  constexpr int kPauseFactor = 50;  // so mere counting takes at most 2% of the time
  if (pace == WarmUpPace::kAtOnce || pace == WarmUpPace::kDone) return std::chrono::nanoseconds(0);
  return took * kPauseFactor + std::chrono::seconds(pace == WarmUpPace::kAfterError ? 10 : 0);
}

// It works in short steps, each on the newest state, because the index can't learn from a scan that
// is far behind the writes. However large the store, it ends after a fixed number of steps, and sooner
// if the index is nearly full.
class WarmUp {
 public:
  static constexpr size_t kKeysPerStep = 2048;

  // Walks from `begin` towards `end`, and returns where to go on, if anywhere. It may return
  // kCancelled after `records_max` records, live or dead.
  using Walk = std::function<StatusOr<std::optional<std::string>>(
      std::string_view begin, std::string_view end, size_t records_max)>;

  WarmUp(std::string begin, std::string end) : next_(std::move(begin)), end_(std::move(end)) {}

  // Returns whether there is more to do. An error ends the work; reads will meet and report it.
  bool Step(LiveIndex* index, const Walk& walk) {
    if (!next_) return false;
    const std::string from = *std::exchange(next_, std::nullopt);
    steps_ += (index->is_nearly_full() ? size_t{8} : 1) << failures_;
    if (steps_ > kStepsMax) return false;
    const auto rest = walk(from, end_, (4 * kKeysPerStep) << failures_);
    int64_t unused = 0;
    if (rest.ok()) next_ = *rest;
    if (rest.status().code() == Code::kCancelled)
      next_ = index->Count(from, end_, INT64_MAX, &unused);
    failures_ = next_ == from ? failures_ + 1 : 0;
    return next_.has_value();
  }

 private:
  static constexpr size_t kStepsMax = 1024;

  std::optional<std::string> next_;
  const std::string end_;
  size_t steps_ = 0;
  int failures_ = 0;  // steps in a row that got no further, as within one key's removed versions
};

}  // namespace raftkv::store
