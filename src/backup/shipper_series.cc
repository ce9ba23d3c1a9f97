// The part of Shipper that chooses the series to write.
#include <algorithm>
#include <ranges>
#include <utility>

#include "backup/beacon.h"
#include "backup/catalog.h"
#include "backup/histories.h"
#include "backup/shipper.h"
#include "common/errors/reason.h"
#include "common/events/events.h"
#include "common/mutation.h"

namespace raftkv::backup {
namespace {

// A recovered node's log continues its parent's series, but the parent may still run.
bool EndsBeforeRecovery(const ChangesFile& last, const ClusterHistory& history) {
  return history.origin == HistoryOrigin::kRecovered && !history.ancestors.empty() &&
         last.last <= history.ancestors.front().position.index;
}

}  // namespace

// Index and term are not enough to tell logs apart: a cluster that is made anew with the same flags
// has the same id, and counts from the start again. But each command has a random request id.
StatusOr<Shipper::Match> Shipper::MatchFile(const std::string& series, const ChangesFile& file,
                                            Index applied) {
  const Index index = std::min(file.last, applied);
  if (index < file.first || index < source_->log_first()) return Match::kUnknown;
  const StatusOr<Changes> changes = ReadChanges(place_, series, file);
  if (!changes.ok() && !IsFaultOfFile(changes.status())) return changes.status();
  const StatusOr<std::vector<Entry>> own = ReadLog(index, index, 0);
  if (!own.ok() && own.status().code() != Code::kOutOfRange) return own.status();
  if (!changes.ok() || !own.ok()) return Match::kUnknown;
  const Entry& stored = changes->entries[index - file.first];
  const bool is_same = stored.term == own->front().term && stored.bytes() == own->front().bytes();
  return is_same ? Match::kSame : Match::kDifferent;
}

StatusOr<Shipper::Match> Shipper::MatchEnd(const std::string& series, const ChangesFile& last,
                                           Index applied) {
  RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchFile(series, last, applied));
  if (match != Match::kSame) return match;
  // The newest copy may include entries after the last command. A restore skips as many of this log.
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place_, series));
  if (copies.empty() || copies.back().position.index <= last.last) return Match::kSame;
  const LogPosition position = copies.back().position;
  if (position.index > applied) {
    // A new leader may have written this copy after the last barrier.
    RAFTKV_ASSIGN_OR_RETURN(applied, source_->CatchUp());
    if (position.index > applied) return Match::kUnknown;
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Entry> between,
                          ReadLog(last.last + 1, position.index, kChangesFileBytes));
  const bool fits = between.back().position() == position &&
                    std::ranges::count(between, EntryKind::kCommand, &Entry::kind) == 0;
  return fits ? Match::kSame : Match::kUnknown;
}

StatusOr<bool> Shipper::FindEnd(const std::string& series, Mark* mark) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<ChangesFile> files,
                          ListChanges(place_, series, mark->latest.last_file.last));
  if (!files.empty()) mark->latest.last_file = files.back();
  return !files.empty();
}

StatusOr<Shipper::Match> Shipper::MatchSeries(const std::string& series, Index applied,
                                              Mark* mark) {
  RAFTKV_ASSIGN_OR_RETURN(const bool has_end, FindEnd(series, mark));
  const ChangesFile& last = mark->latest.last_file;
  if (last.last > applied) {
    // A member that stops may have shipped entries that were committed after the last barrier.
    RAFTKV_ASSIGN_OR_RETURN(applied, source_->CatchUp());
    if (last.last > applied) return Match::kDifferent;
  }
  if (!has_end) return Match::kUnknown;
  return MatchEnd(series, last, applied);
}

StatusOr<Mark> Shipper::MarkOf(const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const Series stored, ReadMarks(place_, series));
  return Mark{stored.mark_name, stored.latest.value_or(Latest()), stored.label};
}

StatusOr<bool> Shipper::IsStillThere(const std::string& series) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place_, series));
  if (!copies.empty()) return true;
  RAFTKV_ASSIGN_OR_RETURN(const auto marks, place_->ListFirst(MarksFolder(series), kMarksKept));
  return marks.size() > 1;
}

// A series has one key, so that an old key is needed only for the moments before it was replaced.
bool Shipper::HasOwnKey(const Label& label) const {
  return label.key_id ? label.key_id == place_->key_id() : !place_->has_old_keys();
}

