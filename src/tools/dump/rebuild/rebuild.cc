#include "tools/dump/rebuild/rebuild.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "common/random_id.h"
#include "datadir/history_record.h"
#include "etcd/import.h"
#include "replay/replay.h"
#include "store/files/database_copy.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/dump/describe.h"
#include "tools/dump/read/history_reader.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {

StatusOr<Target> ParseIndex(const std::string& text) {
  if (int64_t index = 0; absl::SimpleAtoi(text, &index) && index > 0) {
    return Target{Target::Kind::kIndex, static_cast<uint64_t>(index)};
  }
  return InvalidArgument("'" + text + "' is no index of the log; give a number from 1 on");
}

store::EngineOptions ScratchEngineOptions(const std::string& path) {
  store::EngineOptions options;
  options.path = path;
  options.block_cache_bytes = 32 << 20;
  options.kv_memtable_bytes = 16 << 20;
  options.log_memtable_bytes = 16 << 20;
  return options;
}

StatusOr<uint64_t> ReplayLog(const raft::LogReader& log, store::Engine* engine, store::KvStore* kv,
                             Index last, int64_t revision, const RebuildOptions& options) {
  const Index applied = kv->applied().position.index;
  Progress progress("replaying the log", "entries", last > applied ? last - applied : 0);
  replay::Options steps{.last = last, .revision = revision, .alone = options.alone};
  steps.after_alone = [&](const Entry& entry) { options.applied(entry, engine); };
  steps.on_progress = [&](uint64_t entries) { progress.Add(entries); };
  return replay::ApplyLog(log, steps, kv);
}

class RebuiltState::Builder {
 public:
  Builder(const NodeDirectory& directory, const ScratchDirectory& scratch,
          const RebuildOptions& options)
      : directory_(directory),
        options_(options),
        path_(scratch.path() + "/db"),
        log_(directory.engine()),
        state_(new RebuiltState()) {}

  StatusOr<std::unique_ptr<RebuiltState>> Build() {
    RAFTKV_ASSIGN_OR_RETURN(recovered_, log_.Recover());
    state_->membership_ = recovered_.membership;
    RAFTKV_ASSIGN_OR_RETURN(stored_, ReadAppliedOrInitial(directory_.engine()));
    RAFTKV_RETURN_IF_ERROR(SetBounds());
    RAFTKV_RETURN_IF_ERROR(OpenBase());
    const LogPosition from = state_->kv().applied().position;
    state_->base_position_ = from;
    state_->base_revision_ = state_->kv().revision();
    RAFTKV_ASSIGN_OR_RETURN(
        state_->replayed_,
        ReplayLog(log_, state_->engine(), state_->scratch_.kv(), last_, revision_, options_));
    if (revision_ > state_->kv().revision()) {
      return Status(Code::kOutOfRange, "the log ends at index " + Text(recovered_.last) +
                                           ", which made revision " +
                                           std::to_string(state_->kv().revision()));
    }
    const Index reached = state_->kv().applied().position.index;
    const Index known = std::max(recovered_.hard_state.commit, from.index);
    state_->beyond_commit_ = reached > known ? reached - known : 0;
    return std::move(state_);
  }

 private:
  Status SetBounds() {
    last_ = std::max(recovered_.last, stored_.position.index);
    switch (options_.target.kind) {
      case Target::Kind::kLast:
        break;
      case Target::Kind::kCertain:
        if (IsOnlyVoter()) break;
        [[fallthrough]];
      case Target::Kind::kCommit:
        last_ = std::max(recovered_.hard_state.commit, stored_.position.index);
        break;
      case Target::Kind::kIndex:
        if (Index(options_.target.value) > last_) {
          return Status(Code::kOutOfRange, "the log ends at index " + Text(last_));
        }
        last_ = Index(options_.target.value);
        break;
      case Target::Kind::kRevision:
        revision_ = static_cast<int64_t>(options_.target.value);
        break;
    }
    return Status::Ok();
  }

  // The only voter commits its whole log when it starts.
  bool IsOnlyVoter() const {
    const Membership& newest =
        recovered_.configs.empty() ? recovered_.membership : recovered_.configs.back().membership;
    return !newest.IsJoint() && newest.voters == std::set{directory_.engine()->identity().node};
  }

  bool IsBehindTarget(const store::AppliedRecord& base) const {
    return revision_ != 0 ? base.revision <= revision_ : base.position.index <= last_;
  }

  Status OpenBase() {
    if (!options_.snapshot_file.empty()) return OpenBackup();
    const bool from_empty = recovered_.before_first.index.none();
    if (IsBehindTarget(stored_) && !(options_.prefer_empty && from_empty)) return OpenStored();
    if (from_empty) return OpenEmpty();
    return Status(Code::kOutOfRange,
                  "the stored state is of index " + Text(stored_.position.index) + ", revision " +
                      std::to_string(stored_.revision) +
                      ", and the log, which was cut, begins at index " + Text(recovered_.first) +
                      ": there is no older state than that, and none after index " + Text(last()) +
                      ". Give a backup of index " + Text(recovered_.before_first.index) +
                      " or later, and not after the target, with --from-snapshot");
  }

