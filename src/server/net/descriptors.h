// Divides this process's file descriptors between connections and the database.
//
// If the database can't open a file, the node ends. So connections may use only a part of the
// descriptors. This needs no counting, because the kernel always assigns the lowest free number:
// closing every connection whose number is beyond a limit leaves all higher numbers to others.
#pragma once

#include <sys/resource.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "common/log_pause.h"
#include "common/machine/memory_budget.h"
#include "common/status.h"

namespace raftkv::server {

// The fewest descriptors with which a node starts.
inline constexpr rlim_t kDescriptorsMin = 1024;

// So many connections are kept free for the ports that serve only HTTP, or only metrics.
inline constexpr int kHttpConnectionsMin = 256;
inline constexpr int kMonitorConnectionsMin = 32;

// Says which descriptors connections may use: those below these limits. The database has all higher
// ones.
struct DescriptorShares {
  int clients_end = 0;   // at the client URLs
  int http_end = 0;      // at the URLs for HTTP alone
  int monitors_end = 0;  // at --listen-metrics-urls
  int peers_end = 0;     // for other members
  int tables_max = 0;    // tables that the database keeps open
};

inline constexpr int kUsualTablesMax = 1024;
// Returns how many tables a backup or an outgoing snapshot may keep open, if the database keeps
// `tables_max`.
inline int CheckpointTablesMax(int tables_max) {
  return tables_max > kUsualTablesMax ? tables_max : 64;
}

// Divides up `limit` descriptors, which must be at least kDescriptorsMin.
DescriptorShares ShareDescriptors(rlim_t limit);

// Raises this process's soft limit of open files to the hard limit, and divides the descriptors. If
// there are fewer than kDescriptorsMin, returns kFailedPrecondition with a message that says what
// to do.
StatusOr<DescriptorShares> ClaimDescriptors();

// Decides which new connections may stay, and counts the refused ones. Thread-safe.
class ConnectionLimit {
 public:
  // Creates a limit. `whose` names the connections in the log, as in "client". `end` is the first
  // descriptor that they may not use.
  ConnectionLimit(std::string whose, int end, MemoryBudget* budget = NoMemoryLimit())
      : whose_(std::move(whose)), end_(end), memory_(budget) {}

  // Returns whether the newly accepted connection `descriptor` may stay. If not, the caller closes
  // it.
  bool Admit(int descriptor);
  // Returns the same, but counts and logs nothing.
  bool Allows(int descriptor) const { return descriptor < end_; }
  // Logs, at most once in a while, that connections can't even be accepted.
  void CannotAccept(int error);

  // Returns the budget in which the connections count (connection_room.h).
  MemoryBudget* memory() const { return memory_; }

  void CountRefusal() { refused_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t refused() const { return refused_.load(std::memory_order_relaxed); }

 private:
  const std::string whose_;
  const int end_;
  MemoryBudget* const memory_;
  std::atomic<uint64_t> refused_{0};
  LogPause log_pause_;
};

}  // namespace raftkv::server
