#include "server/watch/event_memory.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {

size_t EventMemory::Used(Half half) const {
  const auto index = static_cast<size_t>(half);
  return (*kept_)[index].load(std::memory_order_relaxed) + charged_[index];
}

// Clients that have stopped reading keep what they have got. So the last quarter of the small half
// is for idle streams, and the last eighth for their smallest events.
bool EventMemory::FitsIn(Half half, size_t bytes, bool is_idle) const {
  const size_t used = Used(half);
  if (used == 0) return true;
  if (half == Half::kSmall && !is_idle) return bytes <= BacklogRoom();
  const bool leaves_reserve = half == Half::kSmall && bytes > small_bytes_max_ / 16;
  if (used + bytes <= half_bytes_ - (leaves_reserve ? half_bytes_ / 8 : 0)) return true;
  return is_idle && may_borrow_ != nullptr && may_borrow_(used + bytes);
}

size_t EventMemory::BacklogRoom() const {
  const size_t limit = half_bytes_ - half_bytes_ / 4;
  return limit - std::min(limit, Used(Half::kSmall));
}

SharedEvents EventMemory::Keep(std::string events, Half half) {
  // A string that has grown step by step can take twice its size.
  if (events.capacity() > events.size() + 32) events.shrink_to_fit();
  const size_t bytes = events.size() + kKeepOverhead;
  const auto index = static_cast<size_t>(half);
  (*kept_)[index].fetch_add(bytes, std::memory_order_relaxed);
  return {new std::string(std::move(events)),
          [counters = kept_, index, bytes](const std::string* kept) {
            delete kept;
            (*counters)[index].fetch_sub(bytes, std::memory_order_relaxed);
          }};
}

}  // namespace raftkv::server
