// Holds what the index of live keys (live_index.h) knows about one range of keys.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/records/key_version.h"

namespace raftkv::store {

// Holds the newest version of one live key, with or without its value.
class LiveEntry {
 public:
  // Larger values are never kept: sending one costs more than finding it on disk.
  static constexpr size_t kValueBytesMax = 2047;

  LiveEntry(const KeyVersion& version, bool keeps_value);

  std::string_view key() const { return {bytes_.get(), key_size_}; }
  char tag() const { return tag_; }  // a hash of the key
  int64_t mod_revision() const { return mod_revision_; }
  // The result points into this entry.
  KeyVersion version() const;
  bool has_value() const { return kept_value_size_ == value_size_; }
  size_t memory() const;

 private:
  std::unique_ptr<char[]> bytes_;  // the key, then the value
  uint32_t key_size_;
  uint32_t value_size_;
  uint16_t kept_value_size_;
  char tag_;
  uint32_t sub_;
  int64_t mod_revision_;
  int64_t create_revision_;
  int64_t version_;
  int64_t lease_;
};

// A leaf knows every key of its range that has changed after revision `since()`: it is among the
// entries or among the deletions. A *complete* leaf also has entries for all other live keys.
// The index knows the leaf's range. Not thread-safe.
class LiveLeaf {
 public:
  struct Deletion {
    std::string key;
    int64_t revision = 0;
  };

  // Stands for deletions that were dropped: up to `revision`, of keys from `begin` to before `end`.
  struct Gap {
    int64_t revision = 0;
    std::string begin;
    std::string end;

    void Include(const Gap& other);
  };

  explicit LiveLeaf(int64_t since) : since_(since), gaps_since_(since), keys_changed_at_(since) {}

  int64_t since() const { return since_; }
  // From this revision on, it knows the same outside GapAfter.
  int64_t gaps_since() const { return gaps_since_; }
  // Returns where the dropped deletions after revision `at` lie; its `end` is empty if there are none.
  Gap GapAfter(int64_t at) const;
  // Returns a revision after which no key was created or deleted.
  int64_t keys_changed_at() const { return keys_changed_at_; }
  bool is_complete() const { return is_complete_; }
  bool keeps_values() const { return keeps_values_; }
  bool knows_nothing() const { return !is_complete_ && entries_.empty() && deletions_.empty(); }
  size_t size() const { return entries_.size(); }
  size_t memory() const { return memory_; }
  // Returns about how many overwritten or deleted records a scan of the disk would have to pass.
  uint64_t dead_records() const {
    return std::atomic_ref(dead_records_).load(std::memory_order_relaxed);
  }

  // Several readers may call these two at once.
  void set_dead_records(uint64_t records) {
    std::atomic_ref(dead_records_).store(records, std::memory_order_relaxed);
  }
  void NoteUse(double clock) {
    const std::atomic_ref last(used_at);
    if (last.load(std::memory_order_relaxed) < clock) last.store(clock, std::memory_order_relaxed);
  }

  const LiveEntry* Find(std::string_view key) const;
  // An empty `end` means that there is none.
  std::span<const LiveEntry> Between(std::string_view begin, std::string_view end) const;
  const std::vector<Deletion>& deletions() const { return deletions_; }

  // Records a put or a delete. Beyond `deletions_max`, it forgets the older half of the deletions.
  void Store(const KeyVersion& version, size_t deletions_max);
  // Makes the leaf complete. `scanned` are all its keys at revision `at`, which is at least since().
  void Complete(std::span<const KeyVersion> scanned, int64_t at, bool keeps_values);
  // Adds the value of a version that was live at `at`, which is at least since(), if it still is.
  void KeepValue(const KeyVersion& version, int64_t at);
  void DropValues();
  // Drops everything. No change after `revision` has been stored yet.
  void Forget(int64_t revision);

  // Moves the keys from `key` on to a new leaf.
  LiveLeaf Split(std::string_view key);
  // Takes over the following leaf. Both or neither must be complete.
  void Join(LiveLeaf next, size_t deletions_max);

  // These belong to the index: its clock at the leaf's last use, and the leaf's position in its list.
  double used_at = 0;
  size_t position = 0;

 private:
  size_t PositionOf(std::string_view key) const;
  void Replace(LiveEntry* entry, LiveEntry by);
  void LimitDeletions(size_t deletions_max);
  double SignsOfAge() const;
  void LimitGaps();
  void Recount();  // the memory and the tags

  std::vector<LiveEntry> entries_;  // in key order
  // One for each entry. A binary search would miss the processor's cache at each step.
  std::string tags_;
  std::vector<Deletion> deletions_;
  std::vector<Gap> gaps_;  // oldest first
  int64_t since_;
  int64_t gaps_since_;
  int64_t keys_changed_at_;
  mutable uint64_t dead_records_ = 0;
  size_t memory_ = 0;
  bool is_complete_ = false;
  bool keeps_values_ = false;
};

}  // namespace raftkv::store
