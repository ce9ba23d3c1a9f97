#include "datadir/history_record.h"

#include "datadir/former_clusters.h"
#include "wal/first_start.h"

namespace raftkv::datadir {

StatusOr<ClusterHistory> ReadClusterHistory(store::Engine* engine, const std::string& data_dir,
                                            rocksdb::Env* env) {
  const store::NodeIdentity& identity = engine->identity();
  std::string record;
  const auto status = engine->db()->Get({}, engine->raft_meta(), kClusterHistoryKey, &record);
  if (!status.IsNotFound()) {
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, "reading the record of the history"));
    StatusOr<ClusterHistory> stored = DecodeClusterHistory(record);
    // A recovery by an older version changes the cluster id, and leaves this record behind.
    if (!stored.ok() || stored->cluster == identity.cluster) return stored;
  }
  ClusterHistory history{HistoryId(), identity.cluster};
  const auto first = wal::FirstStart::OfStarted(data_dir + "/" + wal::kFirstStartFile, env);
  if (first.ok()) history.founders = (*first)->Directories(identity.node);
  RAFTKV_ASSIGN_OR_RETURN(const FormerClusters former, ReadFormerClusters(engine));
  for (const ClusterId cluster : former.ids) {
    history.ancestors.push_back({.cluster = cluster, .is_recovery = true});
  }
  return history;
}

Status WriteClusterHistory(store::Engine* engine, const ClusterHistory& history) {
  auto status =
      engine->db()->Put({}, engine->raft_meta(), kClusterHistoryKey, EncodeClusterHistory(history));
  if (status.ok()) status = engine->db()->SyncWAL();
  return store::FromRocksDb(status, "writing the record of the history");
}

std::optional<ClusterHistory> PublishedHistory(ClusterId cluster,
                                               std::span<const etcdserverpb::Member> members) {
  std::optional<ClusterHistory> newest;
  for (const etcdserverpb::Member& member : members) {
    KeepNewestHistory(cluster, member.history(), &newest);
  }
  return newest;
}

bool AdoptsPublished(const ClusterHistory& own, const ClusterHistory& published) {
  return own.id.none() || FollowsRollback(own, published);
}

void AddIdHolders(std::span<const etcdserverpb::Member> members, ClusterHistory* history) {
  if (history->origin != HistoryOrigin::kRestored || history->id.none()) return;
  for (const etcdserverpb::Member& member : members) {
    const NodeId id(member.id());
    // The leader publishes an id to propose it, and may crash before it learns the outcome.
    const StatusOr<ClusterHistory> published = DecodeClusterHistory(member.history());
    if (published.ok() && published->id_holders.contains(id) && history->founders.contains(id)) {
      history->id_holders.insert(id);
    }
  }
}

}  // namespace raftkv::datadir
