#include "backup/rebuild.h"

#include <algorithm>
#include <ranges>
#include <span>
#include <utility>

#include "backup/full_copy.h"
#include "backup/histories.h"
#include "backup/ownership.h"
#include "backup/survey.h"
#include "common/formats/moment.h"
#include "replay/replay.h"
#include "store/files/engine_files.h"
#include "store/records/command.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::backup {
namespace {

class EntriesAsLog final : public raft::LogReader {
 public:
  explicit EntriesAsLog(std::span<const Entry> entries) : entries_(entries) {}

  Status Read(Index from, Index to, uint64_t /*bytes_max*/,
              std::vector<Entry>* out) const override {
    std::ranges::copy(entries_.subspan(from - entries_.front().index, to - from + 1),
                      std::back_inserter(*out));
    return Status::Ok();
  }

 private:
  const std::span<const Entry> entries_;
};

bool MayCompact(const Entry& entry) {
  if (entry.kind != EntryKind::kCommand) return false;
  const store::CommandType type = store::DecodeCommand(entry.bytes())->type;
  return type == store::CommandType::kCompact || type == store::CommandType::kRaiseRevision;
}

bool IsAtOrBefore(const Moment& moment, const Target& target) {
  return moment.time_ms <= target.time_ms.value_or(INT64_MAX) &&
         moment.revision <= target.revision.value_or(INT64_MAX);
}

bool MayHold(const Series& series, const Target& target) {
  if (target.time_ms && series.calendar.empty()) return false;
  if (series.copies.empty() || !IsAtOrBefore(series.MomentOf(series.copies.front()), target)) {
    return false;
  }
  if (!series.latest || series.latest->last_file.last < series.end()) return true;
  return target.time_ms.value_or(0) <= series.latest->time_ms() &&
         target.revision.value_or(0) <= series.latest->revision;
}

Status ErrNotHeld(Place* place, const std::vector<Series>& catalog, const Target& target) {
  if (!catalog.empty() && std::ranges::all_of(catalog, &Series::is_locked))
    return {Code::kOutOfRange,
            "the backup can't be read: " + catalog.back().latest_fault.message()};
  std::string message = place->name() + " does not hold " +
                        (target.time_ms ? FormatMoment(*target.time_ms)
                                        : "revision " + std::to_string(*target.revision));
  for (const Series& series : catalog) {
    RAFTKV_ASSIGN_OR_RETURN(const Survey survey, SurveySeries(place, series));
    for (const Span& span : survey.spans) {
      message += "; it holds " + Describe(span.from) + " to " + Describe(span.to);
    }
    for (const std::string& fault : survey.faults) message += "; " + fault;
  }
  return {Code::kOutOfRange, message};
}

// Returns whether `older` was still written at the first moment that `newer` holds.
bool RanBeside(const Series& older, const Series& newer) {
  if (!older.latest || newer.copies.empty()) return false;
  // Another owner may only be idle, and have written no mark since.
  if (newer.Supersedes(older) && !HaveOtherOwners(older, newer)) return false;
  int64_t first_ms = newer.MomentOf(newer.copies.front()).time_ms;
  // The first copy after a restore or a recovery may bear the time of the parent's last command.
  if (!newer.label.history.ancestors.empty())
    first_ms = std::max(first_ms, PartedAtMs(newer, older).value_or(0));
  return older.latest->time_ms() > first_ms;
}

// Older versions went on with their series at any address, so a move needed no command. That still
// holds for a series of theirs which had fallen silent before the node started elsewhere.
bool HasMovedSinceOlderVersion(const Series& older, Series newer) {
  if (!older.label.owner.empty() || !older.latest || older.cluster != newer.cluster ||
      SharePeerUrl(older, newer))
    return false;
  return newer.label.diverged_from.erase(older.name) > 0 && LeadsTo(older, newer) &&
         older.LastTimeMs() + static_cast<int64_t>(older.latest->quiet_ms) <
             PartedAtMs(newer, older);
}

// Returns whether it would be a guess to prefer `newer`, although both may hold the target.
bool IsAlsoMeant(const Series& older, const Series& newer, const Target& target) {
  if (WasLeftUnasked(older, newer)) return true;
  if (HasMovedSinceOlderVersion(older, newer)) return false;
  // A clone that was behind has begun a history without any operator.
  if (HaveOtherOwners(older, newer) && (IsRollbackOf(newer.label.history, older.id()) ||
                                        IsRollbackOf(older.label.history, newer.id())))
    return true;
  const bool has_outlived_child = IsAncestor(newer, older) && !IsAncestor(older, newer);
  if (has_outlived_child) return target.revision || RanBeside(older, newer);
  if (AreOfOneLog(older, newer)) return !AreOfOneHistory(older, newer) && RanBeside(older, newer);
  if (!AreRelated(older, newer) || AreOfOneHistory(older, newer)) return true;
  if (!target.revision) return RanBeside(older, newer);
  // One with an unknown end is only a fallback.
  return older.latest && *target.revision <= older.latest->revision;
}

// Returns the series to try, the newest first.
StatusOr<std::vector<const Series*>> ChooseSeries(Place* place, const std::vector<Series>& catalog,
                                                  const Target& target) {
  const bool is_latest = !target.time_ms && !target.revision;
  std::vector<const Series*> chosen;
  for (const Series& series : std::views::reverse(catalog)) {
    if (is_latest || MayHold(series, target)) chosen.push_back(&series);
  }
  if (chosen.empty()) return ErrNotHeld(place, catalog, target);
  const auto unreadable = std::ranges::stable_partition(
      chosen, [](const Series* series) { return !series->calendar.empty(); });
  const Series& newest = *chosen.front();
  for (const Series* series : unreadable) {
    if (series == &newest || !MayBeNewer(*series, newest)) continue;
    // A series begins with the state in which the one before it ended.
    if (target.revision && *target.revision == series->copies.front().revision) continue;
    return Status(Code::kFailedPrecondition,
                  "the newer series " + series->name +
                      " can't be read: " + series->latest_fault.message() +
                      ". To do without what only it holds, add --series " + newest.name);
  }
  chosen.erase(std::max(unreadable.begin(), chosen.begin() + 1), chosen.end());
  std::vector<const Series*> others;
  for (const Series* older : std::span(chosen).subspan(1)) {
    if (IsAlsoMeant(*older, newest, target)) others.push_back(older);
  }
  if (!others.empty()) {
    others = LastOfEachLog(others);
    others.push_back(&newest);
    return InvalidArgument(
        place->name() +
        " holds several histories that could be meant; choose one with --history or --series:" +
        ListChoices(others));
  }
  if (newest.copies.empty())
    return Status(Code::kNotFound, FaultsOfOutline(*place, newest).front());
  return chosen;
}

StatusOr<std::unique_ptr<RebuiltState>> LoadNewestCopy(
    Place* place, const Series& series, const Target& target, const RebuildOptions& options,
    const std::function<void(const std::string&)>& warn) {
  Status fault(Code::kNotFound, "no full copy is old enough");
  bool has_failed = false;
  for (const FullCopy& copy : std::views::reverse(series.copies)) {
    if (!IsAtOrBefore(series.MomentOf(copy), target)) continue;
    if (has_failed) warn(fault.message() + "; an older copy is used");
    StatusOr<std::unique_ptr<RebuiltState>> state =
        RebuiltState::Load(place, &series, copy, options);
    if (state.ok() || !IsFaultOfFile(state.status())) return state;
    fault = state.status();
    has_failed = true;
  }
  return fault;
}

StatusOr<std::unique_ptr<RebuiltState>> RebuildFrom(
    Place* place, const Series& series, const Target& target, const RebuildOptions& options,
    const std::function<void(const std::string&)>& warn) {
  RAFTKV_ASSIGN_OR_RETURN(auto state, LoadNewestCopy(place, series, target, options, warn));
  Status status = state->AdvanceTo(target);
  if (status.ok() && !target.time_ms && !target.revision && !series.latest) {
    status = {Code::kCorruption, FaultsOfOutline(*place, series).front()};
  }
  // The changes may end before a newer copy that is damaged.
  if (status.ok() && !target.time_ms && !target.revision && !target.index &&
      state->state().revision() < series.latest->revision) {
    status = {Code::kCorruption,
              "the files of " + series.name + " don't lead to its last revision"};
  }
  if (status.ok()) return state;
  if (!IsFaultOfFile(status) && status.code() != Code::kOutOfRange) return status;
  const Moment last = state->last_moment();
  return Status(status.code(), status.message() + ". You can restore up to " + Describe(last) +
                                   ": use " + options.revision_flag + " " +
                                   std::to_string(last.revision));
}

}  // namespace

