#include "store/live/live_index.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <utility>

#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

constexpr size_t kLeafNodeBytes = 192;

// This is GreedyDual-Size: a leaf is worth what it saves for each byte, on top of the worth of the
// last victim before its last use. So leaves that nobody uses are overtaken in the end.
double WorthOf(const LiveLeaf& leaf) {
  return leaf.used_at + static_cast<double>(leaf.size() + leaf.dead_records()) /
                            static_cast<double>(kLeafNodeBytes + leaf.memory());
}

bool KnowsKeysAt(const LiveLeaf& leaf, int64_t at) {
  return leaf.is_complete() && leaf.gaps_since() <= at;
}

void AddKeysDeletedAfter(const LiveLeaf& leaf, int64_t at, LivePiece* piece) {
  const size_t live = piece->versions.size();
  for (const auto& [key, revision] : leaf.deletions()) {
    if (revision <= at || key < piece->begin || !IsBelowEnd(key, piece->end)) continue;
    piece->Add({.key = key, .mod = {revision}});
  }
  std::vector<KeyVersion>& versions = piece->versions;
  if (versions.size() == live) return;
  // All versions of a key that stands twice are above `at`, so any of them will do.
  std::ranges::sort(versions, {}, &KeyVersion::key);
  versions.erase(std::ranges::unique(versions, {}, &KeyVersion::key).begin(), versions.end());
}

// Returns false if scanning the piece on disk is cheaper than looking up what the leaf lacks.
bool CopyPiece(LiveLeaf& leaf, int64_t at, bool wants_values, LivePiece* piece) {
  const std::span<const LiveEntry> entries = leaf.Between(piece->begin, piece->end);
  piece->versions.reserve(entries.size());
  size_t lookups = 0;
  for (const LiveEntry& entry : entries) {
    if (piece->is_full()) {
      piece->end = entry.key();
      break;
    }
    const KeyVersion version = entry.version();
    const bool lacks_value = !entry.has_value() && version.apart_bytes < kApartValueBytes;
    if (version.mod.main > at || (wants_values && lacks_value)) ++lookups;
    piece->Add(wants_values ? version : version.WithoutValue());
  }
  const size_t keys = piece->versions.size();
  if (lookups > 2 + keys / 3) {
    if (!IsAged(leaf.size(), leaf.dead_records())) return false;
    // Merges may have dropped them. In the end a scan is tried, and counts them anew.
    const uint64_t dead = leaf.dead_records();
    leaf.set_dead_records(dead - dead / 8);
  }
  piece->dead_records = leaf.dead_records() * (keys + 1) / (leaf.size() + 1);
  if (leaf.keys_changed_at() > at) AddKeysDeletedAfter(leaf, at, piece);
  return true;
}

}  // namespace

LiveIndex::LiveIndex(const LiveIndexLimits& limits, int64_t revision)
    : limits_(limits), list_{leaves_.emplace("", LiveLeaf(revision)).first}, revision_(revision) {}

LiveIndex::Leaf LiveIndex::LeafOf(std::string_view key) {
  const auto leaf = std::prev(leaves_.upper_bound(key));
  leaf->second.NoteUse(clock_);
  return leaf;
}

// Returns the leaf's end or `limit`, whichever comes first.
std::string_view LiveIndex::EndOf(Leaf leaf, std::string_view limit) const {
  return ++leaf != leaves_.end() && IsBelowEnd(leaf->first, limit) ? leaf->first : limit;
}

template <typename Function>
void LiveIndex::Change(Leaf leaf, const Function& change) {
  memory_ -= leaf->second.memory();
  change(leaf->second);
  memory_ += leaf->second.memory();
}

void LiveIndex::Store(const KeyVersion& version) {
  const std::lock_guard lock(mutex_);
  revision_ = std::max(revision_, version.mod.main);
  const auto leaf = LeafOf(version.key);
  Change(leaf, [&](LiveLeaf& changed) { changed.Store(version, deletions_max()); });
  Balance(leaf);
  KeepWithinMemory();
}

std::string LiveIndex::Forget(std::string_view key, int64_t revision) {
  const std::lock_guard lock(mutex_);
  revision_ = std::max(revision_, revision);
  const auto leaf = LeafOf(key);
  std::string end(EndOf(leaf, ""));
  Change(leaf, [this](LiveLeaf& changed) { changed.Forget(revision_); });
  Balance(leaf);
  return end;
}

bool LiveIndex::Find(std::string_view key, int64_t at, std::optional<KeyVersion>* found,
                     std::string* value) {
  const std::shared_lock lock(mutex_);
  const bool is_known = FindLocked(key, at, found, value);
  misses_.Add(!is_known);
  return is_known;
}

