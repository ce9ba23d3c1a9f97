// Counts the keys of large ranges without reading them, exactly and at any revision.
//
// Every answer to a range has the number of all its keys, whatever the limit. Scanning for that would
// make a list in pages quadratic. So a count remembers what it has scanned, as spans: ranges of a few
// hundred keys, each with its number of live keys from some revision on. Only creating and deleting
// a key changes that number, and the apply thread reports both. A later count adds up the spans, and
// scans only what they don't cover. This serves what the index of live keys can't count: ranges
// that are too large for it, and past revisions.
//
// The spans are only in memory, and forgetting them costs only time. Commands never use them, so a
// fault here can't make members differ.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "store/mvcc/key_total.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/overlay.h"

namespace raftkv::store {

struct KeyCountLimits {
  // A new span ends once it has this many keys, or this many bytes of values.
  size_t span_keys = 256;
  size_t span_bytes = 512 << 10;
  // The most spans that one scan makes. Beyond that, they get larger.
  size_t spans_per_scan = 16384;
  size_t memory_bytes = 32 << 20;
};

// Says that a key was created (+1) or deleted (-1).
struct CountChange {
  int64_t revision = 0;
  std::string key;
  int difference = 0;
};

// Belongs to one column family. Thread-safe.
class KeyCounts {
 public:
  // Returns the changes of the revisions in (after, to], oldest first; or nothing, if they are
  // compacted, unreadable or too many.
  using ReadChanges =
      std::function<std::optional<std::vector<CountChange>>(int64_t after, int64_t to)>;

  // `revision` is the store's.
  KeyCounts(const KeyCountLimits& limits, int64_t revision)
      : limits_(limits), first_revision_(revision), revision_(revision) {}

  // Takes note of a batch that has brought the store to `revision`. The apply thread calls this after
  // it has written the batch, and before readers can ask for its revisions.
  void Follow(const Overlay& batch, int64_t revision);

  // Call this before Follow if the batch's versions don't tell which keys were created and deleted.
  void ForgetBefore(int64_t revision);

  // Returns how many keys `range` has at revision `at`, which must be readable from `view`. `range`
  // must not be a single key.
  StatusOr<int64_t> Count(MvccView* view, const KeyRange& range, int64_t at,
                          const ReadChanges& read_changes);
  // Counts up to `keys_max` keys from `begin` on, and keeps the spans for later counts.
  StatusOr<KeyTotal::Stretch> CountAhead(MvccView* view, std::string_view begin, int64_t at,
                                         size_t keys_max, const ReadChanges& read_changes);

  // Replaces KeyCountLimits::memory_bytes, and forgets what no longer fits.
  void LimitMemory(size_t bytes);

 private:
  struct Step {
    int64_t revision;
    int64_t keys;  // from that revision on
  };
  // In spans and gaps, an empty `end` means that there is none.
  struct Span {
    std::string end;
    std::vector<Step> history;  // oldest first; never empty
  };
  using Spans = std::map<std::string, Span, std::less<>>;  // by first key; they don't overlap
  // A part of a range that has to be scanned.
  struct Gap {
    std::string begin;
    std::string end;
    bool is_between_spans = false;
  };

  // Returns nothing if the span's history does not reach back so far.
  static std::optional<int64_t> KeysAt(const Span& span, int64_t at);
  static size_t BytesOf(const Spans::value_type& span);
  // Returns how many bytes the spans have grown by.
  static size_t Record(const CountChange& change, Spans* spans);
  static void JoinPairs(Spans* spans);

  int64_t AddUpSpans(const KeyRange& range, int64_t at, std::vector<Gap>* gaps) const;
  StatusOr<Spans> Scan(MvccView* view, const Gap& gap, int64_t at,
                       size_t keys_max = SIZE_MAX) const;
  void Learn(Spans scanned, int64_t at, const ReadChanges& read_changes);
  // These two need the mutex.
  void Insert(Spans::node_type span);
  void KeepWithinMemory();

  KeyCountLimits limits_;  // only memory_bytes changes, under the mutex

  mutable std::mutex mutex_;
  int64_t first_revision_;
  int64_t revision_;  // all histories are complete up to here
  Spans spans_;
  size_t bytes_ = 0;
  // For each count that is adding spans right now: the changes since it began to.
  std::list<std::vector<CountChange>> journals_;
};

}  // namespace raftkv::store
