// Keeps live keys in memory, in order and with their newest versions, so that a read of the present
// never meets what was overwritten or deleted.
//
// The key space is divided into leaves (live_leaf.h). Every write goes to its leaf. A scan of the disk
// makes the leaves that it has passed complete, and from then on writes keep them so. When memory is
// short, the leaves that are cheapest to read again lose their values, and then their keys.
//
// Nothing of this is stored, and no answer depends on what the index happens to hold.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "store/live/live_leaf.h"
#include "store/live/live_piece.h"
#include "store/live/miss_rate.h"
#include "store/live/writer_first_mutex.h"
#include "store/records/key_version.h"

namespace raftkv::store {

struct LiveIndexLimits {
  size_t memory_bytes = 0;
  size_t leaf_keys = 128;
};

// Belongs to one column family. Thread-safe.
//
// A reader passes the revision `at` that it reads. All writes up to `at` must have been stored, and
// later ones may have been.
class LiveIndex {
 public:
  // `revision` is the store's.
  LiveIndex(const LiveIndexLimits& limits, int64_t revision);

  // Records a put or a delete. The versions of each key must come in order.
  void Store(const KeyVersion& version);
  // Stands in for Store where that would take too long: drops all knowledge of the keys around `key`,
  // which may change up to `revision`. Returns where these keys end.
  std::string Forget(std::string_view key, int64_t revision);

  // Returns whether the index knows the key's state at `at`. If so, `found` is its version, or empty.
  // A value that the index has is copied to `value`, unless that is null.
  bool Find(std::string_view key, int64_t at, std::optional<KeyVersion>* found, std::string* value);
  // Does the same, but returns false rather than sleep for the lock.
  bool TryFind(std::string_view key, int64_t at, std::optional<KeyVersion>* found,
               std::string* value);
  // Returns whether most recent calls of Find have returned true.
  bool mostly_finds() const;

  // Fills the empty `piece` from its beginning to at most `end`, and sets its end. A version above
  // `at` stands for a key whose state must be read from disk. Returns false, with no versions, if
  // the whole piece must be.
  bool Read(std::string_view end, int64_t at, bool wants_values, LivePiece* piece);
  // Adds the keys from `begin` to `end` to `count`, as far as it knows them. Returns the key from
  // which on it does not, if there is one.
  std::optional<std::string> Count(std::string_view begin, std::string_view end, int64_t at,
                                   int64_t* count);

  // Offers what a scan of the disk has found at `at`. If `insists`, it is kept even if it is young.
  void Learn(const LivePiece& piece, int64_t at, bool wants_values, bool insists = false);
  // Offers the value of a version that is live at `at`.
  void LearnValue(const KeyVersion& version, int64_t at);

  // Now and then returns true. A walk then insists, so that ranges that are read often get in.
  bool DrawLot();

  size_t leaf_keys() const { return limits_.leaf_keys; }
  size_t memory() const;
  // Replaces LiveIndexLimits::memory_bytes, and forgets what no longer fits.
  void LimitMemory(size_t bytes);
  // Returns whether at least half of the memory is free.
  bool has_room() const { return memory() < memory_max_ / 2; }
  bool is_nearly_full() const { return memory() >= memory_max_ / 8 * 7; }

 private:
  // By their first keys. Each ends where the next begins, and the first begins at "".
  using Leaves = std::map<std::string, LiveLeaf, std::less<>>;
  using Leaf = Leaves::iterator;

  // All of these need the mutex. The first three may share it.
  bool FindLocked(std::string_view key, int64_t at, std::optional<KeyVersion>* found,
                  std::string* value);
  Leaf LeafOf(std::string_view key);
  std::string_view EndOf(Leaf leaf, std::string_view limit) const;
  template <typename Function>
  void Change(Leaf leaf, const Function& change);
  Leaf Split(Leaf leaf, std::string key);
  void JoinIfSmall(Leaf first);
  void Balance(Leaf leaf);
  Leaf ChooseVictim();
  void KeepWithinMemory();
  // Readers that are further behind than this many deletions in a leaf read those keys from disk.
  size_t deletions_max() const { return limits_.leaf_keys; }

  const LiveIndexLimits limits_;
  std::atomic<size_t> memory_max_{limits_.memory_bytes};

  mutable WriterFirstMutex mutex_;
  Leaves leaves_;
  std::vector<Leaf> list_;   // all leaves, to draw samples from
  std::minstd_rand random_;  // with a fixed seed, for the simulator
  double clock_ = 0;         // the worth of the last victim
  int64_t revision_;         // the highest that was stored
  size_t memory_ = 0;
  MissRate misses_{1};  // of Find
};

}  // namespace raftkv::store