bool LiveIndex::TryFind(std::string_view key, int64_t at, std::optional<KeyVersion>* found,
                        std::string* value) {
  // These take about as long as a search of RocksDB, which the caller makes otherwise.
  constexpr int kTries = 300;
  for (int tries = 0; tries < kTries; ++tries) {
    const std::shared_lock lock(mutex_, std::try_to_lock);
    if (lock.owns_lock()) return FindLocked(key, at, found, value);
  }
  return false;
}

bool LiveIndex::FindLocked(std::string_view key, int64_t at, std::optional<KeyVersion>* found,
                           std::string* value) {
  found->reset();
  const LiveLeaf& leaf = LeafOf(key)->second;
  const LiveEntry* const entry = leaf.Find(key);
  if (entry == nullptr) {
    const auto is_of_key = [key](const LiveLeaf::Deletion& one) { return one.key == key; };
    return leaf.keys_changed_at() <= at &&
           (leaf.is_complete() || std::ranges::any_of(leaf.deletions(), is_of_key));
  }
  if (entry->mod_revision() > at) return false;
  KeyVersion version = entry->version();
  version.key = key;
  if (value != nullptr) version.value = value->assign(version.value);
  *found = value != nullptr ? version : version.WithoutValue();
  return true;
}

bool LiveIndex::mostly_finds() const { return misses_.share() < 0.25; }

bool LiveIndex::DrawLot() {
  const std::lock_guard lock(mutex_);
  return random_() % 16 == 0;
}

size_t LiveIndex::memory() const {
  const std::shared_lock lock(mutex_);
  return memory_;
}

bool LiveIndex::Read(std::string_view end, int64_t at, bool wants_values, LivePiece* piece) {
  const std::shared_lock lock(mutex_);
  auto leaf = LeafOf(piece->begin);
  piece->end = EndOf(leaf, end);
  if (KnowsKeysAt(leaf->second, at)) {
    const LiveLeaf::Gap gap = leaf->second.GapAfter(at);
    if (piece->begin < gap.end) {
      const bool is_in_gap = piece->begin >= gap.begin;
      const std::string& edge = is_in_gap ? gap.end : gap.begin;
      if (IsBelowEnd(edge, piece->end)) piece->end = edge;
      if (is_in_gap) return false;
    }
    if (CopyPiece(leaf->second, at, wants_values, piece)) return true;
  }
  piece->Clear();
  // Each scan of the disk begins with a seek, so it takes in the next leaves if they need one too.
  constexpr int kLeavesMax = 16;
  for (int leaves = 1; leaves < kLeavesMax && EndOf(leaf, end) != end; ++leaves, ++leaf) {
    const LiveLeaf& next = std::next(leaf)->second;
    const bool saves_work =
        !wants_values || next.keeps_values() || IsAged(next.size(), next.dead_records());
    if (KnowsKeysAt(next, at) && saves_work) break;
  }
  piece->end = EndOf(leaf, end);
  return false;
}

std::optional<std::string> LiveIndex::Count(std::string_view begin, std::string_view end,
                                            int64_t at, int64_t* count) {
  constexpr int kLeavesUnderLock = 64;
  for (std::string from(begin);;) {
    const std::shared_lock lock(mutex_);
    auto leaf = LeafOf(from);
    for (int leaves = 0; leaves < kLeavesUnderLock; ++leaves, ++leaf) {
      LiveLeaf& counted = leaf->second;
      if (!counted.is_complete() || counted.keys_changed_at() > at) {
        return std::max(from, leaf->first);
      }
      counted.NoteUse(clock_);
      const bool is_last = EndOf(leaf, end) == end;
      const std::string_view whole;
      *count += std::ssize(counted.Between(leaves == 0 ? from : whole, is_last ? end : whole));
      if (is_last) return std::nullopt;
    }
    from = leaf->first;
  }
}

