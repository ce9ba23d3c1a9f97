// Says which writes may wait a moment for more to join them.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "common/types.h"
#include "store/records/command.h"

namespace raftkv::server {

// Counts commands, and says whether they are a few small changes of keys. A large batch gains nothing
// from growing. Other commands change leases, rights or members, which should not be delayed.
class SmallBatch {
 public:
  static constexpr size_t kCommandsMax = 32;
  static constexpr size_t kBytesMax = 64 << 10;

  // Returns whether the batch is still small with `command`.
  bool Add(std::string_view command) {
    using enum store::CommandType;
    ++commands_;
    bytes_ += command.size();
    return commands_ <= kCommandsMax && bytes_ <= kBytesMax &&
           store::IsCommandAmong(command, {kPut, kTxn, kDeleteRange});
  }

 private:
  size_t commands_ = 0;
  size_t bytes_ = 0;
};

inline bool IsSmallBatch(std::span<const Entry> entries) {
  SmallBatch batch;
  for (const Entry& entry : entries) {
    if (entry.kind != EntryKind::kCommand || !batch.Add(entry.bytes())) return false;
  }
  return true;
}

}  // namespace raftkv::server