  Index last() const { return std::max(recovered_.last, stored_.position.index); }

  Status OpenStored() {
    state_->base_ = "the stored state";
    if (stored_.position.index < recovered_.before_first.index) {
      return Status(Code::kCorruption, "the log begins at index " + Text(recovered_.first) +
                                           ", but the state was applied only up to " +
                                           Text(stored_.position.index));
    }
    RAFTKV_RETURN_IF_ERROR(store::CopyDatabase(directory_.db_path(), path_));
    store::EngineOptions options = ScratchEngineOptions(path_);
    options.wal_recovery = directory_.scan().recovery;
    return state_->scratch_.Open(options);
  }

  Status OpenEmpty() {
    state_->base_ = "an empty store";
    return Bootstrap({});
  }

  Status OpenBackup() {
    state_->base_ = "the backup";
    const std::string tables = path_ + ".tables";
    RAFTKV_RETURN_IF_ERROR(store::MakeDirectory(tables));
    store::SnapshotSink sink(tables, std::nullopt);
    RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotFileInfo info,
                            etcd::ReadOwnBackup(options_.snapshot_file, &sink));
    RAFTKV_RETURN_IF_ERROR(CheckBackup(info.header));
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> made, sink.Finish());
    RAFTKV_RETURN_IF_ERROR(Bootstrap(made));
    return CheckHistoryOfBackup(info.header);
  }

  // Clusters with the same flags have the same cluster id, and often the same terms.
  Status CheckHistoryOfBackup(const store::SnapshotHeader& header) const {
    const auto of_backup = datadir::PublishedHistory(header.cluster, state_->kv().Members());
    // The backup may stand in for a damaged state, from which nothing can be read.
    const StatusOr<ClusterHistory> own = ReadHistory(directory_);
    if (!of_backup || !own.ok() || own->id.none() || own->id == of_backup->id) return Status::Ok();
    const std::optional<HistoryBranch> recovery = FindRecovery(*own, *of_backup);
    if (recovery && header.applied.position.index <= recovery->position.index) return Status::Ok();
    return InvalidArgument("the backup is of another history: it has " +
                           DescribeHistory(*of_backup) + "; the directory has " +
                           DescribeHistory(*own));
  }

  // A backup of another history would be taken for the beginning of this one.
  Status CheckBackup(const store::SnapshotHeader& header) {
    const LogPosition at = header.applied.position;
    const std::string what = "the backup is of index " + Text(at.index) + ", revision " +
                             std::to_string(header.applied.revision) + ": ";
    if (header.cluster != directory_.engine()->identity().cluster) {
      return Status(Code::kInvalidArgument, "the backup is of another cluster");
    }
    if (!IsBehindTarget(header.applied)) {
      return Status(Code::kOutOfRange, what + "that is after the target");
    }
    if (at.index < recovered_.before_first.index || at.index > recovered_.last) {
      return Status(Code::kOutOfRange, what + "the log here goes from index " +
                                           Text(recovered_.first) + " to " + Text(recovered_.last) +
                                           ", and does not join it");
    }
    Term term = recovered_.before_first.term;
    if (at.index > recovered_.before_first.index) {
      std::vector<Entry> entry;
      RAFTKV_RETURN_IF_ERROR(log_.Read(at.index, at.index, 1, &entry));
      term = entry.at(0).term;
    }
    if (term == at.term) return Status::Ok();
    return Status(Code::kInvalidArgument, what +
                                              "the log has another term there, so it is of "
                                              "another history");
  }

  Status Bootstrap(const std::vector<std::string>& tables) {
    return state_->scratch_.Create(ScratchEngineOptions(path_), directory_.engine()->identity(),
                                   tables);
  }

  const NodeDirectory& directory_;
  const RebuildOptions& options_;
  const std::string path_;
  wal::LogStore log_;
  std::unique_ptr<RebuiltState> state_;
  wal::RecoveredLog recovered_;
  store::AppliedRecord stored_;
  Index last_;            // apply no further
  int64_t revision_ = 0;  // stop there; 0: no such bound
};

StatusOr<std::unique_ptr<RebuiltState>> RebuiltState::Make(const NodeDirectory& directory,
                                                           const ScratchDirectory& scratch,
                                                           const RebuildOptions& options) {
  return Builder(directory, scratch, options).Build();
}

Status RebuiltState::ApplyRest(const NodeDirectory& directory) {
  wal::LogStore log(directory.engine());
  RAFTKV_ASSIGN_OR_RETURN(const wal::RecoveredLog recovered, log.Recover());
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t more,
                          ReplayLog(log, engine(), scratch_.kv(), recovered.last, 0, {}));
  replayed_ += more;
  const Index known = std::max(recovered.hard_state.commit, base_position_.index);
  beyond_commit_ = recovered.last > known ? recovered.last - known : 0;
  return Status::Ok();
}

StatusOr<std::unique_ptr<store::SnapshotSource>> RebuiltState::TakeSource() {
  return scratch_.ToSnapshot(membership_, RandomId());
}

}  // namespace raftkv::tools::dump
