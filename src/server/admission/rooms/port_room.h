// Limits the connections of one HTTP server, below what the whole process could hold.
#pragma once

#include <concepts>
#include <cstddef>

namespace raftkv {

// Returns whether a server with `open` of its `max` connections takes one more. A full server first calls
// `close_idle`, which returns whether it has closed one. `slot` is the newcomer's rpc::Slot, or null.
bool AdmitAtPort(size_t open, size_t max, auto* slot, const std::predicate auto& close_idle) {
  if (open < max) return true;
  // In a burst, even the connections that are refused are busy for a moment. That must not keep out
  // a client that holds few. The descriptors still limit those.
  const bool holds_few = slot != nullptr && slot->Weight() == 0;
  const bool is_admitted = close_idle() || holds_few;
  if (slot != nullptr) slot->ReportFullServer(/*is_refused=*/!is_admitted);
  return is_admitted;
}

}  // namespace raftkv