RebuiltState::RebuiltState(Place* place, const Series* series, const RebuildOptions& options)
    : place_(place), series_(*series), options_(options) {
  options_.engine.path = options.directory + "/db";
}

RebuiltState::~RebuiltState() {
  scratch_.Close();
  // It lies in a temporary directory, which its owner removes too.
  (void)store::RemoveTree(options_.directory, options_.engine.env);
}

StatusOr<std::unique_ptr<RebuiltState>> RebuiltState::Load(Place* place, const Series* series,
                                                           const FullCopy& copy,
                                                           const RebuildOptions& options) {
  std::unique_ptr<RebuiltState> state(new RebuiltState(place, series, options));
  RAFTKV_RETURN_IF_ERROR(state->LoadCopy(copy));
  return state;
}

Status RebuiltState::LoadCopy(const FullCopy& copy) {
  rocksdb::Env* const env = options_.engine.env ? options_.engine.env : rocksdb::Env::Default();
  const std::string tables_directory = options_.directory + "/tables";
  for (const std::string& directory : {options_.directory, tables_directory}) {
    const rocksdb::Status made = env->CreateDir(directory);
    if (!made.ok()) return {Code::kIoError, "can't make " + directory + ": " + made.ToString()};
  }
  const std::string path = copy.Path(series_.name);
  store::SnapshotSink sink(tables_directory, std::nullopt, nullptr, options_.engine.env);
  RAFTKV_RETURN_IF_ERROR(ReadFullCopy(place_, series_.name, copy, &sink, [this](uint64_t bytes) {
    if (options_.on_read) options_.on_read(bytes);
    return Status::Ok();
  }));
  const StatusOr<std::vector<std::string>> tables = sink.Finish();
  if (!tables.ok()) return AboutFile(*place_, path, tables.status());
  membership_ = sink.header().membership;
  return scratch_.Create(options_.engine, {.cluster = series_.cluster, .node = NodeId(1)}, *tables);
}

