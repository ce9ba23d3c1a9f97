#include "store/live/live_leaf.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <set>
#include <utility>

namespace raftkv::store {
namespace {

// The factors allow for the spare room in vectors, and for the allocator's rounding.
size_t MemoryOfElement(size_t element_bytes, size_t heap_bytes) {
  return element_bytes * 3 / 2 + heap_bytes * 9 / 8;
}

char TagOf(std::string_view key) { return static_cast<char>(std::hash<std::string_view>()(key)); }

size_t MemoryOfDeletion(const LiveLeaf::Deletion& deletion) {
  return MemoryOfElement(sizeof(deletion), deletion.key.size());
}

}  // namespace

LiveEntry::LiveEntry(const KeyVersion& version, bool keeps_value)
    : key_size_(static_cast<uint32_t>(version.key.size())),
      value_size_(static_cast<uint32_t>(version.value_bytes())),
      kept_value_size_(keeps_value && value_size_ <= kValueBytesMax
                           ? static_cast<uint16_t>(version.value.size())
                           : 0),
      tag_(TagOf(version.key)),
      sub_(version.mod.sub),
      mod_revision_(version.mod.main),
      create_revision_(version.create_revision),
      version_(version.version),
      lease_(version.lease) {
  bytes_ = std::make_unique_for_overwrite<char[]>(size_t{key_size_} + kept_value_size_);
  version.key.copy(bytes_.get(), key_size_);
  version.value.copy(bytes_.get() + key_size_, kept_value_size_);
}

KeyVersion LiveEntry::version() const {
  return {.key = key(),
          .mod = {mod_revision_, sub_},
          .create_revision = create_revision_,
          .version = version_,
          .lease = lease_,
          .value = {bytes_.get() + key_size_, kept_value_size_},
          .apart_bytes = value_size_ - kept_value_size_};
}

size_t LiveEntry::memory() const {
  return MemoryOfElement(sizeof(*this), size_t{key_size_} + kept_value_size_);
}

size_t LiveLeaf::PositionOf(std::string_view key) const {
  return static_cast<size_t>(std::ranges::lower_bound(entries_, key, {}, &LiveEntry::key) -
                             entries_.begin());
}

const LiveEntry* LiveLeaf::Find(std::string_view key) const {
  const char tag = TagOf(key);
  for (size_t at = tags_.find(tag); at != std::string::npos; at = tags_.find(tag, at + 1)) {
    if (entries_[at].key() == key) return &entries_[at];
  }
  return nullptr;
}

std::span<const LiveEntry> LiveLeaf::Between(std::string_view begin, std::string_view end) const {
  const size_t first = begin.empty() ? 0 : PositionOf(begin);
  return std::span(entries_).subspan(first, (end.empty() ? size() : PositionOf(end)) - first);
}

void LiveLeaf::Store(const KeyVersion& version, size_t deletions_max) {
  const LiveEntry* const known = Find(version.key);
  const bool is_known = known != nullptr;
  const size_t at =
      is_known ? static_cast<size_t>(known - entries_.data()) : PositionOf(version.key);
  const auto entry = entries_.begin() + static_cast<ptrdiff_t>(at);
  if (is_known && !version.tombstone) {
    ++dead_records_;
    Replace(&*entry, LiveEntry(version, keeps_values_));
    return;
  }
  keys_changed_at_ = std::max(keys_changed_at_, version.mod.main);
  if (!version.tombstone) {
    memory_ += entries_.emplace(entry, version, keeps_values_)->memory();
    tags_.insert(at, 1, entries_[at].tag());
    return;
  }
  if (is_known) {
    memory_ -= entry->memory();
    entries_.erase(entry);
    tags_.erase(at, 1);
    if (size() < entries_.capacity() * 2 / 5) entries_.shrink_to_fit();
  }
  dead_records_ += 2;
  deletions_.push_back({std::string(version.key), version.mod.main});
  memory_ += MemoryOfDeletion(deletions_.back());
  LimitDeletions(deletions_max);
}

void LiveLeaf::LimitDeletions(size_t deletions_max) {
  if (deletions_.size() <= deletions_max) return;
  const auto last_dropped = deletions_.end() - static_cast<ptrdiff_t>(deletions_max / 2 + 1);
  std::ranges::nth_element(deletions_, last_dropped, {}, &Deletion::revision);
  since_ = std::max(since_, last_dropped->revision);
  Gap& gap = gaps_.emplace_back();
  for (const auto& [key, revision] : deletions_) {
    if (revision <= since_) gap.Include({revision, key, key + '\0'});
  }
  LimitGaps();
  std::erase_if(deletions_, [this](const Deletion& one) { return one.revision <= since_; });
  deletions_.shrink_to_fit();
  Recount();
}

void LiveLeaf::Gap::Include(const Gap& other) {
  revision = std::max(revision, other.revision);
  if (end.empty() || other.begin < begin) begin = other.begin;
  if (other.end > end) end = other.end;
}

// Joins the neighbours that are closest in time for their age, so that recent gaps stay narrow.
void LiveLeaf::LimitGaps() {
  constexpr size_t kGapsMax = 12;
  std::ranges::sort(gaps_, {}, &Gap::revision);
  const auto span_for_age = [this](size_t i) {
    const int64_t after = i == 0 ? gaps_since_ : gaps_[i - 1].revision;
    return static_cast<double>(gaps_[i + 1].revision - after) /
           static_cast<double>(gaps_.back().revision - gaps_[i + 1].revision + 1);
  };
  while (gaps_.size() > kGapsMax) {
    const size_t first =
        std::ranges::min(std::views::iota(size_t{0}, gaps_.size() - 1), {}, span_for_age);
    gaps_[first + 1].Include(gaps_[first]);
    gaps_.erase(gaps_.begin() + static_cast<ptrdiff_t>(first));
  }
}

LiveLeaf::Gap LiveLeaf::GapAfter(int64_t at) const {
  Gap all;
  for (const Gap& gap : gaps_) {
    if (gap.revision > at) all.Include(gap);
  }
  return all;
}

void LiveLeaf::Complete(std::span<const KeyVersion> scanned, int64_t at, bool keeps_values) {
  std::set<std::string_view> deleted_since;
  for (const Deletion& deletion : deletions_) {
    if (deletion.revision > at) deleted_since.insert(deletion.key);
  }
  std::vector<LiveEntry> merged;
  merged.reserve(scanned.size());
  auto known = entries_.begin();
  for (const KeyVersion& version : scanned) {
    while (known != entries_.end() && known->key() <= version.key) {
      merged.push_back(std::move(*known++));
    }
    const bool is_known = !merged.empty() && merged.back().key() == version.key;
    if (!is_known && !deleted_since.contains(version.key)) {
      merged.emplace_back(version, keeps_values);
    }
  }
  std::move(known, entries_.end(), std::back_inserter(merged));
  entries_ = std::move(merged);
  is_complete_ = true;
  keeps_values_ = keeps_values || entries_.empty();
  Recount();
}

void LiveLeaf::KeepValue(const KeyVersion& version, int64_t at) {
  const size_t found = PositionOf(version.key);
  if (found == size() || version.value.empty()) return;
  LiveEntry& entry = entries_[found];
  if (entry.key() != version.key || entry.mod_revision() > at || entry.has_value()) return;
  KeyVersion whole = entry.version();
  whole.value = version.value;
  whole.apart_bytes = 0;
  Replace(&entry, LiveEntry(whole, /*keeps_value=*/true));
  keeps_values_ = true;
}

void LiveLeaf::DropValues() {
  for (LiveEntry& entry : entries_) {
    if (entry.has_value()) Replace(&entry, LiveEntry(entry.version(), /*keeps_value=*/false));
  }
  keeps_values_ = false;
}

void LiveLeaf::Forget(int64_t revision) {
  LiveLeaf empty(revision);
  empty.position = position;
  *this = std::move(empty);
}

void LiveLeaf::Replace(LiveEntry* entry, LiveEntry by) {
  memory_ = memory_ - entry->memory() + by.memory();
  *entry = std::move(by);
}

// Tells on which side of a split the dead records probably are. Never 0.
double LiveLeaf::SignsOfAge() const {
  double signs = 1 + static_cast<double>(deletions_.size());
  for (const LiveEntry& entry : entries_) {
    signs += static_cast<double>(std::max<int64_t>(entry.version().version, 1) - 1);
  }
  return signs;
}

LiveLeaf LiveLeaf::Split(std::string_view key) {
  LiveLeaf next(since_);
  next.keys_changed_at_ = keys_changed_at_;
  next.is_complete_ = is_complete_;
  next.keeps_values_ = keeps_values_;
  next.used_at = used_at;
  next.gaps_since_ = gaps_since_;
  std::ranges::copy_if(gaps_, std::back_inserter(next.gaps_),
                       [key](const Gap& gap) { return gap.end > key; });
  std::erase_if(gaps_, [key](const Gap& gap) { return gap.begin >= key; });
  const auto deleted = std::partition(deletions_.begin(), deletions_.end(),
                                      [key](const Deletion& one) { return one.key < key; });
  next.deletions_.assign(std::move_iterator(deleted), std::move_iterator(deletions_.end()));
  deletions_.erase(deleted, deletions_.end());
  deletions_.shrink_to_fit();
  const auto first = entries_.begin() + static_cast<ptrdiff_t>(PositionOf(key));
  next.entries_.assign(std::move_iterator(first), std::move_iterator(entries_.end()));
  entries_.erase(first, entries_.end());
  const double share = next.SignsOfAge() / (SignsOfAge() + next.SignsOfAge());
  next.dead_records_ = static_cast<uint64_t>(static_cast<double>(dead_records_) * share);
  dead_records_ -= next.dead_records_;
  entries_.shrink_to_fit();
  next.Recount();
  Recount();
  return next;
}

void LiveLeaf::Join(LiveLeaf next, size_t deletions_max) {
  std::ranges::move(next.entries_, std::back_inserter(entries_));
  std::ranges::move(next.deletions_, std::back_inserter(deletions_));
  since_ = std::max(since_, next.since_);
  keys_changed_at_ = std::max(keys_changed_at_, next.keys_changed_at_);
  dead_records_ += next.dead_records_;
  std::ranges::move(next.gaps_, std::back_inserter(gaps_));
  gaps_since_ = std::max(gaps_since_, next.gaps_since_);
  keeps_values_ = keeps_values_ || next.keeps_values_;
  used_at = std::max(used_at, next.used_at);
  LimitDeletions(deletions_max);
  LimitGaps();
  Recount();
}

void LiveLeaf::Recount() {
  tags_.resize(size());
  std::ranges::transform(entries_, tags_.begin(), &LiveEntry::tag);
  memory_ = 0;
  for (const LiveEntry& entry : entries_) memory_ += entry.memory();
  for (const Deletion& deletion : deletions_) memory_ += MemoryOfDeletion(deletion);
  for (const Gap& gap : gaps_)
    memory_ += MemoryOfElement(sizeof(gap), gap.begin.size() + gap.end.size());
}

}  // namespace raftkv::store
