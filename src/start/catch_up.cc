#include "start/catch_up.h"
#include <algorithm>
#include "common/events/events.h"
#include "common/membership_codec.h"
#include "datadir/small_files.h"
#include "store/snapshot/snapshot_sink.h"

namespace raftkv::start {
namespace {

class LogFiller {
 public:
  LogFiller(backup::Place* place, backup::Series series, datadir::Directory* data)
      : place_(place),
        series_(std::move(series)),
        engine_(data->engine.get()),
        recovered_(data->recovered) {}

  Status AppendChanges() {
    backup::ChangesReader reader(place_, &series_);
    Index own_last = recovered_.log.last;
    for (LogPosition at{recovered_.ReplayTo(), Term()}; at.index < series_.end();) {
      RAFTKV_ASSIGN_OR_RETURN(const backup::Changes changes, reader.ReadAfter(at));
      raft::AppendTask task;
      for (const Entry& entry : changes.entries) {
        if (entry.index <= at.index) continue;
        if (entry.index <= own_last) {
          RAFTKV_ASSIGN_OR_RETURN(const bool is_known, IsInLog(entry));
          if (is_known) continue;
          task.truncate_from = entry.index;
          own_last = entry.index - 1;
        }
        if (entry.kind == EntryKind::kConfig)
          RAFTKV_RETURN_IF_ERROR(CheckCanStartWith(*DecodeMembership(entry.bytes())));
        task.entries.push_back(entry);
      }
      at = changes.entries.back().position();
      RAFTKV_RETURN_IF_ERROR(Commit(std::move(task), at));
    }
    return Status::Ok();
  }

  Status InstallState(const backup::RebuildOptions& rebuild) {
    const auto warn = [](const std::string& text) {
      LogEvent(EventKind::kBackup, LogLevel::kWarning, "{}", text);
    };
    RAFTKV_ASSIGN_OR_RETURN(const auto state,
                            backup::Rebuild(place_, {series_}, {}, rebuild, warn));
    RAFTKV_ASSIGN_OR_RETURN(const auto source, state->ToSnapshot());
    const store::SnapshotHeader header = source->header();
    RAFTKV_RETURN_IF_ERROR(CheckCanStartWith(header.membership));

    const std::string folder = rebuild.directory + "/staged";
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
        datadir::EnvOrDefault(engine_->env())->CreateDir(folder), "making " + folder));
    store::SnapshotSink sink(folder, std::nullopt, nullptr, engine_->env());
    for (std::string chunk; !sink.has_trailer();) {
      RAFTKV_RETURN_IF_ERROR(source->Next(&chunk).status());
      RAFTKV_RETURN_IF_ERROR(sink.Add(chunk));
    }
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> tables, sink.Finish());
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t id, engine_->StageKv(tables));
    raft::AppendTask task;
    task.install = {header.applied.position, header.membership, id};
    return Commit(std::move(task), header.applied.position);
  }

 private:
  StatusOr<bool> IsInLog(const Entry& entry) const {
    std::vector<Entry> own;
    RAFTKV_RETURN_IF_ERROR(recovered_.log_store->Read(entry.index, entry.index, 0, &own));
    return own.front().term == entry.term && own.front().bytes() == entry.bytes();
  }

  // The directory is opened again before the recovery, and a start refuses these two cases.
  Status CheckCanStartWith(const Membership& members) const {
    if (!recovered_.verdict.lost.empty() && members.voters == std::set{engine_->identity().node}) {
      return {Code::kFailedPrecondition,
              "this member made them as the only voter, and has lost entries since"};
    }
    if (!members.removed.contains(engine_->identity().node)) return Status::Ok();
    return {Code::kFailedPrecondition, "this member was removed before they were made"};
  }

  Status Commit(raft::AppendTask task, LogPosition last) {
    HardState hard = recovered_.log_store->hard_state();
    if (last.term > hard.term) hard = {last.term, NodeId(), Index()};
    hard.commit = last.index;
    task.hard_state = hard;
    if (!series_.label.lineage.empty()) task.lineage = series_.label.lineage;
    rocksdb::WriteBatch batch;
    RAFTKV_RETURN_IF_ERROR(recovered_.log_store->AddToBatch(task, &batch));
    RAFTKV_RETURN_IF_ERROR(
        store::FromRocksDb(engine_->db()->Write({}, &batch), "adding entries from the backup"));
    return store::FromRocksDb(engine_->db()->SyncWAL(), "syncing entries from the backup");
  }

  backup::Place* const place_;
  backup::Series series_;
  store::Engine* const engine_;
  const datadir::Recovered& recovered_;
};

}  // namespace

Status CatchUp(backup::Place* place, const backup::Series& newer,
               const backup::RebuildOptions& rebuild, datadir::Directory* data) {
  const datadir::Recovered& own = data->recovered;
  const Index commit = own.ReplayTo();
  if (AreDifferent(own.history, {}, newer.label.history, {}) || newer.last() <= commit ||
      raft::DifferAt(own.log.lineage, newer.label.lineage, std::min(commit, newer.committed()))) {
    return {Code::kFailedPrecondition, "they don't continue this member's log"};
  }
  RAFTKV_ASSIGN_OR_RETURN(const backup::Series series, backup::ReadSeries(place, newer.name));
  LogFiller filler(place, series, data);
  const Index reach = series.Reach(commit);
  const bool needs_copy = reach != series.end() && !series.copies.empty() &&
                          reach < series.copies.back().position.index;
  return needs_copy ? filler.InstallState(rebuild) : filler.AppendChanges();
}

}  // namespace raftkv::start
