// Decides which connections are closed when there is no room for a new one. It has no threads and no
// clock.
//
// A connection lasts as long as its client likes, so a reserve alone would soon be used up. Instead,
// the client that holds the most loses one to a client that holds fewer.
//
// Nothing tells an operator or a probe from a leaking program at the same address before it has
// connected. So a few connections for which nobody makes room are taken as guests, and each further
// one closes an old guest.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <unordered_map>
#include <vector>

#include "common/shares/share_ledger.h"
#include "server/admission/rooms/connection_use.h"
#include "server/admission/rooms/memory_budget.h"

namespace raftkv::server {

// Returns about how much memory an idle connection takes, with its socket in the kernel.
constexpr size_t IdleConnectionBytes(bool is_http2, bool is_tls) {
  return (is_http2 ? 24 << 10 : 8 << 10) + (is_tls ? 20 << 10 : 0);
}
// The same during a TLS handshake.
inline constexpr size_t kHandshakeBytes = 64 << 10;

// Not thread-safe.
class ConnectionShares {
 public:
  // A client with up to so many connections loses none to a client that holds more, and none that
  // is in use to anybody.
  static constexpr uint64_t kFew = 8;

  // Connections that are being closed use descriptors beyond their port's limit, as guests do.
  static constexpr size_t kClosingMax = 32;

  struct Entry {
    enum class Standing : uint8_t { kNone, kResident, kGuest };

    const ConnectionUse* usage = nullptr;
    const void* port = nullptr;  // is equal for connections under the same limit
    uint64_t host_key = 0;       // a ClientKey
    uint64_t client_key = 0;     // equals host_key until more is known; change it with Rename
    uint64_t bytes = 0;          // the memory that it counts as
    bool lacked_memory = false;  // when it came
    Standing standing = Standing::kNone;
    std::list<Entry*>::iterator place;

    // Returns how much memory other connections must free before this one can stay.
    uint64_t missing_bytes() const { return lacked_memory ? bytes : 0; }
  };

  // Without `takes_used`, only expendable connections are closed.
  explicit ConnectionShares(bool takes_used) : takes_used_(takes_used) {}

  // Counts a new connection. ConnectionUse needs the count.
  void NoteArrival() { arrivals_.fetch_add(1, std::memory_order_relaxed); }
  const std::atomic<uint64_t>* arrivals() const { return &arrivals_; }

  // An entry must live until it is removed. Adding it again changes its standing.
  void AddResident(Entry* entry);
  void AddGuest(Entry* entry);
  void Remove(Entry* entry);
  void Rename(Entry* entry, uint64_t client_key);

  // Lists the connections that must be closed for a new one.
  struct Losers {
    std::vector<Entry*> residents;
    Entry* guest = nullptr;
  };
  // Finds a place for a connection that lacks memory or a descriptor, while `closing` others are being
  // closed. Its standing shows whether it got one. Notes each refusal in `budget`.
  Losers Place(Entry* entry, bool lacks_descriptor, size_t closing, const MemoryBudget& budget);
  // Notes that a connection is closed for lack of room, and who holds the most.
  void NoteRefusal(const MemoryBudget& budget) const;
  // Does the same for one that has met the limit of its own port.
  void NoteFullPort(const Entry& entry, const MemoryBudget& budget);

  // Chooses at least one resident to close, and as many as have `bytes` together, and removes them.
  // If they suffice, `entry` becomes a resident.
  std::vector<Entry*> MakeRoomFor(Entry* entry, uint64_t bytes);
  // Returns the guest to close for a new one. There must be a guest.
  Entry* FirstGuestToGo() const;

  const std::list<Entry*>& guests() const { return guests_; }
  uint64_t residents() const { return by_client_.total(); }
  uint64_t HeldBy(const Entry& entry) const { return by_client_.OfClient(entry.client_key); }
  // Returns a connection of the client that holds the most, or null.
  const Entry* OfLargestClient() const;

 private:
  Entry* ChooseFor(const Entry& entry);
  // Returns the connection that its client would miss least.
  Entry* FirstToGoOf(uint64_t client_key);
  Entry* LongestExpendable() const;
  bool IsExpendable(const Entry& entry) const;

  const bool takes_used_;
  std::atomic<uint64_t> arrivals_{0};
  // These four have only residents.
  ShareLedger by_client_;
  ShareLedger by_host_;                                    // and within each host, by client
  std::unordered_map<const void*, ShareLedger> by_port_;   // and within each port, by client
  std::unordered_map<uint64_t, std::list<Entry*>> lists_;  // by client
  std::list<Entry*> guests_;                               // the oldest first
};

}  // namespace raftkv::server
