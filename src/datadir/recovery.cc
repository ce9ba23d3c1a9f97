#include "datadir/recovery.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/log.h"
#include "store/records/command.h"

namespace raftkv::datadir {

Index Recovered::ReplayTo() const {
  return std::max(kv_store->applied().position.index, std::min(log.hard_state.commit, log.last));
}

raft::PersistentState Recovered::StartingState() const {
  raft::PersistentState state = wal::StartingState(log, kv_store->applied().position);
  state.acknowledged = fence->found().acknowledged;
  return state;
}

StatusOr<Recovered> Recover(store::Engine* engine, const RecoveryOptions& options) {
  Recovered recovered;
  recovered.log_store = std::make_unique<wal::LogStore>(engine);
  const auto note_rights = [&recovered](Index index, std::string_view command) {
    if (store::HasCommandType(command, store::CommandType::kAuth)) {
      recovered.last_rights_change = index;
    }
  };
  RAFTKV_ASSIGN_OR_RETURN(recovered.log, recovered.log_store->Recover(options.stop, note_rights));
  const store::NodeIdentity& identity = engine->identity();
  RAFTKV_ASSIGN_OR_RETURN(recovered.former, ReadFormerClusters(engine));
  const auto read_fence = [&](ClusterId cluster) {
    return wal::Fence::Read(options.data_dir + "/" + wal::kFenceFile, cluster, identity.node,
                            options.env);
  };
  StatusOr<std::optional<wal::FenceRecord>> fence = read_fence(identity.cluster);
  for (const ClusterId former : recovered.former.ids) {
    if (fence.ok() || !read_fence(former).ok()) continue;
    fence = std::optional<wal::FenceRecord>();
    recovered.has_former_fence = true;
  }
  if (!fence.ok()) {
    // A fence of another node, or in a newer format than this program knows, counts as damage.
    const bool is_foreign = fence.status().code() == Code::kFailedPrecondition;
    return is_foreign ? Status(Code::kCorruption, fence.status().message()) : fence.status();
  }
  recovered.found_fence = fence->has_value();
  RAFTKV_ASSIGN_OR_RETURN(recovered.verdict,
                          wal::CheckStart(recovered.log, *fence, identity.node, options.data_dir));
  RAFTKV_ASSIGN_OR_RETURN(recovered.kv_store, store::KvStore::Open(engine));
  RAFTKV_RETURN_IF_ERROR(
      recovered.log_store->CheckApplied(recovered.kv_store->applied().position, recovered.log));
  return recovered;
}

Status BeginRun(store::Engine* engine, const RecoveryOptions& options, uint64_t now_us,
                Recovered* recovered) {
  const wal::StartVerdict& verdict = recovered->verdict;
  const store::NodeIdentity& identity = engine->identity();
  if (recovered->has_former_fence) {
    rocksdb::Env* const env = options.env != nullptr ? options.env : rocksdb::Env::Default();
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
        env->DeleteFile(options.data_dir + "/" + wal::kFenceFile), "removing the former fence"));
  }
  RAFTKV_ASSIGN_OR_RETURN(
      recovered->fence,
      wal::Fence::Open(options.data_dir + "/" + wal::kFenceFile, identity.cluster, identity.node,
                       now_us, wal::EndOf(recovered->log), options.env));
  if (verdict.forgot_vote) {
    LogWarning("the database forgot a vote: it is in term {}, this node was in term {}",
               recovered->log.hard_state.term.value(), verdict.hard_state.term.value());
    recovered->log.hard_state = verdict.hard_state;
    RAFTKV_RETURN_IF_ERROR(recovered->log_store->RestoreHardState(verdict.hard_state));
  }
  if (!verdict.lost.empty()) {
    LogError(
        "{}. It fetches what is missing from the other members, and does not stand for election "
        "until it is whole",
        verdict.lost);
  }
  // Upkeep does that too, but a node may be killed again and again before it gets there.
  return engine->MergeSmallLogTables();
}

}  // namespace raftkv::datadir