// Which member leads must not decide the key.
Status Shipper::CheckKey(const std::vector<Series>& own) {
  const Series* newest = nullptr;
  for (const Series& series : own) {
    if (!series.has_label && series.latest_fault.reason() != Reason::kOtherKey) continue;
    if (newest == nullptr || series.committed() >= newest->committed()) newest = &series;
  }
  const KeyVotes votes = source_->key_votes();
  if (newest == nullptr) {
    has_wrong_key_ =
        votes.other > votes.same || (votes.other == votes.same && place_->key_id().empty());
  } else if (newest->has_label) {
    // A member that has the former key as an old one was told to change it.
    has_wrong_key_ = !HasOwnKey(newest->label) && votes.other >= votes.same;
  } else {
    has_wrong_key_ = votes.other > 0;
  }
  if (!has_wrong_key_) return Status::Ok();
  return {Code::kFailedPrecondition,
          "this member would change the backup's key or encryption; give all members the same "
          "--backup-key-file, and remove those that are gone for good"};
}

Status Shipper::FindSeries(const store::AppliedRecord& applied) {
  Forget();
  // This comes before the listings, which then show at least as much.
  if (const std::set<std::string> known = source_->site().series; !known.empty()) {
    const std::string& newest = *known.rbegin();
    RAFTKV_ASSIGN_OR_RETURN(const bool is_hidden, IsNotListedYet(place_, newest));
    if (is_hidden) {
      return {Code::kUnavailable,
              place_->name() + " has the series " + newest + ", but does not list it yet"};
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(std::vector<Series> all, ReadAllMarks(place_, options_.cluster));
  const ClusterHistory history = source_->history();
  const std::set<std::string> owned = OwnedBy(source_->site(), all);
  const bool has_others = !all.empty();
  Label label;
  std::erase_if(all, [&](const Series& series) {
    const bool is_owned = owned.contains(series.name);
    if (is_owned && IsRollbackOf(history, series.id())) label.inherited.insert(series.name);
    if (!series.id().none() && !history.id.none() && series.id() != history.id) return true;
    if (is_owned && series.has_label) label.inherited.insert(series.name);
    if (!is_owned && (series.has_label || series.latest)) label.diverged_from.insert(series.name);
    return !is_owned;
  });
  RAFTKV_RETURN_IF_ERROR(CheckKey(all));

  const std::set<std::string> seen = source_->seen_series();
  const Index index = applied.position.index;
  bool is_lost = !seen.empty();
  for (const Series& stored : std::views::reverse(all)) {
    const std::string& folder = stored.name;
    Mark mark{stored.mark_name, stored.latest.value_or(Latest()), stored.label};
    if (label.retention_ms == 0) label.retention_ms = mark.label.retention_ms;
    if (is_lost && (!stored.id().none() || seen.contains(folder))) {
      RAFTKV_ASSIGN_OR_RETURN(const bool is_there, IsStillThere(folder));
      if (!is_there && seen.contains(folder)) continue;
      is_lost = !is_there;
      label.lost_ms = mark.label.lost_ms;
    }
    RAFTKV_ASSIGN_OR_RETURN(const Match match, MatchSeries(folder, index, &mark));
    if (match == Match::kDifferent) label.diverged_from.insert(folder);
    if (match != Match::kSame || abandoned_.contains(folder) ||
        (stored.id().none() && EndsBeforeRecovery(mark.latest.last_file, history))) {
      continue;
    }
    if (!HasOwnKey(mark.label)) {
      predecessors_.insert(folder);
      continue;
    }
    // A deposed leader may have taken its successor's entries for those of another log.
    for (const std::string& other : mark.label.diverged_from) {
      RAFTKV_ASSIGN_OR_RETURN(Mark of_other, MarkOf(other));
      RAFTKV_ASSIGN_OR_RETURN(const Match again, MatchSeries(other, index, &of_other));
      if (again != Match::kSame) label.diverged_from.insert(other);
    }
    label.inherited.erase(folder);
    mark.label.diverged_from = std::move(label.diverged_from);
    mark.label.inherited = std::move(label.inherited);
    ContinueSeries(folder, std::move(mark));
    if (Mutated(Mutation::kShipFromApplied)) at_.next = index + 1;
    LogEvent(EventKind::kBackup, LogLevel::kInfo, "the backup goes on series={} index={}", series(),
             at_.next.value());
    return Status::Ok();
  }
  // A round may stall for long. By then the successor's snapshot may have replaced this member's log.
  if (source_->is_deposed()) return {Code::kCancelled, "this member no longer leads"};
  RAFTKV_RETURN_IF_ERROR(BeginSeries(applied, std::move(label)));
  if (is_lost) at_.mark.label.lost_ms = kLostJustNow;
  if (has_others) {
    LogEvent(EventKind::kBackup, LogLevel::kWarning,
             "this log and key continue no series in {}, so the backup begins anew series={}",
             place_->name(), series());
  } else {
    LogEvent(EventKind::kBackup, LogLevel::kInfo, "the backup begins series={}", series());
  }
  return Status::Ok();
}

void Shipper::ContinueSeries(const std::string& series, Mark mark) {
  Forget();
  at_.series = series;
  at_.mark = std::move(mark);
  at_.next = last_file().last + 1;
}

// Begins with the last command, if the log has one, so that the next leader can know the series.
Status Shipper::BeginSeries(const store::AppliedRecord& applied, Label label) {
  Forget();
  at_.next = applied.position.index + 1;
  for (Index index = applied.position.index; !index.none(); index = index - 1) {
    const StatusOr<std::vector<Entry>> entry = ReadLog(index, index, 0);
    if (entry.status().code() == Code::kOutOfRange) break;
    RAFTKV_RETURN_IF_ERROR(entry.status());
    if (entry->front().kind != EntryKind::kCommand) continue;
    at_.next = index;
    break;
  }
  const int64_t time_ms = source_->calendar().TimeOfEntry(applied.position.index, applied.time_ms);
  at_.series = NameSeries({options_.cluster, time_ms}, static_cast<uint32_t>(source_->Random()));
  at_.mark.label = std::move(label);
  return Status::Ok();
}

Status Shipper::LeaveSeries(const store::AppliedRecord& applied) {
  RAFTKV_ASSIGN_OR_RETURN(const Mark stored, MarkOf(series()));
  const uint64_t own_term = source_->lineage().last().id;
  if (own_term != 0 && stored.label.lineage.last().id == own_term &&
      stored.name.index > at_.mark.name.index) {
    rolled_back_from_ = stored.latest.revision;
    Forget();
    return {Code::kCancelled, "the backup is newer than this state"};
  }
  LogEvent(EventKind::kBackup, LogLevel::kWarning,
           "a copy of this node writes to the same backup, so this one leaves series={}", series());
  at_.mark.label.diverged_from.insert(series());
  at_.mark.label.known[series()] = at_.mark.name.number;
  return BeginSeries(applied, at_.mark.label);
}

void Shipper::Abandon() {
  abandoned_.insert(series());
  Forget();
}

void Shipper::NoteOthers(std::vector<Series> others) {
  others_ = std::move(others);
  if (at_.mark.name.number == 0) return;
  const size_t known_before = at_.mark.label.known.size();
  UpdateKnown();
  if (at_.mark.label.known.size() > known_before) at_.next_mark_ms = 0;
}

void Shipper::UpdateKnown() {
  if (!others_) return;
  Label& label = at_.mark.label;
  const Series own{.name = series(),
                   .cluster = options_.cluster,
                   .calendar = at_.mark.latest.calendar,
                   .label = label};
  std::erase_if(label.known, [&](const auto& known) {
    return std::ranges::count(*others_, known.first, &Series::name) == 0 &&
           !label.diverged_from.contains(known.first);
  });
  for (const Series& other : *others_) {
    // This cluster has also replaced an unrelated one that ran at its addresses.
    const bool is_stranger = other.label.owner.contains(kDefaultAddress) &&
                             !HasOrHadClusterId(other, own.cluster) &&
                             !HasOrHadClusterId(own, other.cluster);
    const bool has_run_here =
        !other.label.owner.empty() && !HaveOtherOwners(own, other) && !is_stranger;
    if (other.name == series() || (other.has_label && !has_run_here && !AreRelated(own, other)))
      continue;
    // The next leader may have begun that series, and an old copy must not pass over it.
    const bool may_be_own_log =
        other.id() == own.id() && !HaveOtherOwners(own, other) &&
        !(other.label.lineage.empty() ? label.diverged_from.contains(other.name)
                                      : raft::HaveForked({label.lineage, at_.next - 1},
                                                         {other.label.lineage, other.committed()}));
    if (!may_be_own_log && label.known[other.name] == 0)
      label.known[other.name] = other.mark_name.number;
  }
}

void Shipper::TakeOver(const std::string& series) {
  at_.mark.label.inherited.insert(series);
  at_.mark.label.diverged_from.erase(series);
}

}  // namespace raftkv::backup
