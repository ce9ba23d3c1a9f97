// Decides which scan may run next. It has no threads and no clock, so the simulator runs it too.
//
// Scans run in slices. Turns go round the clients, then round the connections of each, and then round
// the scans of each connection. Clients that hold little may exceed the limits on all scans together
// by a small reserve (common/shares/share_ledger.h).
//
// A scan that has begun keeps a thread, a view of the store and its answer so far, so it needs one of
// a few places. It begins in a place for short scans. If it turns out to be long, it moves to a place
// for long ones, or gives up and waits for one. So a short scan never waits for a long one to end.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>

#include "common/machine/thresholds.h"
#include "common/shares/share_ledger.h"
#include "common/status.h"

namespace raftkv::server {

// docs/use/clients.md states the defaults.
struct ScanLimits {
  size_t try_keys = Threshold(1024, 2);  // a read that meets more begins again as a scan
  size_t turns = 1;                      // scans that run at the same time
  // A slice ends after this many keys, or this many bytes read or kept.
  size_t slice_keys = 2048;
  size_t slice_bytes = 512 << 10;
  size_t short_slices = 16;       // a scan that needs more is long
  size_t short_bytes = SIZE_MAX;  // and so is one that has gathered this much

  size_t short_places = 8;
  size_t long_places = 32;
  size_t connection_places = 4;  // of each kind
  // So many more places of each kind are for clients that have none.
  size_t reserve_places = 2;
  // More scans than these may not wait for a place, and are refused.
  size_t waiting_max = 4096;
  size_t connection_waiting_max = 1024;

  // Memory counts what scans have gathered, and answers that are not sent yet. A scan is large once
  // it has gathered more than a short one can.
  //
  // From this much memory on, only the oldest large scan goes on.
  size_t shared_bytes = size_t{512} << 20;
  // From this much memory on, no scan gets a place, and new ones are refused.
  size_t bytes_max = size_t{2} << 30;
  // From this much on, no scan gets a place either, but new ones wait, which takes no memory.
  size_t place_bytes_max = SIZE_MAX;
  // From this much in unsent answers on, no large scan goes on.
  size_t unsent_bytes_max = size_t{1} << 30;
  // From this much in its own unsent answers on, a connection gets no more places.
  size_t connection_unsent_bytes_max = size_t{128} << 20;
  // Beyond this, one scan has to borrow memory. Together with unsent answers, it waits there.
  size_t answer_bytes_max = SIZE_MAX;
  // Clients that hold little may use this much more, when the limits above would stop them.
  size_t reserve_bytes = size_t{256} << 20;
};

struct ScanStats {
  size_t running = 0;
  size_t paused = 0;   // these have a place, and wait for a turn or for memory
  size_t waiting = 0;  // for a place
  size_t gathered_bytes = 0;
  size_t unsent_bytes = 0;
  uint64_t slices = 0;  // since the start
  uint64_t begun_again = 0;
  uint64_t refused = 0;
  // ScanRoom adds this one, and ReadLanes the next.
  int64_t last_too_large_s = 0;  // when a read was last refused for its size, in Unix time
  uint64_t spilled_bytes = 0;
};

// Not thread-safe. After any change, call NextTurn until it returns nothing.
class ScanScheduler {
 public:
  using ScanId = uint64_t;

  explicit ScanScheduler(const ScanLimits& limits) : limits_(limits) {}
  // Scans that have a place keep it, even if there are fewer places now.
  void SetLimits(const ScanLimits& limits) { limits_ = limits; }

  // Adds a scan, or returns kUnavailable if it is past a limit and `may_refuse`.
  StatusOr<ScanId> Add(Holder holder, bool may_refuse);
  // Gives a turn to the scan that should run a slice now, if there is any.
  std::optional<ScanId> NextTurn();

