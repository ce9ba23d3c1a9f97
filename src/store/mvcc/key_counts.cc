#include "store/mvcc/key_counts.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

namespace raftkv::store {
namespace {

bool EndsBy(std::string_view end, std::string_view limit) {
  return limit.empty() || (!end.empty() && end <= limit);
}

// Returns the first span that ends behind `key`.
template <typename Map>
auto FirstSpanFrom(Map& spans, std::string_view key) {
  auto span = spans.upper_bound(key);
  if (span != spans.begin() && IsBelowEnd(key, std::prev(span)->second.end)) --span;
  return span;
}

std::vector<CountChange> CountChangesOf(const Overlay& batch) {
  std::vector<CountChange> changes;
  const auto add = [&changes](const KeyVersion& version) {
    if (!version.tombstone && version.version != 1) return;
    changes.push_back({version.mod.main, std::string(version.key), version.tombstone ? -1 : 1});
  };
  for (const auto& [key, versions] : batch.versions()) {
    for (const KeyVersion& version : versions.older) add(version);
    add(versions.newest);
  }
  std::ranges::sort(changes, {}, &CountChange::revision);
  return changes;
}

}  // namespace

std::optional<int64_t> KeyCounts::KeysAt(const Span& span, int64_t at) {
  const auto later = std::ranges::upper_bound(span.history, at, {}, &Step::revision);
  if (later == span.history.begin()) return std::nullopt;
  return std::prev(later)->keys;
}

size_t KeyCounts::BytesOf(const Spans::value_type& span) {
  constexpr size_t kNodeBytes = 160;
  return kNodeBytes + span.first.size() + span.second.end.size() +
         span.second.history.capacity() * sizeof(Step);
}

size_t KeyCounts::Record(const CountChange& change, Spans* spans) {
  const auto span = FirstSpanFrom(*spans, change.key);
  if (span == spans->end() || change.key < span->first) return 0;
  const size_t before = BytesOf(*span);
  std::vector<Step>& history = span->second.history;
  if (history.back().revision != change.revision) {
    history.push_back({change.revision, history.back().keys});
  }
  history.back().keys += change.difference;
  return BytesOf(*span) - before;
}

void KeyCounts::Follow(const Overlay& batch, int64_t revision) {
  std::lock_guard lock(mutex_);
  revision_ = revision;
  if (spans_.empty() && journals_.empty()) return;
  for (const CountChange& change : CountChangesOf(batch)) {
    bytes_ += Record(change, &spans_);
    for (std::vector<CountChange>& journal : journals_) journal.push_back(change);
  }
  KeepWithinMemory();
}

void KeyCounts::ForgetBefore(int64_t revision) {
  std::lock_guard lock(mutex_);
  first_revision_ = revision;
  spans_.clear();
  bytes_ = 0;
}

StatusOr<int64_t> KeyCounts::Count(MvccView* view, const KeyRange& range, int64_t at,
                                   const ReadChanges& read_changes) {
  if (!range.unbounded && range.key >= range.end) return int64_t{0};
  std::vector<Gap> gaps;
  int64_t count = AddUpSpans(range, at, &gaps);
  Spans worth_keeping;
  for (const Gap& gap : gaps) {
    RAFTKV_ASSIGN_OR_RETURN(Spans scanned, Scan(view, gap, at));
    for (const auto& [begin, span] : scanned) count += span.history.front().keys;
    // A short gap at an edge of the range is not kept, because the next page has another edge.
    if (gap.is_between_spans || scanned.size() > 2) worth_keeping.merge(scanned);
  }
  Learn(std::move(worth_keeping), at, read_changes);
  return count;
}

StatusOr<KeyTotal::Stretch> KeyCounts::CountAhead(MvccView* view, std::string_view begin,
                                                  int64_t at, size_t keys_max,
                                                  const ReadChanges& read_changes) {
  RAFTKV_ASSIGN_OR_RETURN(Spans scanned, Scan(view, {std::string(begin)}, at, keys_max));
  KeyTotal::Stretch stretch;
  for (const auto& [first, span] : scanned) stretch.keys += span.history.front().keys;
  if (const std::string& end = scanned.rbegin()->second.end; !end.empty()) stretch.next = end;
  Learn(std::move(scanned), at, read_changes);
  return stretch;
}

// Returns the keys of the spans that can stand for their part of the range, and lists the rest.
int64_t KeyCounts::AddUpSpans(const KeyRange& range, int64_t at, std::vector<Gap>* gaps) const {
  const std::string_view end = range.unbounded ? std::string_view() : range.end;
  std::string_view counted_to = range.key;
  bool has_used_span = false;
  int64_t count = 0;
  std::lock_guard lock(mutex_);
  for (auto it = FirstSpanFrom(spans_, range.key); it != spans_.end() && IsBelowEnd(it->first, end);
       ++it) {
    const auto& [begin, span] = *it;
    const std::optional<int64_t> keys = KeysAt(span, at);
    if (!keys) continue;
    // Nothing says which of its keys are in the range, unless it has none.
    if (*keys != 0 && (begin < range.key || !EndsBy(span.end, end))) continue;
    if (counted_to < begin) gaps->push_back({std::string(counted_to), begin, has_used_span});
    count += *keys;
    if (EndsBy(end, span.end)) return count;
    counted_to = span.end;
    has_used_span = true;
  }
  gaps->push_back({std::string(counted_to), std::string(end)});
  return count;
}

// Returns spans that cover exactly the gap, or its first `keys_max` keys, each with its number of
// keys at `at`.
StatusOr<KeyCounts::Spans> KeyCounts::Scan(MvccView* view, const Gap& gap, int64_t at,
                                           size_t keys_max) const {
  Spans spans;
  const auto begin_span = [&](std::string_view key) {
    return &spans.emplace_hint(spans.end(), key, Span{gap.end, {{at, 0}}})->second;
  };
  Span* last = begin_span(gap.begin);
  size_t bytes = 0;
  size_t scale = 1;
  const auto add = [&](const KeyVersion& version) {
    if (keys_max-- == 0) {
      last->end = version.key;
      return false;
    }
    const auto keys = static_cast<size_t>(last->history.front().keys);
    if (keys >= limits_.span_keys * scale || bytes >= limits_.span_bytes * scale) {
      last->end = version.key;
      if (spans.size() >= limits_.spans_per_scan) {
        JoinPairs(&spans);
        scale *= 2;
      }
      last = begin_span(version.key);
      bytes = 0;
    }
    ++last->history.front().keys;
    bytes += version.value.size();
    return true;
  };
  const KeyRange range{.key = gap.begin, .end = gap.end, .unbounded = gap.end.empty()};
  RAFTKV_RETURN_IF_ERROR(view->Scan(range, at, Values::kSkip, add));
  return spans;
}

// The spans must come from one scan, so that they touch and have no history yet.
void KeyCounts::JoinPairs(Spans* spans) {
  for (auto first = spans->begin(); first != spans->end() && std::next(first) != spans->end();) {
    const auto second = std::next(first);
    first->second.end = std::move(second->second.end);
    first->second.history.front().keys += second->second.history.front().keys;
    first = spans->erase(second);
  }
}

// Brings spans from revision `at` up to date, and adds them. The apply thread must not wait while the
// older changes are read from disk, so it notes the newer ones in a journal meanwhile.
void KeyCounts::Learn(Spans scanned, int64_t at, const ReadChanges& read_changes) {
  // Trust only the changes that this process has applied. The older ones of a salvaged state may be
  // incomplete, and would make all later counts wrong.
  if (scanned.empty()) return;
  std::unique_lock lock(mutex_);
  if (at < first_revision_) return;
  const auto journal = journals_.emplace(journals_.end());
  const int64_t journal_after = revision_;
  lock.unlock();

  std::optional<std::vector<CountChange>> older = std::vector<CountChange>();
  if (at < journal_after) older = read_changes(at, journal_after);
  if (older) {
    for (const CountChange& change : *older) Record(change, &scanned);
  }

  lock.lock();
  if (older && at >= first_revision_) {
    for (const CountChange& change : *journal) Record(change, &scanned);
    while (!scanned.empty()) Insert(scanned.extract(scanned.begin()));
    KeepWithinMemory();
  }
  journals_.erase(journal);
}

// Replaces the spans that it overlaps. That is also how a span that has grown large is split.
void KeyCounts::Insert(Spans::node_type span) {
  auto old = FirstSpanFrom(spans_, span.key());
  while (old != spans_.end() && IsBelowEnd(old->first, span.mapped().end)) {
    bytes_ -= BytesOf(*old);
    old = spans_.erase(old);
  }
  bytes_ += BytesOf(*spans_.insert(old, std::move(span)));
}

void KeyCounts::LimitMemory(size_t bytes) {
  const std::lock_guard lock(mutex_);
  limits_.memory_bytes = bytes;
  KeepWithinMemory();
}

// Forgets the histories first, because most counts are at recent revisions.
void KeyCounts::KeepWithinMemory() {
  if (bytes_ <= limits_.memory_bytes) return;
  bytes_ = 0;
  for (Spans::value_type& span : spans_) {
    span.second.history = std::vector<Step>{span.second.history.back()};
    bytes_ += BytesOf(span);
  }
  if (bytes_ <= limits_.memory_bytes / 2) return;
  spans_.clear();
  bytes_ = 0;
}

}  // namespace raftkv::store
