#include "datadir/force_new_cluster.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/formats/moment.h"
#include "common/membership_codec.h"
#include "common/mutation.h"
#include "datadir/former_clusters.h"
#include "datadir/history_record.h"
#include "revisions.pb.h"
#include "store/engine/identity_codec.h"
#include "store/mvcc/revision_clock.h"
#include "store/records/command.h"
#include "wal/keys.h"

namespace raftkv::datadir {
namespace {

const Membership& NewestMembership(const wal::RecoveredLog& log) {
  return log.configs.empty() ? log.membership : log.configs.back().membership;
}

// Returns the stamp of the last command, by the cluster's clock.
StatusOr<uint64_t> LastStamp(const Recovered& recovered) {
  const store::AppliedRecord applied = recovered.kv_store->applied();
  for (Index index = recovered.log.last; index > applied.position.index; index = index - 1) {
    std::vector<Entry> entries;
    RAFTKV_RETURN_IF_ERROR(recovered.log_store->Read(index, index, 0, &entries));
    if (entries.front().kind != EntryKind::kCommand) continue;
    RAFTKV_ASSIGN_OR_RETURN(const store::Command command,
                            store::DecodeCommand(entries.front().bytes()));
    return std::max(applied.time_ms, command.time_ms);
  }
  return applied.time_ms;
}

// Estimates the revision at the end of the log. Except for a raise, an entry nearly always makes one
// revision at most.
StatusOr<int64_t> LastRevision(const Recovered& recovered) {
  constexpr uint64_t kReadBytes = 1 << 20;
  const store::AppliedRecord applied = recovered.kv_store->applied();
  int64_t revision = applied.revision;
  for (Index next = applied.position.index + 1; next <= recovered.log.last;) {
    std::vector<Entry> entries;
    RAFTKV_RETURN_IF_ERROR(
        recovered.log_store->Read(next, recovered.log.last, kReadBytes, &entries));
    next = next + entries.size();
    for (const Entry& entry : entries) {
      ++revision;
      if (entry.kind != EntryKind::kCommand ||
          !store::HasCommandType(entry.bytes(), store::CommandType::kRaiseRevision))
        continue;
      RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(entry.bytes()));
      raftkvpb::RaiseCommand raise;
      if (raise.ParseFromString(std::string(command.body))) {
        revision = std::max(revision, raise.revision());
      }
    }
  }
  return revision;
}

std::string RaiseCommand(int64_t last_revision, const ForceOptions& options, uint64_t stamp_ms) {
  raftkvpb::RaiseCommand raise;
  raise.set_revision(store::RevisionToGoOnAt(last_revision, options.now));
  std::string command =
      store::EncodeCommand(store::CommandType::kRaiseRevision, options.new_cluster.value(), {},
                           raise.SerializeAsString(), store::Caller());
  store::StampCommandTime(&command, stamp_ms);
  return command;
}

Status LeaveCluster(store::Engine* engine, const Survivor& survivor, ClusterId new_cluster,
                    rocksdb::WriteBatch* batch) {
  RAFTKV_ASSIGN_OR_RETURN(FormerClusters former, ReadFormerClusters(engine));
  former.ids.insert(survivor.identity.cluster);
  former.left_behind = survivor.membership;
  store::NodeIdentity identity = survivor.identity;
  if (!Mutated(Mutation::kClusterIdKept)) identity.cluster = new_cluster;
  auto status = batch->Put(engine->raft_meta(), store::kIdentityKey, EncodeIdentity(identity));
  if (status.ok()) {
    status = batch->Put(engine->raft_meta(), wal::kFormerClustersKey, EncodeFormerClusters(former));
  }
  return store::FromRocksDb(status, "changing the cluster's id");
}

}  // namespace

StatusOr<Survivor> ExamineSurvivor(store::Engine* engine, const Recovered& recovered) {
  Survivor survivor{engine->identity(), NewestMembership(recovered.log), wal::EndOf(recovered.log)};
  if (!survivor.membership.Contains(survivor.identity.node) && survivor.last.index.none()) {
    return Status(Code::kFailedPrecondition,
                  "this member has never got the cluster's data; use another survivor, or restore "
                  "a backup");
  }
  survivor.history = recovered.history;
  survivor.unconfirmed = survivor.last.index - recovered.ReplayTo();
  survivor.lost_acknowledged = !recovered.verdict.lost.empty();
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t stamp_ms, LastStamp(recovered));
  const store::Calendar calendar = recovered.kv_store->calendar();
  if (!calendar.empty())
    survivor.last_write_ms = calendar.TimeOfEntry(survivor.last.index, stamp_ms);
  return survivor;
}