  // Reports that the scan has run a slice, and holds `gathered_bytes`. If this returns true, its turn
  // is over. If not, it must drop its work, and then call Requeue or End.
  bool EndSlice(ScanId id, size_t gathered_bytes);
  // Ends the turn of a scan that has dropped its work. It begins again at its next turn.
  void Requeue(ScanId id);
  // Counts an answer in place of what the scan has gathered, until OnSent. The scan keeps its turn.
  void OnAnswer(ScanId id, size_t bytes);
  // Removes a scan that has the turn.
  void End(ScanId id);
  // Reports that an answer has been sent or dropped. This may come before End.
  void OnSent(Holder holder, size_t bytes);
  // Removes a scan and returns true if it has no place. Otherwise the scan gets its next turn whatever
  // the memory, in which it should end.
  bool Cancel(ScanId id);

  // Says how much of `answer_bytes_max` other work holds for now.
  void SetLent(size_t bytes) { lent_bytes_ = bytes; }
  // Returns whether that keeps the scan from going on, and with it all other large ones.
  bool WaitsForOtherWork(ScanId id) const {
    return lent_bytes_ > 0 && !large_.empty() && large_.front() == id && !MayRun(id);
  }

  // Returns whether scans compete for memory, so that each should keep little of its answer there.
  bool is_crowded() const {
    constexpr size_t kLongAnswerBytes = 16 << 20;  // a guess for a scan that has not ended yet
    return stats_.unsent_bytes + waiting_long_ * kLongAnswerBytes >= limits_.shared_bytes;
  }
  // Returns whether `holder` has so little memory that it may use the reserve.
  bool MayBorrowSlice(Holder holder) const;

  // Returns the client that has the most waiting scans, or else the most memory.
  uint64_t Culprit() const { return (waiting_.total() > 0 ? waiting_ : memory_).Culprit(); }

  const ScanStats& stats() const { return stats_; }

 protected:
  ScanStats stats_;

 private:
  enum Kind : uint8_t { kShort, kLong };
  struct Scan {
    Holder holder;
    Kind kind = kShort;
    bool has_place = false;
    bool is_large = false;
    bool is_cancelled = false;
    size_t slices = 0;
    size_t gathered_bytes = 0;
  };
  // Holds a connection's scans of one kind.
  struct Queue {
    std::deque<ScanId> waiting;
    size_t places = 0;
    uint64_t ticket = 0;  // the queue with the lowest gets the next free place
  };
  struct Connection {
    std::array<Queue, 2> queues;  // by Kind
    std::deque<ScanId> paused;    // in the order of their turns
    size_t unsent_bytes = 0;
    size_t borrowed_bytes = 0;  // from the reserve

    size_t places() const { return queues[kShort].places + queues[kLong].places; }
    size_t waiting() const { return queues[kShort].waiting.size() + queues[kLong].waiting.size(); }
  };

  size_t memory() const { return stats_.gathered_bytes + stats_.unsent_bytes; }
  size_t large_bytes() const {
    return std::min(limits_.short_bytes, limits_.short_slices * limits_.slice_bytes);
  }
  Status CheckRoom(Holder holder) const;
  size_t PlacesOf(Kind kind) const {
    return kind == kShort ? limits_.short_places : limits_.long_places;
  }
  void BorrowSlice(Holder holder);
  bool HasMemoryForPlace() const;
  bool MayTakePlace(Holder holder, const Connection& connection, Kind kind) const;
  bool MayRun(ScanId id) const;
  void Wait(ScanId id, Kind kind);
  void EndWait(const Scan& scan);
  void FillPlaces(Kind kind);
  void TakePlace(Scan* scan, Kind kind);
  void LeavePlace(Scan* scan);
  void SetGathered(Scan* scan, size_t bytes);
  void RepayReserve(Holder holder);
  void ForgetIfIdle(Holder holder);

  ScanLimits limits_;
  std::map<ScanId, Scan> scans_;
  std::map<Holder, Connection> connections_;
  std::list<Holder> rotation_;         // the connections with places, in the order of their turns
  std::deque<ScanId> large_;           // in the order in which they became large
  std::array<ShareLedger, 2> places_;  // by Kind
  ShareLedger waiting_;
  ShareLedger memory_;
  size_t waiting_long_ = 0;
  size_t borrowed_bytes_ = 0;
  ScanId last_scan_ = 0;
  uint64_t last_ticket_ = 0;
  size_t lent_bytes_ = 0;
};

}  // namespace raftkv::server
