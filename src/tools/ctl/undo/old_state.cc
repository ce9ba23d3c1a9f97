#include "tools/ctl/undo/old_state.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "backup/histories.h"
#include "backup/place/s3_location.h"
#include "backup/survey.h"
#include "monitor.grpc.pb.h"
#include "tools/client/key_pager.h"
#include "tools/ctl/backup/own_series.h"
#include "tools/ctl/call.h"
#include "tools/ctl/undo/moments.h"
#include "tools/ctl/undo/selected_keys.h"
#include "tools/support/progress.h"

namespace raftkv::tools::ctl::undo {
namespace {

Status AppendKeys(const etcdserverpb::RangeResponse& part, const KeySelection& selection,
                  StepFile* file) {
  for (const mvccpb::KeyValue& kv : part.kvs()) {
    if (selection.Contains(kv.key())) RAFTKV_RETURN_IF_ERROR(file->Append({.kv = kv}));
  }
  return Status::Ok();
}

// Returns kOutOfRange if history does not have the target, but a backup might.
StatusOr<OldState> FetchFromHistory(Client* client, const Output& output,
                                    const KeySelection& selection, const backup::Target& target,
                                    const BackupSourceFlags& flags) {
  OldState old;
  if (target.revision) {
    old.revision = *target.revision;
  } else {
    RAFTKV_ASSIGN_OR_RETURN(old.revision, AskRevisionAt(client, *target.time_ms));
    if (old.revision == 1) {
      // The cluster may be a new one, in the place of the one that made the backup.
      const std::string why = "nothing had been written to this cluster by that time";
      if (!flags.place.place.empty()) return Status(Code::kOutOfRange, why);
      *output.err << "raftkvctl: warning: " << why << "\n";
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(old.keys, StepFile::Make(flags.scratch_dir));
  Progress progress("reading the history", "keys");
  SelectedRead read{.revision = old.revision, .progress = &progress};
  read.on_key = [&old](const mvccpb::KeyValue& kv) { return old.keys->Append({.kv = kv}); };
  RAFTKV_RETURN_IF_ERROR(ReadSelected(client, selection, std::move(read)).status());
  RAFTKV_RETURN_IF_ERROR(old.keys->Rewind());
  return old;
}

// Fills in what the user has left open. The place stays empty if the member keeps no backup.
Status AskBackupPlace(Client* client, backup::PlaceOptions* options) {
  const raftkvpb::ReportRequest request;
  raftkvpb::ReportResponse report;
  const CallResult result =
      client->Read(Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Report, request, &report));
  if (result.verdict != Verdict::kDone && result.code != grpc::StatusCode::UNIMPLEMENTED) {
    return Status(Code::kUnavailable, result.error);
  }
  if (options->place.empty()) options->place = report.backup_place();
  if (!report.has_backup_s3()) return backup::AdoptS3Location(std::nullopt, options);
  const raftkvpb::BackupBucket& s3 = report.backup_s3();
  return backup::AdoptS3Location(
      backup::S3Location{s3.bucket(), s3.endpoint(), s3.region(), s3.address_style()}, options);
}

// Reads from `range`, so that a user without the right to it is refused before the long rebuild.
Status CheckMayRead(Client* client, etcdserverpb::RangeRequest range) {
  range.set_limit(1);
  range.set_keys_only(true);
  range.set_skip_count(true);
  return CallRead<etcdserverpb::KV>(client, &etcdserverpb::KV::Stub::Range, range).status();
}

// Returns whether the target belongs to the cluster's own series. If not, it may be in those of the
// cluster from which this one was restored.
StatusOr<bool> IsMomentOf(const OwnSeries& own, const BackupSource& source,
                          const backup::Target& target) {
  const int64_t wanted = target.revision ? *target.revision : *target.time_ms;
  const auto measure = [&](const backup::Moment& moment) {
    return target.revision ? moment.revision : moment.time_ms;
  };
  // The backup lags. What it has yet to store must not be taken from another cluster's series.
  bool is_after_end = false;
  for (const backup::Series& series : source.catalog()) {
    if (!own.IsOwn(series)) continue;
    RAFTKV_ASSIGN_OR_RETURN(const backup::Survey survey,
                            backup::SurveySeries(source.place(), series));
    for (const backup::Span& span : survey.spans) {
      is_after_end = wanted > measure(span.to);
      if (!is_after_end && wanted >= measure(span.from)) return true;
    }
  }
  return is_after_end;
}

// Returns whether the target, as `ancestor` has it, lies in the past of the cluster of `own`. That
// includes what a restore has dropped, which clients saw at the time.
bool IsPastOf(const backup::Series& own, const backup::Series& ancestor,
              const backup::Target& target) {
  const std::optional<int64_t> parted_ms = backup::PartedAtMs(own, ancestor);
  if (target.time_ms) return *target.time_ms < parted_ms.value_or(INT64_MAX);
  const std::vector<HistoryBranch>& branches = own.label.history.ancestors;
  const auto branch = std::ranges::find(branches, ancestor.id(), &HistoryBranch::id);
  // Unless the restore raised the revision, later ones mean something else here.
  return branch == branches.end() || branch->revision == 0 ||
         *target.revision <= branch->revision || !own.latest || !ancestor.latest ||
         own.copies.empty() || own.copies.front().revision > ancestor.latest->revision;
}

// Returns whether the cluster may have been made anew in the place of the one that wrote `other`.
bool HasReplaced(const OwnSeries& own, const backup::Series& other, const backup::Target& target) {
  if (!own.is_in_catalog()) {
    return other.cluster != own.newest().cluster || backup::SharePeerUrl(other, own.newest());
  }
  return target.time_ms && other.latest &&
         other.latest->time_ms() < backup::PartedAtMs(own.newest(), other);
}

Status ErrOtherHistory(const OwnSeries& own, const BackupSource& source) {
  return {Code::kOutOfRange, source.place()->name() +
                                 " does not hold that moment of this cluster, which has " +
                                 DescribeHistory(own.newest().label.history) +
                                 ". To take the keys from another history, name it:" +
                                 backup::ListChoices(source.Choices())};
}

// Leaves the series in `source` from which the keys may come without the user's choice. Those of an
// unrelated cluster count only in a place that the user has named.
Status KeepOwnPast(const OwnSeries& own, const backup::Target& target, bool is_named,
                   BackupSource* source) {
  RAFTKV_ASSIGN_OR_RETURN(const bool is_own_moment, IsMomentOf(own, *source, target));
  const bool has_ancestor = std::ranges::any_of(
      source->catalog(), [&own](const auto& each) { return own.IsAncestor(each); });
  const bool has_any = source->KeepOnly([&](const backup::Series& series) {
    if (own.IsOwn(series)) return true;
    if (is_own_moment) return false;
    if (own.IsAncestor(series)) return IsPastOf(own.newest(), series, target);
    return is_named && !has_ancestor && HasReplaced(own, series, target);
  });
  return has_any ? Status::Ok() : ErrOtherHistory(own, *source);
}

Status CopyKeys(const store::KvStore& state, const KeySelection& selection, StepFile* file) {
  for (const etcdserverpb::RangeRequest& range : selection.Ranges()) {
    for (KeyPager pager(range); !pager.is_done();) {
      RAFTKV_ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse page,
                              state.Range(pager.NextPage(), {.page_bytes = 1 << 20}));
      RAFTKV_RETURN_IF_ERROR(AppendKeys(page, selection, file));
      pager.OnPage(page);
    }
  }
  return file->Rewind();
}

StatusOr<OldState> FetchFromBackup(Client* client, const Output& output,
                                   const KeySelection& selection, const backup::Target& target,
                                   const BackupSourceFlags& flags, bool is_named) {
  for (const auto& range : selection.Ranges()) RAFTKV_RETURN_IF_ERROR(CheckMayRead(client, range));
  RAFTKV_ASSIGN_OR_RETURN(const auto source, BackupSource::Open(flags, output));
  RAFTKV_ASSIGN_OR_RETURN(const OwnSeries own, OwnSeries::Ask(client, source->catalog()));
  // Twins share the cluster id with which the names of their series begin.
  const bool is_chosen = flags.has_choice() && !own.is_in_catalog();
  const size_t series_count = source->catalog().size();
  if (!is_chosen) RAFTKV_RETURN_IF_ERROR(KeepOwnPast(own, target, is_named, source.get()));
  auto found = source->Rebuild(target, "--rev");
  if (found.status().code() == Code::kOutOfRange && source->catalog().size() < series_count) {
    return found.status().WithMessage(found.status().message() +
                                      ". To look in another history, add --history");
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto rebuilt, std::move(found));
  if (!own.IsOwn(rebuilt->series())) {
    // Only now is it known when an ancestor that went on made the revision.
    if (!is_chosen &&
        !IsPastOf(own.newest(), rebuilt->series(), {.time_ms = rebuilt->moment().time_ms})) {
      return ErrOtherHistory(own, *source);
    }
    *output.err << "raftkvctl: warning: the keys come from the series " << rebuilt->series().name
                << ", whose history has another id\n";
  }
  OldState old{nullptr, rebuilt->state().revision(), source->place()->name()};
  RAFTKV_ASSIGN_OR_RETURN(old.keys, StepFile::Make(flags.scratch_dir));
  RAFTKV_RETURN_IF_ERROR(CopyKeys(rebuilt->state(), selection, old.keys.get()));
  return old;
}

}  // namespace

StatusOr<OldState> FetchOldState(Client* client, const Output& output,
                                 const KeySelection& selection, const backup::Target& target,
                                 const BackupSourceFlags& flags) {
  StatusOr<OldState> old = FetchFromHistory(client, output, selection, target, flags);
  if (old.ok()) return old;
  const Status why = old.status();
  const bool is_named = !flags.place.place.empty();
  if (why.code() != Code::kOutOfRange && !(is_named && why.code() == Code::kUnimplemented)) {
    return why;
  }
  BackupSourceFlags chosen = flags;
  // A bucket that the user has named may be at Amazon, whatever the cluster's is called.
  if (!is_named || backup::LacksS3Endpoint(flags.place)) {
    RAFTKV_RETURN_IF_ERROR(AskBackupPlace(client, &chosen.place));
  }
  if (chosen.place.place.empty()) {
    return Status(why.code(), why.message() +
                                  ". This member keeps no continuous backup (--backup-to); if "
                                  "there is one, name it with --backup PLACE");
  }
  *output.err << "raftkvctl: undo: " << why.message() << ". Reading the backup in "
              << chosen.place.place << "\n";
  StatusOr<OldState> restored =
      FetchFromBackup(client, output, selection, target, chosen, is_named);
  if (restored.ok()) return restored;
  std::string message = restored.status().message();
  if (!is_named && restored.status().code() != Code::kOutOfRange) {
    message += ". If this machine has the backup in another place, name it with --backup PLACE";
  }
  return Status(restored.status().code(), message);
}

}  // namespace raftkv::tools::ctl::undo
