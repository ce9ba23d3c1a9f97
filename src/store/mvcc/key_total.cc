#include "store/mvcc/key_total.h"

namespace raftkv::store {

KeyWrites KeyTotal::Follow(const Overlay& batch, int64_t revision, bool has_gaps) {
  constexpr size_t kJournalMax = 1 << 14;  // beyond it, the step is repeated
  const std::lock_guard lock(mutex_);
  revision_ = revision;
  KeyWrites writes;
  const auto add = [&](const KeyVersion& version) {
    writes.Add(version);
    if (!version.tombstone && version.version != 1) return;
    const int difference = version.tombstone ? -1 : 1;
    if (IsCounted(version.key)) {
      counted_.keys += difference;
    } else if (journal_ && journal_->size() < kJournalMax) {
      journal_->emplace_back(version.key, difference);
    } else {
      journal_.reset();
    }
  };
  for (const auto& [key, versions] : batch.versions()) {
    for (const KeyVersion& version : versions.older) add(version);
    add(versions.newest);
  }
  if (has_gaps) {
    counted_ = {.keys = 0, .next = std::string()};
    journal_.reset();
  }
  return writes;
}

KeyWrites KeyTotal::Follow(const KeyWrites& writes, int64_t revision, bool has_gaps) {
  const std::lock_guard lock(mutex_);
  revision_ = revision;
  counted_.keys += static_cast<int64_t>(writes.created) - static_cast<int64_t>(writes.deletes);
  if (has_gaps || counted_.next) counted_ = {.keys = 0, .next = std::string()};
  journal_.reset();
  return writes;
}

StatusOr<std::optional<std::string>> KeyTotal::Step(std::string_view begin, const Count& count) {
  std::unique_lock lock(mutex_);
  const int64_t at = revision_;
  if (counted_.next && *counted_.next == begin) journal_.emplace();
  lock.unlock();
  const StatusOr<Stretch> stretch = count(at);
  lock.lock();
  if (stretch.ok() && journal_) {
    counted_.keys += stretch->keys;
    counted_.next = stretch->next;
    for (const auto& [key, difference] : *journal_) {
      if (IsCounted(key)) counted_.keys += difference;
    }
  }
  journal_.reset();
  if (!stretch.ok()) return stretch.status();
  return stretch->next;
}

std::optional<std::string> KeyTotal::first_uncounted() const {
  const std::lock_guard lock(mutex_);
  return counted_.next;
}

std::optional<int64_t> KeyTotal::Get() const {
  const std::lock_guard lock(mutex_);
  if (counted_.next) return std::nullopt;
  return counted_.keys;
}

}  // namespace raftkv::store
