// Says how long a member's unfinished operations have taken so far.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace raftkv {

// One kind of work can wait for an earlier one in this list, so the first that hangs is the cause.
enum class WorkKind : uint8_t {
  kRead,   // one read of a table or blob file
  kLog,    // writing and syncing one batch of the log
  kApply,  // applying one batch
};
inline constexpr size_t kWorkKinds = 3;

struct WorkDelays {
  // By kind: the longest that an operation has been blocked, as work_judge.h defines it.
  std::array<std::chrono::milliseconds, kWorkKinds> blocked{};
  // The age of the oldest operation, blocked or not.
  std::chrono::milliseconds oldest{0};

  std::chrono::milliseconds& blocked_in(WorkKind kind) {
    return blocked[static_cast<size_t>(kind)];
  }
};

}  // namespace raftkv