ReturningRoles RolesAfterRecovery(const Survivor& survivor, bool is_takeover) {
  const Membership& members = survivor.membership;
  const std::string& site = members.InfoOf(survivor.identity.node).site;
  if (!site.empty() && (is_takeover || !members.IsActive(site)))
    return ReturningRoles::kSurvivorsSiteVotes;
  return ReturningRoles::kAsBefore;
}

std::string DescribeRoles(const Survivor& survivor, bool is_takeover) {
  const Membership& members = survivor.membership;
  const NodeId self = survivor.identity.node;
  const ReturningRoles roles = RolesAfterRecovery(survivor, is_takeover);
  if (roles == ReturningRoles::kSurvivorsSiteVotes) {
    return "The site " + members.InfoOf(self).site +
           " is now active. Members of other sites come back as its standby.\n";
  }
  const auto stays_learner = [&](NodeId id) { return id != self && !members.IsMeantToVote(id); };
  if (std::ranges::none_of(members.learners, stays_learner)) return "";
  return "The other voters come back as voters, and learners as learners.\n";
}

std::string DescribeLoss(const Survivor& survivor, bool keeps_revisions) {
  const std::string& name = survivor.identity.node_name;
  if (survivor.IsOnlyVoter()) return name + " is the only voter, so no write can be missing.\n";
  std::string text = name + " keeps every write that reached it: the log up to entry " +
                     std::to_string(survivor.last.index.value());
  if (survivor.last_write_ms != 0) text += ", last written " + FormatMoment(survivor.last_write_ms);
  text += ".\nWrites that the other members acknowledged after that may be missing.\n";
  if (survivor.lost_acknowledged) {
    text +=
        "Some are missing for certain: this member had lost entries that it had acknowledged.\n";
  }
  if (survivor.unconfirmed > 0) {
    text += "The last " + std::to_string(survivor.unconfirmed) +
            " of these entries may never have been acknowledged; they are applied too.\n";
  }
  return text + (keeps_revisions
                     ? "Revisions go on where they were, so restart the clients that watch.\n"
                     : "The revision is raised and history is compacted, so that clients that have "
                       "seen missing writes read again.\n");
}

Status ForceNewCluster(store::Engine* engine, Recovered* recovered, const ForceOptions& options) {
  RAFTKV_ASSIGN_OR_RETURN(const Survivor survivor, ExamineSurvivor(engine, *recovered));
  const NodeId self = survivor.identity.node;
  const Membership alone = AloneIn(survivor.membership, self, options.peer_urls,
                                   RolesAfterRecovery(survivor, options.is_takeover));
  const ClusterHistory history =
      RecoveredHistory(recovered->history, survivor.last,
                       options.now.time_since_epoch() / std::chrono::milliseconds(1),
                       survivor.IsOnlyVoter() ? survivor.identity.cluster : options.new_cluster,
                       options.new_history);
  const bool may_lack_writes = !survivor.IsOnlyVoter() || options.backup_revision != 0;
  if (alone == survivor.membership && !may_lack_writes) return WriteClusterHistory(engine, history);

  const Term term = recovered->verdict.hard_state.term + 1;
  raft::AppendTask task;
  if (Mutated(Mutation::kRecoveryDropsTail)) task.truncate_from = recovered->ReplayTo() + 1;
  const Index first = task.truncate_from.none() ? survivor.last.index + 1 : task.truncate_from;
  const auto append = [&](EntryKind kind, std::string payload) {
    task.entries.push_back({first + task.entries.size(), term, kind,
                            std::make_shared<const std::string>(std::move(payload))});
  };
  append(EntryKind::kConfig, EncodeMembership(alone));
  rocksdb::WriteBatch batch;
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      batch.Put(engine->raft_meta(), kClusterHistoryKey, EncodeClusterHistory(history)),
      "beginning a new history"));
  if (!survivor.IsOnlyVoter()) {
    RAFTKV_RETURN_IF_ERROR(LeaveCluster(engine, survivor, options.new_cluster, &batch));
  }
  if (may_lack_writes) {
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t stamp_ms, LastStamp(*recovered));
    if (!options.keeps_revisions && !Mutated(Mutation::kRevisionNotRaised)) {
      RAFTKV_ASSIGN_OR_RETURN(const int64_t last_revision, LastRevision(*recovered));
      append(EntryKind::kCommand,
             RaiseCommand(std::max(last_revision, options.backup_revision), options, stamp_ms));
    }
  }
  task.last = task.entries.back().position();
  task.hard_state = {term, self, task.last.index};
  RAFTKV_RETURN_IF_ERROR(recovered->log_store->AddToBatch(task, &batch));
  RAFTKV_RETURN_IF_ERROR(
      store::FromRocksDb(engine->db()->Write({}, &batch), "making a new cluster"));
  return store::FromRocksDb(engine->db()->SyncWAL(), "syncing the new cluster");
}

}  // namespace raftkv::datadir
