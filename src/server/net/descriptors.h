// Divides this process's file descriptors between connections and the database.
//
// If the database can't open a file, the node ends. So connections may use only a part of the
// descriptors. The kernel always assigns the lowest free number, so a new connection whose number is
// beyond a limit shows that this part is used up. connection_room.h says what happens then.
#pragma once

#include <sys/resource.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "common/log_pause.h"
#include "common/status.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/net/connection_room.h"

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

// Holds the limits for the connections of a port, and counts the refused ones. Thread-safe.
class ConnectionLimit {
 public:
  // Creates a limit. `whose` names the connections in the log, as in "client". `end` is the first
  // descriptor that they may not use. The ports for clients share a `room`; null: the port is alone.
  ConnectionLimit(std::string whose, int end, MemoryBudget* budget = StandaloneBudget(),
                  std::shared_ptr<ConnectionRoom> room = nullptr)
      : whose_(std::move(whose)),
        end_(end),
        memory_(budget),
        room_(room != nullptr ? std::move(room)
                              : std::make_shared<ConnectionRoom>(/*is_for_clients=*/false)) {}

  const std::string& whose() const { return whose_; }
  ConnectionRoom& room() const { return *room_; }
  // Returns whether `descriptor` is within the limit.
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
  const std::shared_ptr<ConnectionRoom> room_;
  std::atomic<uint64_t> refused_{0};
  LogPause log_pause_;
};

}  // namespace raftkv::server
