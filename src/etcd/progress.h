// Lets the long operations on etcd's files say how far they are, and end early.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::etcd {

// Counts the work of one step after the other. Not thread-safe.
class Progress {
 public:
  // Is silent, and never ends the work.
  Progress() = default;
  // `say` gets a line such as "sorting the keys: 40%" every two seconds. `check` is called often, and
  // its error ends the work. Either may be null.
  Progress(std::function<void(const std::string&)> say, std::function<Status()> check);

  // `step` must be a literal.
  void Begin(std::string_view step, uint64_t total);
  Status Add(uint64_t done);

 private:
  std::function<void(const std::string&)> say_;
  std::function<Status()> check_;
  std::string_view step_;
  uint64_t total_ = 0;
  uint64_t done_ = 0;
  int64_t said_at_ms_ = 0;
};

}  // namespace raftkv::etcd
