// Decides how much of clients' writes may be on the way through the log at once. It has no threads
// and no clock.
//
// The log is one queue: a write waits for all that entered it before. So the log gets only as much
// as keeps the disks and links busy, and the rest waits where it can be overtaken (request_shares.h).
// That amount depends on the machines, so the window is found by timing one write at a time, much as
// TCP Vegas does: it shrinks while writes take much longer than in an empty log, and grows otherwise.
// It is kept tight only while somebody gains from that (quiet_writers.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "server/admission/quiet_writers.h"

namespace raftkv::server {

// A write costs its bytes and `cost_of_write`.
struct WriteWindowLimits {
  uint64_t cost_of_write = 2 << 10;
  uint64_t cost_min = 192 << 10;
  uint64_t cost_first = 2 << 20;
  uint64_t cost_max = 256 << 20;
};

// Not thread-safe.
class WriteWindow {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit WriteWindow(const WriteWindowLimits& limits) : limits_(limits) {}

  uint64_t CostOf(uint64_t bytes) const { return bytes + limits_.cost_of_write; }
  uint64_t size() const { return size_; }

  // Small writes have a little room beyond the window, so they need not wait for a large one to end.
  bool HasRoomFor(uint64_t cost) const {
    return running_ < size_ || (IsSmall(cost) && running_small_ < size_ / 8);
  }
  // Reports how many entries of all members the log has that are not applied yet.
  void OnBacklog(uint64_t entries) { backlog_ = entries; }

  // Reports a new write, before it begins or waits.
  void OnArrival(Holder holder, uint64_t cost, Time now) {
    if (running_ >= limits_.cost_min) quiet_writers_.OnWrite(holder, cost, now);
  }
  void OnBegin(uint64_t write, uint64_t cost, Time now) {
    if (!timed_) timed_ = Timed{write, now, running_ + cost, IsUnloaded()};
    ++writes_;
    running_ += cost;
    if (IsSmall(cost)) {
      running_small_ += cost;
    } else {
      last_large_ = cost;
    }
  }
  // A write that has failed tells nothing about the log's speed.
  void OnEnd(uint64_t write, uint64_t cost, bool has_failed, Time now) {
    --writes_;
    running_ -= cost;
    if (IsSmall(cost)) running_small_ -= cost;
    if (!timed_ || timed_->write != write) return;
    if (!has_failed) Adapt(*timed_, now);
    timed_.reset();
  }

 private:
  using Seconds = std::chrono::duration<double>;
  struct Timed {
    uint64_t write;
    Time begin;
    uint64_t load;  // the cost of the running writes then, with its own
    bool is_unloaded;
  };

  bool IsSmall(uint64_t cost) const { return cost <= 16 * limits_.cost_of_write; }
  bool IsUnloaded() const;
  void Adapt(const Timed& timed, Time now);

  const WriteWindowLimits limits_;
  uint64_t size_ = limits_.cost_first;
  uint64_t size_min_ = limits_.cost_min;
  uint64_t backlog_ = 0;
  uint64_t writes_ = 0;   // that are running
  uint64_t running_ = 0;  // their cost
  uint64_t running_small_ = 0;
  uint64_t last_large_ = 0;  // the cost of the last write that was not small
  std::optional<Timed> timed_;
  Seconds last_unloaded_ = std::chrono::milliseconds(10);
  Seconds unloaded_latency_ = last_unloaded_;
  QuietWriters quiet_writers_;
};

}  // namespace raftkv::server
