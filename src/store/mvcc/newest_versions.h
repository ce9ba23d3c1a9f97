// Remembers the newest versions of the keys that the apply thread wrote last. The next write of
// such a key need not search RocksDB for the version it replaces, and a get need not search for the
// version it asks for.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "store/mvcc/overlay.h"

namespace raftkv::store {

// Holds the newest versions, without their values, of as many keys as there is room for. Owned by
// the apply thread; other threads may use only FindRevision.
//
// The table only saves work. It is never stale, because the apply thread writes all versions, and
// stores those of a batch here before it writes the batch. Another column family starts with an
// empty table.
//
// The table has a fixed number of sets, each of up to two slots. A new version replaces the one in
// its set that was written first. Keys that are too long for a slot are not remembered.
//
// Sets are given their slots in order of first use, and keep them. If the hash chose the slot, a
// few thousand keys would touch most pages of the table.
class NewestVersions {
 public:
  static constexpr size_t kKeyBytesMax = 86;

  // Makes an empty table. Its slots take at most `bytes` of memory, and only as it fills. The sets
  // add 3% of `bytes`.
  explicit NewestVersions(size_t bytes);

  // Returns whether `key` is in the table, and if so sets all of `version` except its value. The
  // version may be a tombstone. `version->key` is the `key` passed in.
  bool Find(std::string_view key, KeyVersion* version) const;
  // Returns whether most recent calls of Find have found their key.
  bool mostly_finds() const { return misses_ < kMissesMax / 4; }
  // Finds the revision of the version stored last for `key`, which may be ahead of what is
  // published. Also returns false if that version is being stored right now. Any thread.
  bool FindRevision(std::string_view key, Revision* mod, bool* tombstone) const;
  // Stores `version`, which must be the newest of its key.
  void Store(const KeyVersion& version);

 private:
  struct alignas(uint64_t) Slot {
    uint32_t changes;  // odd while it is being changed
    uint32_t sub;
    int64_t mod;  // 0: the slot is free
    int64_t create_revision;
    int64_t version;
    int64_t lease;
    bool tombstone;
    uint8_t key_size;
    char key[kKeyBytesMax];

    bool Holds(std::string_view of) const {
      return mod != 0 && std::string_view(key, key_size) == of;
    }
  };
  static_assert(sizeof(Slot) == 128, "two cache lines");
  static constexpr size_t kSlotWords = sizeof(Slot) / sizeof(uint64_t);
  static constexpr size_t kWays = 2;
  static constexpr size_t kSetsMax = 1 << 30;  // so that a slot's index fits 32 bits
  static constexpr uint32_t kMissesMax = 1 << 20;

  // Holds indexes into `slots_`. Slot 0 stays free, and stands for a slot that is not given yet.
  using Set = std::array<uint32_t, kWays>;

  struct Free {
    void operator()(void* memory) const { std::free(memory); }
  };

  // Write and read a slot under a seqlock, so that other threads can read while the owner writes.
  static void Write(Slot* slot, const Slot& value);
  static bool Read(const Slot& slot, Slot* value);

  Set* SetOf(std::string_view key) const;
  // Returns the slot of `set` that holds `key`, or null.
  Slot* SlotOf(const Set& set, std::string_view key) const;
  // Returns a new slot if `set` has room for one, and otherwise the one that was written first.
  Slot* TakeSlot(Set* set);

  size_t set_count_;  // a power of two, or 0
  std::unique_ptr<Set[], Free> sets_;
  std::unique_ptr<Slot[], Free> slots_;
  uint32_t slots_given_ = 0;
  mutable uint32_t misses_ = kMissesMax;  // a moving average; kMissesMax if Find always fails
};

}  // namespace raftkv::store
