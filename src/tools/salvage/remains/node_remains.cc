// Reads what is left of a node's directory.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include <fmt/core.h>

#include "datadir/former_clusters.h"
#include "datadir/open.h"
#include "store/engine/engine_options.h"
#include "store/engine/identity_codec.h"
#include "store/files/blob_file.h"
#include "store/files/engine_files.h"
#include "store/records/mvcc.h"
#include "store/snapshot/sha256.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/sst_files.h"
#include "tools/salvage/remains/damaged_manifest.h"
#include "tools/salvage/remains/node_log.h"
#include "tools/salvage/remains/remains.h"
#include "tools/support/progress.h"
#include "wal/fence.h"
#include "wal/fence_owner.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

// Returns nothing if the file is missing.
StatusOr<std::string> ReadStartOf(const std::string& path, uint64_t size) {
  RAFTKV_ASSIGN_OR_RETURN(const DamagedFile file, OpenDamagedFile(path));
  std::string bytes;
  if (file) RAFTKV_RETURN_IF_ERROR(file->Read(0, size, &bytes));
  return bytes;
}

// Removes the newest flush, and returns whether the rest is the state before it. Each flush begins
// with the applied record, and below level 0 flushes are mixed.
bool RemoveNewestFlush(Tables* tables) {
  uint64_t from = 0;
  for (const auto& table : *tables) {
    if (table->level <= 0 && table->smallest <= store::AppliedKey())
      from = std::max(from, table->smallest_sequence);
  }
  std::erase_if(*tables, [from](const auto& table) { return table->smallest_sequence >= from; });
  return !tables->empty() && std::ranges::all_of(*tables, [from](const auto& table) {
    return table->largest_sequence < from;
  });
}

class NodeReader {
 public:
  explicit NodeReader(Remains* out) : out_(out), db_path_(datadir::DatabasePath(out->path)) {}

  Status Run() {
    RAFTKV_ASSIGN_OR_RETURN(manifest_, ReadDamagedManifest(db_path_));
    if (!manifest_.note.empty()) out_->Note(manifest_.note);
    RAFTKV_RETURN_IF_ERROR(SurveyTables());
    RAFTKV_ASSIGN_OR_RETURN(NodeLog log, ReadLog());
    RAFTKV_RETURN_IF_ERROR(ReadStates(log));
    if (!unlisted_.empty()) RAFTKV_RETURN_IF_ERROR(TryUnlistedTables(&log));
    for (const auto& table : tables_) NoteTable(*table, table->damage);
    NoteBlobFiles();
    for (const std::string& note : log.notes) out_->Note(note);
    RAFTKV_RETURN_IF_ERROR(ReadIdentity(log));
    CheckEnd(log);
    // Entries that a snapshot has replaced stay for a while, and only the log's start hides them.
    if (!log.is_meta_current && StateFamily(log) != store::kKvFamily)
      log.log.Drop(Index(), applied_index());
    out_->log = std::move(log.log);
    return Status::Ok();
  }

 private:
  Index applied_index() const { return out_->states.front()->applied.position.index; }

