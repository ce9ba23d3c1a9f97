// Rebuilds an applied state from a Raft log, outside a running member.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "common/types.h"
#include "raft/log_reader.h"
#include "store/kv_store.h"

namespace raftkv::replay {

struct Options {
  // The last entry to apply.
  Index last;
  // Stop earlier, after the entry that makes this revision; 0: no such bound.
  int64_t revision = 0;
  // If set, each entry for which `alone` is true is applied by itself and then passed to
  // `after_alone`, which thus sees the state as of that entry.
  std::function<bool(const Entry&)> alone;
  std::function<void(const Entry&)> after_alone;
  // If set, is called after each batch with the number of its entries.
  std::function<void(uint64_t)> on_progress;
};

// Applies the entries of `log` that follow the applied position of `kv`, and returns how many they
// were. Does not flush. Returns kOutOfRange if an entry goes past `options.revision`.
StatusOr<uint64_t> ApplyLog(const raft::LogReader& log, const Options& options, store::KvStore* kv);

}  // namespace raftkv::replay
