#include "datadir/recovery.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "common/events/events.h"
#include "datadir/history_record.h"
#include "datadir/member_roles.h"
#include "datadir/small_files.h"
#include "datadir/start_record.h"
#include "store/records/command.h"
#include "store/tables/cluster_state.h"

namespace raftkv::datadir {
namespace {

Status RecoverHistory(store::Engine* engine, const RecoveryOptions& options,
                      const std::map<Index, std::string>& attributes, Recovered* recovered) {
  RAFTKV_ASSIGN_OR_RETURN(recovered->published, store::ReadMembers(engine->db(), engine->kv()));
  for (const auto& [index, payload] : attributes) {
    if (index > recovered->ReplayTo()) break;
    const StatusOr<store::Command> command = store::DecodeCommand(payload);
    etcdserverpb::Member member;
    if (command.ok() && member.ParseFromString(std::string(command->body))) {
      recovered->published.push_back(std::move(member));
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(recovered->history,
                          ReadClusterHistory(engine, options.data_dir, options.env));
  auto named = PublishedHistory(engine->identity().cluster, recovered->published);
  if (named && AdoptsPublished(recovered->history, *named)) {
    recovered->history = *std::move(named);
    recovered->has_learned_history = true;
  }
  return Status::Ok();
}

}  // namespace

Index Recovered::ReplayTo() const {
  return std::max(kv_store->applied().position.index, std::min(log.hard_state.commit, log.last));
}

raft::PersistentState Recovered::StartingState() const {
  raft::PersistentState state = wal::StartingState(log, kv_store->applied().position);
  state.acknowledged = fence->found().acknowledged;
  state.is_contradicted = is_contradicted;
  return state;
}

StatusOr<Recovered> Recover(store::Engine* engine, const RecoveryOptions& options) {
  Recovered recovered;
  recovered.log_store = std::make_unique<wal::LogStore>(engine);
  std::map<Index, std::string> attributes;
  const auto note_command = [&](LogPosition position, std::string_view command) {
    recovered.summary.Add(position, command);
    if (store::HasCommandType(command, store::CommandType::kMemberAttributes)) {
      attributes[position.index] = command;
    }
  };
  RAFTKV_ASSIGN_OR_RETURN(recovered.log, recovered.log_store->Recover(options.stop, note_command));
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
  const StatusOr<StartRecord> record = ReadStartRecord(options.data_dir, options.env);
  recovered.is_contradicted = record.ok() && record->is_contradicted();
  RAFTKV_ASSIGN_OR_RETURN(recovered.verdict,
                          wal::CheckStart(recovered.log, *fence, identity.node, options.data_dir));
  RAFTKV_ASSIGN_OR_RETURN(recovered.kv_store, store::KvStore::Open(engine));
  RAFTKV_RETURN_IF_ERROR(
      recovered.log_store->CheckApplied(recovered.kv_store->applied().position, recovered.log));
  recovered.summary.ForgetLeaseCommandsTo(recovered.kv_store->applied().position.index);
  RAFTKV_RETURN_IF_ERROR(RecoverHistory(engine, options, attributes, &recovered));
  AddIdHolders(recovered.published, &recovered.history);
  recovered.restored_level = ReadRestoredLevel(options.data_dir, options.env);
  return recovered;
}

Status BeginRun(store::Engine* engine, const RecoveryOptions& options, uint64_t now_us,
                Recovered* recovered) {
  const wal::StartVerdict& verdict = recovered->verdict;
  const store::NodeIdentity& identity = engine->identity();
  if (recovered->has_former_fence) {
    rocksdb::Env* const env = EnvOrDefault(options.env);
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
        env->DeleteFile(options.data_dir + "/" + wal::kFenceFile), "removing the former fence"));
  }
  RAFTKV_ASSIGN_OR_RETURN(
      recovered->fence,
      wal::Fence::Open(options.data_dir + "/" + wal::kFenceFile, identity.cluster, identity.node,
                       now_us, wal::EndOf(recovered->log), options.env));
  if (verdict.forgot_vote) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "the database forgot a vote: it is in term {}, this node was in term {}",
             recovered->log.hard_state.term.value(), verdict.hard_state.term.value());
    recovered->log.hard_state = verdict.hard_state;
    RAFTKV_RETURN_IF_ERROR(recovered->log_store->RestoreHardState(verdict.hard_state));
  }
  if (recovered->has_learned_history) {
    RAFTKV_RETURN_IF_ERROR(WriteClusterHistory(engine, recovered->history));
  }
  if (!verdict.lost.empty()) {
    LogEvent(
        EventKind::kRepair, LogLevel::kError,
        "{}. It fetches what is missing from the other members, and does not stand for election "
        "until it is whole",
        verdict.lost);
  }
  return Status::Ok();
}

}  // namespace raftkv::datadir