  Status SurveyTables() {
    const bool is_trusted = manifest_.damage.empty();
    std::set<uint64_t> numbers;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(db_path_, error)) {
      const std::string name = entry.path().filename();
      const uint64_t number = store::FileNumber(name, ".sst");
      if (number != 0 && (!is_trusted || !manifest_.removed_tables.contains(number)))
        numbers.insert(number);
      if (const uint64_t blobs = store::BlobFileNumber(name); blobs != 0 && !is_trusted)
        manifest_.blob_values[blobs] = 1;
    }
    if (error) return {Code::kIoError, "can't list " + db_path_ + ": " + error.message()};
    for (const auto& [number, listed] : manifest_.tables) {
      if (is_trusted && numbers.insert(number).second) lacks_tables_ = true;
    }
    Progress progress("checking the tables", "files", numbers.size());
    for (const uint64_t number : numbers) {
      const auto table = std::make_shared<DamagedTable>();
      table->level = DamagedTable::kUnknownLevel;
      if (manifest_.tables.contains(number))
        static_cast<ListedTable&>(*table) = manifest_.tables[number];
      table->name = fmt::format("{:06}.sst", number);
      table->path = db_path_ + "/" + table->name;
      RAFTKV_RETURN_IF_ERROR(table->Survey());
      progress.Add();
      if (table->is_described() || (!is_trusted && table->bytes > 0)) {
        tables_.push_back(table);
      } else if (table->damage.empty() && table->bytes > 0) {
        unlisted_.push_back(table);
      } else {
        NoteTable(*table, "not in use: a crash left it");
      }
    }
    return Status::Ok();
  }

  // A table that is whole but not listed was left by a crash, or the end of the MANIFEST is lost. It
  // is the latter if something is missing without the table.
  Status TryUnlistedTables(NodeLog* log) {
    const Tables listed = tables_;
    tables_.insert(tables_.end(), unlisted_.begin(), unlisted_.end());
    if (lacks_tables_)
      std::erase_if(tables_,
                    [](const auto& table) { return !std::filesystem::exists(table->path); });
    RAFTKV_ASSIGN_OR_RETURN(NodeLog all, ReadLog());
    // Those without a family are of a snapshot, which counts only once the log's start has moved.
    Tables flushed = TablesOf(StateFamily(all));
    std::erase_if(flushed, [](const auto& table) { return table->family.empty(); });
    TableRemains state(flushed, db_path_);
    RAFTKV_RETURN_IF_ERROR(state.ReadApplied().status());
    const Index known =
        std::max({all.log.commit, all.log.cut, all.log.last().index, state.applied.position.index});
    const bool is_complete =
        log->log.Leads(applied_index(), known) && !raft::IsBehind(log->log.last(), all.log.last());
    if (!lacks_tables_ && is_complete) {
      tables_ = listed;
      return Status::Ok();
    }
    manifest_.damage = "the MANIFEST does not list " + unlisted_.front()->name +
                       ", which is whole: its own end may have been lost";
    *log = std::move(all);
    return ReadStates(*log);
  }

  Tables TablesOf(const std::string& family) const {
    Tables tables = tables_;
    const bool is_state = store::ParseKvFamilyName(family).has_value();
    std::erase_if(tables, [&](const auto& table) {
      return table->family.empty() ? !is_state : table->family != family;
    });
    return tables;
  }

  StatusOr<NodeLog> ReadLog() const {
    TableRemains meta(TablesOf(store::kRaftMetaFamily), db_path_);
    TableRemains entries(TablesOf(store::kRaftLogFamily), db_path_);
    return ReadNodeLog(db_path_, &meta, &entries, out_->scratch);
  }

  std::string StateFamily(const NodeLog& log) const {
    std::set<uint64_t> ids;
    for (const auto& table : tables_) {
      if (const auto id = store::ParseKvFamilyName(table->family)) ids.insert(*id);
    }
    const StatusOr<uint64_t> record = store::DecodeKvFamily(log.Meta(store::kKvFamilyKey));
    const uint64_t named = record.ok() ? *record : 0;
    return store::KvFamilyName(
        ids.empty() || (log.is_meta_current && ids.contains(named)) ? named : *ids.rbegin());
  }

  Status ReadStates(const NodeLog& log) {
    out_->states.clear();
    Tables tables = TablesOf(StateFamily(log));
    do {
      auto state = std::make_unique<TableRemains>(
          tables, db_path_, fmt::format("{}/blobs{}", out_->scratch, tables.size()));
      RAFTKV_ASSIGN_OR_RETURN(const bool is_current, state->ReadApplied());
      if (is_current) RAFTKV_RETURN_IF_ERROR(state->NarrowGapsInRights());
      if (!manifest_.damage.empty()) {
        state->caveat =
            manifest_.damage +
            ": whether tables are missing or left over, and what was in them, can't be known";
      }
      if (out_->states.empty()) out_->is_applied_current = is_current && manifest_.damage.empty();
      if (out_->states.empty() || is_current) out_->states.push_back(std::move(state));
    } while (RemoveNewestFlush(&tables));
    return Status::Ok();
  }

  void NoteTable(const DamagedTable& table, const std::string& state) {
    if (state.empty()) return;
    out_->notes.push_back(
        {table.name + (table.family.empty() ? "" : " (" + table.family + ")") + ": " + state,
         {{"type", "table"}, {"file", table.name}, {"family", table.family}, {"state", state}}});
  }

  void NoteBlobFiles() {
    Progress progress("checking the large values", "files", manifest_.blob_values.size());
    for (const auto& [number, values] : manifest_.blob_values) {
      progress.Add();
      if (values <= 0) continue;
      BlobFile file{.name = fmt::format("{:06}.blob", number)};
      file.path = db_path_ + "/" + file.name;
      ExamineBlobFile(/*verify=*/true, &file);
      if (file.status.ok()) continue;
      const std::string state = file.bytes > 0 ? "damaged: " + file.status.message() : "missing";
      out_->notes.push_back({file.name + ": " + state,
                             {{"type", "blob_file"}, {"file", file.name}, {"state", state}}});
    }
  }

  Status ReadIdentity(const NodeLog& log) {
    const StatusOr<store::NodeIdentity> identity =
        store::DecodeIdentity(log.Meta(store::kIdentityKey));
    // Nothing else can be judged in a directory of a newer format.
    if (identity.status().code() == Code::kFailedPrecondition) return identity.status();
    RAFTKV_ASSIGN_OR_RETURN(const std::string fence, ReadStartOf(fence_path(), 3 * 4096));
    if (identity.ok()) {
      out_->history.cluster = identity->cluster;
      out_->node = identity->node;
    } else {
      out_->Note("the identity record is lost");
      std::tie(out_->history.cluster, out_->node) = wal::OwnerOfFence(fence);
    }
    const StatusOr<ClusterHistory> history = DecodeClusterHistory(log.Meta(kClusterHistoryKey));
    if (history.ok() && history->cluster == out_->history.cluster) out_->history = *history;
    const auto former = datadir::DecodeFormerClusters(log.Meta(wal::kFormerClustersKey));
    if (former.ok()) out_->former_clusters.assign(former->ids.begin(), former->ids.end());
    // RocksDB writes a random UUID there.
    RAFTKV_ASSIGN_OR_RETURN(const std::string uuid, ReadStartOf(db_path_ + "/IDENTITY", 36));
    if (!uuid.empty() && !uuid.contains('\0')) out_->secret = store::Sha256().Digest(uuid + fence);
    return Status::Ok();
  }

  void CheckEnd(const NodeLog& log) {
    const auto fence = wal::Fence::Read(fence_path(), out_->history.cluster, out_->node);
    const bool is_former = std::ranges::any_of(out_->former_clusters, [this](ClusterId cluster) {
      return wal::Fence::Read(fence_path(), cluster, out_->node).ok();
    });
    if (fence.ok() && fence->has_value()) {
      out_->acknowledged = (*fence)->acknowledged;
      out_->has_fence = true;
    } else if (fence.ok() || is_former) {
      if (!log.torn_end.empty()) out_->end_doubt = "the WAL ends in damage, and there is no fence";
      out_->Note(
          "there is no fence, so the end of the log was not compared with what the node has "
          "acknowledged");
    } else {
      out_->end_doubt = "the fence is damaged, or belongs to another node";
    }
    if (!log.torn_end.empty())
      out_->Note("the WAL ends in damage, or in a write that was cut off (" + log.torn_end + ")");
    // The table of a cut names the key after the last entry that it removed.
    if (log.last_unreadable > std::max({log.log.last().index, applied_index(), log.log.cut + 1})) {
      out_->end_doubt = fmt::format("the log's last entries, up to {}, are unreadable",
                                    log.last_unreadable.value());
    }
    if (log.newest_wal < std::max<uint64_t>(manifest_.newest_wal, 1))
      out_->end_doubt = "the newest WAL file (db/*.log) is missing";
  }

  std::string fence_path() const { return out_->path + "/" + wal::kFenceFile; }

  Remains* const out_;
  const std::string db_path_;
  DamagedManifest manifest_;
  Tables tables_;
  Tables unlisted_;
  bool lacks_tables_ = false;  // a listed one is missing
};

}  // namespace

Status ReadNodeRemains(Remains* remains) {
  RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckStopped(remains->path));
  return NodeReader(remains).Run();
}

}  // namespace raftkv::tools::dump