void LiveIndex::Learn(const LivePiece& piece, int64_t at, bool wants_values, bool insists) {
  // A young range is read quickly enough, so it must not push anything out.
  const bool is_aged = IsAged(piece.versions.size(), piece.dead_records);
  if ((!is_aged && !insists && !has_room()) || !IsBelowEnd(piece.begin, piece.end)) return;
  const bool keeps_values = is_aged || wants_values;
  std::span<const KeyVersion> rest = piece.versions;
  const std::lock_guard lock(mutex_);
  for (std::string from = piece.begin;;) {
    auto leaf = LeafOf(from);
    std::string to(EndOf(leaf, piece.end));
    const auto is_inside = [&to](const KeyVersion& one) { return IsBelowEnd(one.key, to); };
    const std::span scanned(rest.begin(), std::ranges::partition_point(rest, is_inside));
    rest = rest.subspan(scanned.size());
    if (leaf->second.since() <= at) {
      if (!leaf->second.is_complete()) {
        if (leaf->first != from) leaf = Split(leaf, from);
        if (EndOf(leaf, "") != to) Split(leaf, to);
      }
      Change(leaf, [&](LiveLeaf& changed) {
        const bool may_lack_values = keeps_values && changed.size() > 0;
        const uint64_t dead =
            piece.dead_records * (scanned.size() + 1) / (piece.versions.size() + 1);
        if (!changed.is_complete()) changed.Complete(scanned, at, keeps_values);
        changed.set_dead_records(std::max(changed.dead_records(), dead));
        if (!may_lack_values) return;
        for (const KeyVersion& version : scanned) changed.KeepValue(version, at);
      });
      Balance(leaf);
    }
    if (to == piece.end) break;
    from = std::move(to);
  }
  KeepWithinMemory();
}

void LiveIndex::LearnValue(const KeyVersion& version, int64_t at) {
  if (version.value.size() > LiveEntry::kValueBytesMax) return;
  const bool is_roomy = has_room();
  const std::lock_guard lock(mutex_);
  const auto leaf = LeafOf(version.key);
  const LiveLeaf& known = leaf->second;
  if (!KnowsKeysAt(known, at) || (!is_roomy && !IsAged(known.size(), known.dead_records()))) return;
  Change(leaf, [&](LiveLeaf& changed) { changed.KeepValue(version, at); });
  KeepWithinMemory();
}

// Returns the new leaf, which begins at `key`.
LiveIndex::Leaf LiveIndex::Split(Leaf leaf, std::string key) {
  memory_ -= leaf->second.memory();
  LiveLeaf next = leaf->second.Split(key);
  memory_ += leaf->second.memory() + next.memory() + kLeafNodeBytes + key.size();
  next.position = list_.size();
  return list_.emplace_back(leaves_.emplace_hint(std::next(leaf), std::move(key), std::move(next)));
}

// May remove the leaf after `first`.
void LiveIndex::JoinIfSmall(Leaf first) {
  const auto next = std::next(first);
  if (next == leaves_.end() || first->second.is_complete() != next->second.is_complete()) return;
  const auto [smaller, larger] = std::minmax({first->second.size(), next->second.size()});
  if (smaller != 0 && smaller + larger > limits_.leaf_keys * 3 / 4) return;
  list_.back()->second.position = next->second.position;
  list_[next->second.position] = list_.back();
  list_.pop_back();
  memory_ -= kLeafNodeBytes + next->first.size() + next->second.memory();
  Change(first, [&](LiveLeaf& joined) { joined.Join(std::move(next->second), deletions_max()); });
  leaves_.erase(next);
}

// May remove `leaf`.
void LiveIndex::Balance(Leaf leaf) {
  const size_t size = leaf->second.size();
  if (size > limits_.leaf_keys) {
    Split(leaf, std::string(leaf->second.Between("", "")[size / 2].key()));
  } else if (size <= limits_.leaf_keys * 3 / 8) {
    JoinIfSmall(leaf);
    if (leaf != leaves_.begin()) JoinIfSmall(std::prev(leaf));
  }
}

// Returns the least worthy of a sample. A leaf that knows nothing comes last, because it can go only
// together with a neighbour.
LiveIndex::Leaf LiveIndex::ChooseVictim() {
  std::array<Leaf, 16> sample;
  for (Leaf& leaf : sample) leaf = list_[random_() % list_.size()];
  return std::ranges::min(sample, {}, [](Leaf leaf) {
    return std::pair(leaf->second.knows_nothing(), WorthOf(leaf->second));
  });
}

void LiveIndex::LimitMemory(size_t bytes) {
  const std::lock_guard lock(mutex_);
  memory_max_ = bytes;
  KeepWithinMemory();
}

void LiveIndex::KeepWithinMemory() {
  while (memory_ > memory_max_) {
    const auto victim = ChooseVictim();

    clock_ = std::max(clock_, WorthOf(victim->second));
    Change(victim, [this](LiveLeaf& leaf) {
      if (leaf.keeps_values()) {
        leaf.DropValues();
      } else {
        leaf.Forget(revision_);
      }
    });
    Balance(victim);
  }
}

}  // namespace raftkv::store
