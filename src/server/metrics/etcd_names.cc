#include "server/metrics/etcd_names.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace raftkv::server {
namespace {

constexpr std::pair<std::string_view, std::string_view> kEtcdNames[] = {
    {"raftkv_raft_has_leader", "etcd_server_has_leader"},
    {"raftkv_raft_is_leader", "etcd_server_is_leader"},
    {"raftkv_raft_is_learner", "etcd_server_is_learner"},
    {"raftkv_raft_leader_changes_total", "etcd_server_leader_changes_seen_total"},
    {"raftkv_raft_commit_index", "etcd_server_proposals_committed_total"},
    {"raftkv_applied_index", "etcd_server_proposals_applied_total"},
    {"raftkv_raft_proposals_pending", "etcd_server_proposals_pending"},
    {"raftkv_raft_proposals_failed_total", "etcd_server_proposals_failed_total"},
    {"raftkv_log_sync_duration_seconds", "etcd_disk_wal_fsync_duration_seconds"},
    {"raftkv_log_bytes_total", "etcd_disk_wal_write_bytes_total"},
    // Not the flushes: a healthy one may take seconds, and unlike etcd's commit it holds up nothing.
    {"raftkv_apply_duration_seconds", "etcd_disk_backend_commit_duration_seconds"},
    {"raftkv_peer_round_trip_seconds", "etcd_network_peer_round_trip_time_seconds"},
    {"raftkv_peer_send_failures_total", "etcd_network_peer_sent_failures_total"},
    {"raftkv_peer_sent_bytes_total", "etcd_network_peer_sent_bytes_total"},
    {"raftkv_peer_received_bytes_total", "etcd_network_peer_received_bytes_total"},
    {"raftkv_grpc_sent_bytes_total", "etcd_network_client_grpc_sent_bytes_total"},
    {"raftkv_grpc_received_bytes_total", "etcd_network_client_grpc_received_bytes_total"},
    {"raftkv_keys", "etcd_debugging_mvcc_keys_total"},
    {"raftkv_keys_put_total", "etcd_mvcc_put_total"},
    {"raftkv_keys_deleted_total", "etcd_mvcc_delete_total"},
    {"raftkv_slow_applies_total", "etcd_server_slow_apply_total"},
    {"raftkv_db_size_bytes", "etcd_mvcc_db_total_size_in_bytes"},
    {"raftkv_db_size_in_use_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes"},
    {"raftkv_db_quota_bytes", "etcd_server_quota_backend_bytes"},
    {"raftkv_revision", "etcd_debugging_mvcc_current_revision"},
    {"raftkv_compact_revision", "etcd_debugging_mvcc_compact_revision"},
    {"raftkv_watch_streams", "etcd_debugging_mvcc_watch_stream_total"},
    {"raftkv_watches", "etcd_debugging_mvcc_watcher_total"},
    {"raftkv_watches_behind", "etcd_debugging_mvcc_slow_watcher_total"},
    {"raftkv_watch_events_total", "etcd_debugging_mvcc_events_total"},
    {"raftkv_lease_renewals_total", "etcd_debugging_lease_renewed_total"},
    {"raftkv_leases_expired_total", "etcd_debugging_server_lease_expired_total"},
    {"raftkv_auth_revision", "etcd_debugging_auth_revision"},
};

}  // namespace

void AddEtcdNames(std::vector<prometheus::MetricFamily>* families) {
  for (const auto& [ours, etcds] : kEtcdNames) {
    const auto family = std::ranges::find(*families, ours, &prometheus::MetricFamily::name);
    if (family == families->end()) continue;
    prometheus::MetricFamily copy = *family;
    copy.name = etcds;
    families->push_back(std::move(copy));
  }
}

}  // namespace raftkv::server
