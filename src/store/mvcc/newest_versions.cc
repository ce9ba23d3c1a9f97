#include "store/mvcc/newest_versions.h"

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstring>
#include <functional>

#include "common/check.h"

namespace raftkv::store {

// calloc, because it takes zeroed pages from the system without touching them.
NewestVersions::NewestVersions(size_t bytes)
    : set_count_(std::min(std::bit_floor(bytes / (kWays * sizeof(Slot))), kSetsMax)),
      sets_(static_cast<Set*>(std::calloc(std::max<size_t>(set_count_, 1), sizeof(Set)))),
      slots_(static_cast<Slot*>(std::calloc(set_count_ * kWays + 1, sizeof(Slot)))) {
  RAFTKV_CHECK(sets_ != nullptr && slots_ != nullptr, "no memory for the newest versions");
}

NewestVersions::Set* NewestVersions::SetOf(std::string_view key) const {
  if (set_count_ == 0 || key.size() > kKeyBytesMax) return nullptr;
  return &sets_[std::hash<std::string_view>()(key) & (set_count_ - 1)];
}

NewestVersions::Slot* NewestVersions::SlotOf(const Set& set, std::string_view key) const {
  for (const uint32_t index : set) {
    if (slots_[index].Holds(key)) return &slots_[index];
  }
  return nullptr;
}

NewestVersions::Slot* NewestVersions::TakeSlot(Set* set) {
  uint32_t& oldest = *std::min_element(set->begin(), set->end(), [this](uint32_t a, uint32_t b) {
    return slots_[a].mod < slots_[b].mod;
  });
  // A reader that comes before the new slot is written finds it free.
  if (oldest == 0) std::atomic_ref(oldest).store(++slots_given_, std::memory_order_release);
  return &slots_[oldest];
}

bool NewestVersions::Find(std::string_view key, KeyVersion* version) const {
  constexpr uint32_t kCallsAveraged = 1024;
  const Set* set = SetOf(key);
  const Slot* slot = set == nullptr ? nullptr : SlotOf(*set, key);
  misses_ =
      misses_ - misses_ / kCallsAveraged + (slot == nullptr ? kMissesMax / kCallsAveraged : 0);
  if (slot == nullptr) return false;
  version->key = key;
  version->mod = {slot->mod, slot->sub};
  version->tombstone = slot->tombstone;
  version->create_revision = slot->create_revision;
  version->version = slot->version;
  version->lease = slot->lease;
  return true;
}

// No fences, which ThreadSanitizer does not know: a reader that gets anything new out of the slot
// has acquired what came before, and so sees that `changes` moved.
void NewestVersions::Write(Slot* slot, const Slot& value) {
  const uint32_t before = slot->changes;
  const std::atomic_ref<uint32_t> changes(slot->changes);
  changes.store(before + 1, std::memory_order_relaxed);
  std::atomic_ref<uint32_t>(slot->sub).store(value.sub, std::memory_order_release);
  auto* const to = reinterpret_cast<uint64_t*>(slot);
  uint64_t words[kSlotWords];
  std::memcpy(words, &value, sizeof(Slot));
  for (size_t i = 1; i < kSlotWords; ++i) {
    std::atomic_ref<uint64_t>(to[i]).store(words[i], std::memory_order_release);
  }
  changes.store(before + 2, std::memory_order_release);
}

bool NewestVersions::Read(const Slot& slot, Slot* value) {
  // atomic_ref takes no const before C++26; nothing is written.
  auto* const from = const_cast<Slot*>(&slot);
  const std::atomic_ref<uint32_t> changes(from->changes);
  const uint32_t before = changes.load(std::memory_order_acquire);
  if (before % 2 != 0) return false;
  uint64_t words[kSlotWords];
  auto* const at = reinterpret_cast<uint64_t*>(from);
  for (size_t i = 1; i < kSlotWords; ++i) {
    words[i] = std::atomic_ref<uint64_t>(at[i]).load(std::memory_order_acquire);
  }
  const uint32_t sub = std::atomic_ref<uint32_t>(from->sub).load(std::memory_order_acquire);
  if (changes.load(std::memory_order_relaxed) != before) return false;
  words[0] = 0;
  std::memcpy(value, words, sizeof(Slot));
  value->sub = sub;
  return true;
}

bool NewestVersions::FindRevision(std::string_view key, Revision* mod, bool* tombstone) const {
  Set* set = SetOf(key);
  if (set == nullptr) return false;
  for (uint32_t& shared_index : *set) {
    const uint32_t index = std::atomic_ref(shared_index).load(std::memory_order_acquire);
    Slot slot;
    if (!Read(slots_[index], &slot) || !slot.Holds(key)) continue;
    *mod = {slot.mod, slot.sub};
    *tombstone = slot.tombstone;
    return true;
  }
  return false;
}

void NewestVersions::Store(const KeyVersion& version) {
  Set* set = SetOf(version.key);
  if (set == nullptr) return;
  Slot* slot = SlotOf(*set, version.key);
  if (slot == nullptr) slot = TakeSlot(set);
  Slot value{};
  value.sub = version.mod.sub;
  value.mod = version.mod.main;
  value.create_revision = version.create_revision;
  value.version = version.version;
  value.lease = version.lease;
  value.tombstone = version.tombstone;
  value.key_size = static_cast<uint8_t>(version.key.size());
  std::memcpy(value.key, version.key.data(), version.key.size());
  Write(slot, value);
}

}  // namespace raftkv::store