Moment RebuiltState::moment() const {
  const store::AppliedRecord applied = state().applied();
  const store::Calendar calendar = series_.calendar.empty() ? state().calendar() : series_.calendar;
  return {calendar.empty() ? 0 : calendar.TimeOfEntry(applied.position.index, applied.time_ms),
          applied.revision};
}

Moment RebuiltState::last_moment() const {
  Moment last = moment();
  const std::optional<Latest>& latest = series_.latest;
  if (latest && state().applied().position.index >= latest->last_file.last) {
    last.time_ms = std::max(last.time_ms, latest->time_ms());
  }
  return last;
}

Status RebuiltState::ListAgain() {
  RAFTKV_ASSIGN_OR_RETURN(series_, ReadSeries(place_, series_.name));
  return Status::Ok();
}

Status RebuiltState::ApplyUpTo(const Changes& changes, Index last, int64_t revision) {
  const replay::Options replay{.last = last, .revision = revision};
  const Status status =
      replay::ApplyLog(EntriesAsLog(changes.entries), replay, scratch_.kv()).status();
  if (!status.ok()) return InvalidArgument(status.message());
  return options_.on_history ? options_.on_history(state()) : Status::Ok();
}

StatusOr<bool> RebuiltState::Apply(const Changes& changes, const Target& target) {
  const store::AppliedRecord applied = state().applied();
  const Index end = changes.entries.back().index;
  replay::Options replay{.last = std::min(end, target.index.value_or(end)),
                         .revision = target.revision.value_or(0)};
  const store::Calendar& calendar = series_.calendar.empty() ? changes.calendar : series_.calendar;
  uint64_t clock_ms = applied.time_ms;
  for (const Entry& entry : changes.entries) {
    if (!target.time_ms) break;
    if (entry.index <= applied.position.index || entry.kind != EntryKind::kCommand) continue;
    clock_ms = std::max(clock_ms, store::DecodeCommand(entry.bytes())->time_ms);
    if (calendar.TimeOfEntry(entry.index, clock_ms) <= *target.time_ms) continue;
    replay.last = entry.index - 1;
    break;
  }
  for (const Entry& entry : changes.entries) {
    if (options_.on_history && entry.index <= replay.last && MayCompact(entry)) {
      RAFTKV_RETURN_IF_ERROR(ApplyUpTo(changes, entry.index - 1, replay.revision));
    }
  }
  RAFTKV_RETURN_IF_ERROR(ApplyUpTo(changes, replay.last, replay.revision));
  // Keeps the database as small as the cluster's was.
  constexpr size_t kVersionsAtOnce = 10'000;
  while (scratch_.kv()->CompactStep(kVersionsAtOnce)) {
  }
  return replay.last < end;
}

