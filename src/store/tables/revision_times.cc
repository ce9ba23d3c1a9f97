#include "store/tables/revision_times.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/formats/moment.h"
#include "store/engine/kv_kinds.h"
#include "store/files/rocksdb_status.h"
#include "store/records/calendar_notes.h"
#include "store/records/mvcc.h"
#include "store/records/times.h"

namespace raftkv::store {

RevisionTimes::RevisionTimes(rocksdb::DB* db, FamilyHandle kv)
    : kv_(std::move(kv)), it_(db, kv_.get(), CalendarKey() + '\0') {}

StatusOr<std::unique_ptr<RevisionTimes>> RevisionTimes::Open(rocksdb::DB* db,
                                                             const FamilyHandle& kv) {
  std::unique_ptr<RevisionTimes> times(new RevisionTimes(db, kv));
  // One iterator sees one state, so these two records fit the others.
  const BoundedIterator& it = times->it_;
  it->Seek(AppliedKey());
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the applied record"));
  if (!it->Valid() || it->key() != AppliedKey()) return times;
  RAFTKV_ASSIGN_OR_RETURN(times->applied_, DecodeAppliedRecord(it->value().ToStringView()));
  it->Seek(CalendarKey());
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the calendar"));
  if (!it->Valid() || it->key() != CalendarKey()) return times;
  RAFTKV_ASSIGN_OR_RETURN(times->calendar_, DecodeCalendarRecord(it->value().ToStringView()));
  return times;
}

StatusOr<std::optional<TimedRevisions>> RevisionTimes::FirstStampedFrom(int64_t revision) {
  // Only now, or the search for a missing calendar would pass all removed records behind it.
  it_.SetEnd(std::string(1, kTimeKind + 1));
  it_->Seek(TimesKey(revision));
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it_->status(), "kv: read the times of revisions"));
  if (!it_->Valid()) return std::optional<TimedRevisions>();
  RAFTKV_ASSIGN_OR_RETURN(TimedRevisions run, DecodeTimesRecord(it_->key().ToStringView(),
                                                                it_->value().ToStringView()));
  run.first = std::max(revision, run.first);
  return std::optional(run);
}

StatusOr<std::optional<RevisionAtTime>> RevisionTimes::FirstTimedFrom(int64_t revision) {
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<TimedRevisions> run, FirstStampedFrom(revision));
  if (!run) return std::optional<RevisionAtTime>();
  return std::optional(RevisionAtTime{run->first,
                                      calendar_.TimeOfRevision(run->first, run->clock_ms),
                                      calendar_.IsCorrected(run->first)});
}

StatusOr<int64_t> RevisionTimes::MadeBy(uint64_t clock_ms) {
  int64_t made = 0;
  int64_t not_made = applied_.revision + 1;
  int64_t low = std::max<int64_t>(applied_.compact_revision, 1);
  for (int64_t high = not_made; low < high;) {
    const int64_t middle = low + (high - low) / 2;
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<TimedRevisions> run, FirstStampedFrom(middle));
    if (run && run->clock_ms <= clock_ms) {
      made = run->last;
      low = made + 1;
    } else {
      if (run) not_made = run->first;
      high = middle;
    }
  }
  // Revisions without a stamp are at least as old as the first note that has seen them.
  for (const AppliedNote& note : NotesOf(calendar_)) {
    if (note.clock_ms <= clock_ms) made = std::max(made, static_cast<int64_t>(note.revision));
  }
  return std::min(made, not_made - 1);
}

StatusOr<int64_t> RevisionTimes::TimeOf(int64_t revision) {
  // Members remove compacted times at their own pace, and all must give the same answer.
  if (calendar_.empty() || revision < std::max<int64_t>(applied_.compact_revision, 1)) {
    return int64_t{0};
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<RevisionAtTime> found, FirstTimedFrom(revision));
  return found && found->revision == revision ? found->time_ms : 0;
}

StatusOr<RevisionAtTime> RevisionTimes::At(int64_t time_ms) {
  if (calendar_.empty()) {
    return Status(Code::kUnavailable,
                  "raftkv: revisions have no times here, because no leader has noted the time. "
                  "Leaders of version 0.2.0 and older don't; give a revision instead");
  }
  // Finds the lowest revision from which on all known times are later.
  const int64_t oldest = std::max<int64_t>(applied_.compact_revision, 1);
  int64_t low = oldest;
  int64_t high = applied_.revision + 1;
  std::optional<RevisionAtTime> before;
  std::optional<RevisionAtTime> after;
  while (low < high) {
    const int64_t middle = low + (high - low) / 2;
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<RevisionAtTime> found, FirstTimedFrom(middle));
    if (found && found->time_ms <= time_ms) {
      before = found;
      low = found->revision + 1;
    } else {
      after = found;
      high = middle;
    }
  }
  const int64_t revision = after ? after->revision - 1 : applied_.revision;
  const bool is_estimate = (before && before->is_estimate) || (after && after->is_estimate);
  if (before && before->revision == revision) {
    return RevisionAtTime{revision, before->time_ms, is_estimate};
  }
  const std::string since =
      after ? "; the next time that is known is " + FormatMomentInUtc(after->time_ms) : "";
  if (revision < oldest) {
    return Status(Code::kOutOfRange, "raftkv: the revision of that time is compacted" + since);
  }
  if (revision == 1 || calendar_.RevisionSeenBy(time_ms) >= revision) {
    return RevisionAtTime{revision, 0, is_estimate};
  }
  return Status(
      Code::kOutOfRange,
      "raftkv: it is not known which revision was current then, because revisions up to " +
          std::to_string(revision) +
          " came from etcd, a restore or an older version, and have no time" + since);
}

}  // namespace raftkv::store
