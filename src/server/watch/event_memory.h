// Counts the memory of the events that wait to be sent, and decides whether more may be added.
//
// So that a few large revisions don't hold up all other watches, the memory has two halves: one for
// large amounts and for the chunks of large_revision.h, and one for small amounts.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace raftkv::server {

// Holds encoded events that any number of streams share.
using SharedEvents = std::shared_ptr<const std::string>;

// Used by one thread, except that any thread may drop SharedEvents.
class EventMemory {
 public:
  enum class Half : uint8_t { kSmall, kLarge };

  // What Keep counts on top of the events, for the string and its reference count.
  static constexpr size_t kKeepOverhead = 128;

  // Says whether a half may grow to so many bytes, beyond its share.
  using MayBorrow = std::function<bool(size_t half_bytes)>;

  // Amounts above `small_bytes_max` are large. `may_borrow` may be null.
  EventMemory(size_t bytes_max, size_t small_bytes_max, MayBorrow may_borrow)
      : half_bytes_(bytes_max / 2),
        small_bytes_max_(small_bytes_max),
        may_borrow_(std::move(may_borrow)) {}

  void Resize(size_t bytes_max) { half_bytes_ = bytes_max / 2; }

  Half HalfFor(size_t bytes) const {
    return bytes > small_bytes_max_ ? Half::kLarge : Half::kSmall;
  }
  // Returns whether a stream may take `bytes` more. `is_idle` says that no events wait on it. An
  // empty half takes any amount, because every event must be sent some time.
  bool Fits(size_t bytes, bool is_idle) const { return FitsIn(HalfFor(bytes), bytes, is_idle); }
  bool FitsIn(Half half, size_t bytes, bool is_idle) const;
  // Returns how much is left for the small events of streams that are not idle.
  size_t BacklogRoom() const;

  // Counts `events` until the last stream has dropped them.
  SharedEvents Keep(std::string events, Half half);
  // These count what a stream needs besides the shared events.
  void Charge(size_t bytes, Half half) { charged_[static_cast<size_t>(half)] += bytes; }
  void Release(size_t bytes, Half half) { charged_[static_cast<size_t>(half)] -= bytes; }

  size_t bytes() const { return Used(Half::kSmall) + Used(Half::kLarge); }

 private:
  using Counters = std::array<std::atomic<size_t>, 2>;

  size_t Used(Half half) const;

  size_t half_bytes_;
  const size_t small_bytes_max_;
  const MayBorrow may_borrow_;
  // Streams may drop events after the hub has gone.
  const std::shared_ptr<Counters> kept_ = std::make_shared<Counters>();
  std::array<size_t, 2> charged_{};
};

}  // namespace raftkv::server
