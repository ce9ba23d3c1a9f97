#include "server/admission/write_window.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {

// The smallest window counts as no load. So if the disks get slower for good, the window shrinks until
// that is noticed, and then grows again. The other members' windows must be about as small. Otherwise
// each member would take the others' queues for the log's usual speed, and add its own.
bool WriteWindow::IsUnloaded() const {
  constexpr uint64_t kUsualMembers = 3;
  return running_ < size_min_ && backlog_ <= kUsualMembers * (writes_ + 1);
}

void WriteWindow::Adapt(const Timed& timed, Time now) {
  constexpr Seconds kSlow(0.25);
  const Seconds latency = now - timed.begin;
  // The writes that came just after it may have been in its batch, so its end counts too.
  const bool is_unloaded = timed.is_unloaded && IsUnloaded();
  const uint64_t load = std::max(timed.load, running_);
  // The lower of two, so that one slow sync or an election does not count as the usual speed.
  if (is_unloaded) unloaded_latency_ = std::min(latency, std::exchange(last_unloaded_, latency));
  const bool is_tight = quiet_writers_.AreAround(now);
  const Seconds target = is_tight ? std::max(Seconds(0.01), 1.25 * unloaded_latency_)
                                  : std::max(kSlow, 3 * unloaded_latency_);

  // At the speed that this write has seen, so much would take the target time.
  const double factor_max = is_tight ? 1.5 : 4;
  const double factor = factor_max * latency <= target ? factor_max : target / latency;
  const auto fitting = static_cast<uint64_t>(static_cast<double>(load) * factor);
  if (latency <= target) {
    size_ = std::clamp(fitting, size_, limits_.cost_max);
  } else if (!is_unloaded) {
    size_ = std::clamp(fitting, std::max(size_ / 4, limits_.cost_min), size_);
  }
  // A slow link idles in one direction unless two large writes may run: one can then travel to the
  // leader while the other comes back.
  const bool needs_two = latency > kSlow && running_ > running_small_;
  size_min_ = std::min(limits_.cost_min + (needs_two ? last_large_ : 0), limits_.cost_max);
  size_ = std::max(size_, size_min_);
}

}  // namespace raftkv::server
