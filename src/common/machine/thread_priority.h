// Lets requests go before long work in the background, when the processors are all busy.
#pragma once

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <string_view>
#include <tuple>
#include <utility>

namespace raftkv {

// Lowers the priority of the calling thread if its name is that of such work. That can't be undone, and
// new threads inherit it. So only those are listed that never start a thread for requests.
inline void LowerPriorityIfInBackground() {
  // The thread gets a third of another's time. With less, it would hold RocksDB's mutex for too long.
  constexpr int kNiceness = 5;
  thread_local bool has_looked = false;
  if (std::exchange(has_looked, true)) return;
  std::array<char, 16> text{};
  if (pthread_getname_np(pthread_self(), text.data(), text.size()) != 0) return;
  const std::string_view name(text.data());
  if (name.starts_with("rocksdb:") || name == "merge" || name == "backup-copy" ||
      name == "backup-check")
    std::ignore = nice(kNiceness);  // On Linux, each thread has its own.
}

}  // namespace raftkv