Status RebuiltState::AdvanceTo(const Target& target) {
  while (true) {
    const Index at = state().applied().position.index;
    if (state().revision() == target.revision || (target.index && at >= *target.index)) {
      return Status::Ok();
    }
    if (at >= series_.end()) break;
    const std::optional<Latest>& latest = series_.latest;
    const uint64_t bytes_before = changes_.bytes_read();
    const StatusOr<Changes> changes = changes_.ReadAfter(state().applied().position);
    if (options_.on_read) options_.on_read(changes_.bytes_read() - bytes_before);
    if (!changes.ok()) {
      // A bad file that is newer than `latest` is not needed for a time that `latest` covers.
      const bool is_complete = latest && target.time_ms && at >= latest->last_file.last &&
                               *target.time_ms <= latest->time_ms();
      return is_complete && IsFaultOfFile(changes.status()) ? Status::Ok() : changes.status();
    }
    RAFTKV_ASSIGN_OR_RETURN(const bool is_reached, Apply(*changes, target));
    if (is_reached) return Status::Ok();
  }
  if (target.revision || target.time_ms > last_moment().time_ms) {
    return {Code::kOutOfRange, "the backup ends earlier"};
  }
  return Status::Ok();
}

StatusOr<std::unique_ptr<store::SnapshotSource>> RebuiltState::ToSnapshot() {
  return scratch_.ToSnapshot(membership_, /*id=*/1);
}

Status CheckNewestIsWhole(Place* place, const std::vector<Series>& catalog) {
  if (catalog.empty()) return {Code::kNotFound, "it has no full copy"};
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<const Series*> chosen,
                          ChooseSeries(place, catalog, {}));
  const Series& newest = *chosen.front();
  const Index reach = newest.Reach(newest.copies.back().position.index);
  return reach < newest.end() ? ErrMissingAfter(*place, newest, reach) : newest.latest_fault;
}

StatusOr<std::unique_ptr<RebuiltState>> Rebuild(
    Place* place, const std::vector<Series>& catalog, const Target& target,
    const RebuildOptions& options, const std::function<void(const std::string&)>& warn) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<const Series*> chosen,
                          ChooseSeries(place, catalog, target));
  Status first_fault;
  for (const Series* series : chosen) {
    if (!AreOfOneLog(*series, *chosen.front())) continue;
    StatusOr<std::unique_ptr<RebuiltState>> state =
        RebuildFrom(place, *series, target, options, warn);
    if (state.ok()) return state;
    if (first_fault.ok()) first_fault = state.status();
    // Only a time means the same in two series.
    if (!target.time_ms) break;
  }
  return first_fault;
}

}  // namespace raftkv::backup
