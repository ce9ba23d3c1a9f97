// Follows the calls of the user's program, and stops one at the moment that a fault aims at.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "torture/faults/tap.h"

namespace raftkv::torture {

// Stands for a caller that is not among the processes of any copy of the program.
inline constexpr int kUnknownCopy = -1;

enum class Aim {
  kCommitted,     // a write is committed, and its response is on the way
  kGuardedWrite,  // a copy that has a lease sends a put without one, as under a lock
  kAcquired,      // the response is on the way that gives a copy a lock, or a key with a lease
};

// Describes the call that was stopped.
struct CaughtCall {
  int copy = kUnknownCopy;
  std::string what;
};

// Sums up what the program has done so far.
struct ProgramUse {
  uint64_t calls = 0;   // those about keys, leases, watches and locks
  uint64_t writes = 0;  // those that were committed
  uint64_t leases = 0;
  uint64_t watches = 0;
  uint64_t compacted_watches = 0;
  // What it did that makes the store's own checks meaningless; empty if nothing.
  std::string interference;
};

// Has no threads and no clock. Beside a running proxy, use it only in Network::WithTaps.
class Traffic {
 public:
  // Gets the store's checks ready for a compaction, and returns a function that says whether they
  // are. Neither may block.
  using CompactionGate = std::function<std::function<bool()>()>;

  // Keeps the program from misleading the store's checks, whose keys have the prefixes `reserved`.
  void Protect(std::vector<std::string> reserved, CompactionGate gate);
  // Returns the tap for a new connection of `copy`. It must not outlive this object.
  std::unique_ptr<Tap> NewTap(int copy);

  // Lets `skip` moments of this kind pass, and stalls the connection at the next one.
  void Arm(Aim aim, int skip);
  const std::optional<CaughtCall>& caught() const { return caught_; }
  // Disarms, and lets the caught connection go on (kOpen) or breaks it (kReset).
  void Release(LinkState state);
  // Returns how many moments of this kind there have been.
  uint64_t moments(Aim aim) { return moments_[aim]; }

  // Withholds all further responses from the watches that are open now. Returns their number.
  int MuteWatches();
  // Returns how many events were withheld from watches that are still open.
  int WithheldEvents() const;
  // Breaks the connections of the muted watches.
  void CutMutedWatches();

  // Returns the last few leases that the copy was granted or has renewed. They may have expired.
  std::deque<int64_t> LeasesOf(int copy) { return leases_of_[copy]; }
  void ForgetLeasesOf(int copy) { leases_of_.erase(copy); }
  // Returns how many puts without a lease were committed.
  uint64_t plain_puts() const { return plain_puts_; }
  const ProgramUse& use() const { return use_; }

 private:
  class Connection;

  void NoteLease(int copy, int64_t lease);

  std::vector<std::string> reserved_;
  CompactionGate gate_;
  std::set<Connection*> connections_;
  std::optional<Aim> aim_;
  int skip_ = 0;
  std::optional<CaughtCall> caught_;
  std::map<Aim, uint64_t> moments_;
  std::set<int64_t> own_leases_;
  std::map<int, std::deque<int64_t>> leases_of_;
  uint64_t plain_puts_ = 0;
  ProgramUse use_;
};

}  // namespace raftkv::torture
