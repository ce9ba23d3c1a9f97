// Gives access to what is readable of one applied state, whatever kind of file holds it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"
#include "etcd/record_sorter.h"
#include "store/records/applied_record.h"
#include "tools/salvage/remains/key_spans.h"

namespace raftkv::tools::dump {

enum class Trust : char {
  kCurrent,
  kMaybeStale,    // the state once had this record, but a lost one may have replaced or deleted it
  kMaybeDamaged,  // it had no checksum in its file, and it looks damaged
};

struct FoundRecord {
  std::string_view key;
  std::string_view value;  // not checked yet; empty if only the key is readable
  Trust trust = Trust::kCurrent;
};

// Reads records in the order of their keys.
class RecordCursor {
 public:
  virtual ~RecordCursor() = default;
  // Returns the next record, which is valid until the next call, or null at the end.
  virtual StatusOr<const FoundRecord*> Next() = 0;

  Status ForEach(const std::function<Status(const FoundRecord&)>& visit);
};
using Cursor = std::unique_ptr<RecordCursor>;

// This stands for a count of the applied record that is lost.
inline constexpr uint64_t kUnknownCount = UINT64_MAX;

class StateRemains {
 public:
  virtual ~StateRemains() = default;

  virtual Cursor Read(const KeySpan& span) = 0;
  // Returns a cursor for each place that has versions of keys. Their keys are data keys, except
  // for the first byte.
  virtual StatusOr<std::vector<Cursor>> ReadVersions();
  // Returns the name of a table that has a gap in `span`, or nothing.
  virtual std::string DamagedFileIn(const KeySpan& /*span*/) const { return ""; }

  void AddGap(const KeySpan& gap);
  bool HasGapIn(char kind) const { return gaps.Overlaps(KeySpan::OfKind(kind)); }
  // Sets `applied` and `has_applied` from the applied record, if that is intact. Returns whether it
  // is known to be the current one.
  StatusOr<bool> ReadApplied();

  // Where records may be missing.
  KeySpans gaps;
  std::set<std::string> gap_starts;  // includes those of gaps that lie within others
  // If not empty, says why the state may be wrong outside the gaps too.
  std::string caveat;
  bool has_checksums = true;
  bool is_etcd = false;
  // Returns whether records can be missing outside the gaps.
  bool may_lack_tables() const { return has_checksums && !caveat.empty(); }

  store::AppliedRecord applied;
  bool has_applied = false;
  // `applied` was worked out from the other records and the log (salvage/applied_guess.h).
  bool is_applied_guessed = false;
  bool is_position_unsure = false;  // more than one entry fits
  // The state may have had later revisions than `applied` says.
  bool has_open_end = false;
};

// Takes records in any order, and keeps them in the directory `path`.
class SortedRemains : public StateRemains {
 public:
  explicit SortedRemains(std::string path) : sorter_(std::move(path)) {}

  Status Add(const FoundRecord& record);
  Cursor Read(const KeySpan& span) override;

 private:
  etcd::RecordSorter sorter_;
  std::string value_;  // scratch
};

}  // namespace raftkv::tools::dump
