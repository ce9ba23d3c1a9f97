// Shares a member's room for writes and linearizable reads among its clients. It has no threads and no
// clock, so the simulator runs it too.
//
// A request is refused if too many are in progress, unless its client holds few of them
// (common/shares/share_ledger.h). An admitted write waits in a fair queue while the log has enough
// to do (write_window.h).
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/shares/fair_queue.h"
#include "common/shares/share_ledger.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/admission/write_window.h"
#include "server/replica/replica.h"
#include "store/records/command.h"

namespace raftkv::server {

// Says whose room a request takes.
struct Claim {
  enum Kind : uint8_t {
    kClient,
    // Probes, logins, revocations, compactions and the operator's commands are needed most when the
    // member is overloaded. So they have as much room again, which nothing else can take.
    kVital,
    kOwn,  // the member's own work, which is never refused and never waits
  };
  Kind kind = kClient;
  Holder holder = {};

  static Claim ForWrite(store::CommandType type, Holder holder) {
    using enum store::CommandType;
    const bool is_usual = type == kPut || type == kTxn || type == kDeleteRange ||
                          type == kLeaseGrant || type == kCopy;
    return {is_usual ? kClient : kVital, holder};
  }
  static Claim ForRead(ReadNeeds needs, Holder holder = {}) {
    return {needs == ReadNeeds::kEverything ? kClient : kVital, holder};
  }
};

struct RequestLimits {
  uint64_t requests_max = 20'000;
  uint64_t bytes_max = 256 << 20;  // of commands
  WriteWindowLimits window;
};

struct RequestStats {
  uint64_t writes_waiting = 0;
  uint64_t window_bytes = 0;
  uint64_t writes_delayed = 0;  // since the start
  uint64_t refused = 0;
};

// Not thread-safe.
class RequestShares {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Stands for an admitted request.
  struct Ticket {
    Claim claim;
    uint64_t write = 0;  // its id
    uint32_t bytes = 0;  // 0: it is a read
    bool is_in_ledger = false;
    bool uses_byte_reserve = false;
    bool uses_memory_reserve = false;
  };

  // `timeout` is that of a request.
  RequestShares(const RequestLimits& limits, std::chrono::microseconds timeout,
                MemoryBudget* memory)
      : limits_(limits), timeout_(timeout), memory_(memory) {}

  // Lowers the limit on bytes, as on a nearly full disk.
  void LimitBytes(uint64_t bytes) { bytes_limit_ = std::min(bytes, limits_.bytes_max); }

  // See WriteWindow::OnBacklog.
  void OnBacklog(uint64_t entries) {
    for (Room& room : rooms_) room.window.OnBacklog(entries);
  }

  // Counts a write's memory, if there is room for it. This is separate from AdmitWrite because it may
  // measure the process, which should not happen under the caller's lock.
  static std::optional<Ticket> TakeMemory(MemoryBudget* memory, const Claim& claim,
                                          const ReplicaWrite& write);
  // These two return nothing if the request must be refused as "too many requests".
  std::optional<Ticket> AdmitRead(const Claim& claim);
  std::optional<Ticket> AdmitWrite(std::optional<Ticket> with_memory);
  void EndRead(const Ticket& ticket) { Release(ticket); }
  // Call it when the write's `done` is called, and then NextWrite.
  void EndWrite(const Ticket& ticket, bool has_failed, Time now);

  // Returns true if an admitted write may go to the replica now. Otherwise it keeps the write, which
  // may be next all the same.
  bool BeginOrKeep(const Ticket& ticket, ReplicaWrite* write, Time now) {
    if (ticket.claim.kind == Claim::kOwn) return true;
    if (ticket.claim.kind == Claim::kClient) write->connection = ticket.claim.holder.connection;
    Room& room = rooms_[ticket.claim.kind];
    const uint64_t cost = room.window.CostOf(ticket.bytes);
    room.window.OnArrival(ticket.claim.holder, cost, now);
    if (room.waiting.empty() && room.window.HasRoomFor(cost)) {
      room.window.OnBegin(ticket.write, cost, now);
      return true;
    }
    Keep(ticket, std::move(*write));
    return false;
  }
  // Returns a kept write that may go to the replica now. Call it until it returns nothing.
  std::optional<ReplicaWrite> NextWrite(Time now);
  bool has_waiting_writes() const { return writes_waiting() > 0; }

  // These two return kept writes, which were never proposed. The caller must fail them.
  //
  // A write may wait past its deadline while its client waits too and other writes succeed. So a long
  // burst is worked off whole, but a log that stands still is noticed in the usual time.
  std::vector<ReplicaWrite> TakeExpired(Time now) { return TakeKept(/*takes_all=*/false, now); }
  std::vector<ReplicaWrite> TakeAll(Time now) { return TakeKept(/*takes_all=*/true, now); }

  RequestStats stats() const {
    return {writes_waiting(), rooms_[Claim::kClient].window.size(), delayed_, refused_};
  }

 private:
  // Counts one thing, such as requests, for one kind of claim.
  struct Count {
    uint64_t in_use = 0;
    ShareLedger ledger;  // of those with Ticket::is_in_ledger
  };
  struct Room {
    explicit Room(const WriteWindowLimits& limits) : window(limits) {}

    Count requests;
    Count bytes;
    uint64_t reserve_bytes = 0;  // a part of those
    WriteWindow window;
    FairQueue<ReplicaWrite> waiting;
    Time last_success;
  };

  uint64_t writes_waiting() const {
    return rooms_[Claim::kClient].waiting.size() + rooms_[Claim::kVital].waiting.size();
  }
  // Adds the request to its room, if that admits it.
  bool Take(Ticket* ticket);
  bool TakeNearLimit(Ticket* ticket);
  void Release(const Ticket& ticket);
  void ReleaseMemory(const Ticket& ticket);
  void Keep(const Ticket& ticket, ReplicaWrite write);
  void Unkeep(const ReplicaWrite& write);
  std::vector<ReplicaWrite> TakeKept(bool takes_all, Time now);

  const RequestLimits limits_;
  const std::chrono::microseconds timeout_;
  MemoryBudget* const memory_;
  uint64_t bytes_limit_ = limits_.bytes_max;
  std::array<Room, Claim::kOwn> rooms_{Room(limits_.window), Room(limits_.window)};
  // Several users may share a connection. The fair queue would let one overtake another, so a
  // connection's kept writes all queue under the user of the first one.
  struct KeptOfConnection {
    Holder holder;
    size_t writes = 0;
  };
  std::unordered_map<uint64_t, KeptOfConnection> kept_;  // by ReplicaWrite::connection
  uint64_t delayed_ = 0;
  uint64_t refused_ = 0;
};

}  // namespace raftkv::server
