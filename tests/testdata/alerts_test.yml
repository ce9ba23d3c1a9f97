# For `promtool test rules`: all alerts fire for a sick cluster, and none for a healthy one.
rule_files: [../../config/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="raftkv-well"}', values: '1x30'}
      - {series: 'up{job="raftkv-sick"}', values: '0x30'}
      - {series: 'raftkv_raft_has_leader{job="raftkv-well"}', values: '1x30'}
      - {series: 'raftkv_raft_has_leader{job="raftkv-sick"}', values: '0x30'}
      - {series: 'raftkv_raft_leader_changes_total{job="raftkv-well"}', values: '9x30'}
      - {series: 'raftkv_raft_leader_changes_total{job="raftkv-sick"}', values: '0+1x30'}
      - {series: 'raftkv_alarms{job="raftkv-well"}', values: '0x30'}
      - {series: 'raftkv_alarms{job="raftkv-sick"}', values: '1x30'}
      - {series: 'raftkv_raft_lost_acknowledged{job="raftkv-well"}', values: '0x30'}
      - {series: 'raftkv_raft_lost_acknowledged{job="raftkv-sick"}', values: '1x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-well", le="0.1"}', values: '0+9x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-sick", le="0.1"}', values: '0+8x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-well", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-sick", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-well", le="+Inf"}', values: '0+9x30'}
      - {series: 'raftkv_log_sync_duration_seconds_bucket{job="raftkv-sick", le="+Inf"}', values: '0+9x30'}
      - {series: 'raftkv_free_space_bytes{job="raftkv-well"}', values: '300000000x30'}
      - {series: 'raftkv_free_space_bytes{job="raftkv-sick"}', values: '9000000000-100000000x30'}
      - {series: 'grpc_server_handled_total{job="raftkv-well", grpc_type="unary", grpc_code="OK"}', values: '0+900x30'}
      - {series: 'grpc_server_handled_total{job="raftkv-sick", grpc_type="unary", grpc_code="OK"}', values: '0+9x30'}
      - {series: 'grpc_server_handled_total{job="raftkv-well", grpc_type="unary", grpc_code="Unavailable"}', values: '0+1x30'}
      - {series: 'grpc_server_handled_total{job="raftkv-sick", grpc_type="unary", grpc_code="Unavailable"}', values: '0+1x30'}
      - {series: 'raftkv_connections_refused_total{job="raftkv-well"}', values: '5x30'}
      - {series: 'raftkv_connections_refused_total{job="raftkv-sick"}', values: '0+1x30'}
      - {series: 'raftkv_peer_certificate_expiry_seconds{job="raftkv-well"}', values: '9000000x30'}
      - {series: 'raftkv_peer_certificate_expiry_seconds{job="raftkv-sick"}', values: '90000x30'}
      - {series: 'raftkv_backup_age_seconds{job="raftkv-well"}', values: '3x30'}
      - {series: 'raftkv_backup_age_seconds{job="raftkv-sick"}', values: '0+60x30'}
      - {series: 'raftkv_backup_lag_limit_seconds{job="raftkv-well"}', values: '10x30'}
      - {series: 'raftkv_backup_lag_limit_seconds{job="raftkv-sick"}', values: '10x30'}
      - {series: 'raftkv_backup_problems{job="raftkv-well"}', values: '0x30'}
      - {series: 'raftkv_backup_problems{job="raftkv-sick"}', values: '1x30'}
      - {series: 'raftkv_backup_failures_total{job="raftkv-well"}', values: '4x30'}
      - {series: 'raftkv_backup_failures_total{job="raftkv-sick"}', values: '0+9x30'}
      - {series: 'raftkv_former_members_running{job="raftkv-well"}', values: '0x30'}
      - {series: 'raftkv_former_members_running{job="raftkv-sick"}', values: '2x30'}
      - {series: 'raftkv_foreign_history_nodes{job="raftkv-well"}', values: '0x30'}
      - {series: 'raftkv_foreign_history_nodes{job="raftkv-sick"}', values: '1x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-well", le="0.1"}', values: '0+9x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-sick", le="0.1"}', values: '0+5x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-well", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-sick", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-well", le="+Inf"}', values: '0+9x30'}
      - {series: 'raftkv_apply_duration_seconds_bucket{job="raftkv-sick", le="+Inf"}', values: '0+9x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-well", le="0.1"}', values: '0+9x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-sick", le="0.1"}', values: '0+5x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-well", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-sick", le="1"}', values: '0+9x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-well", le="+Inf"}', values: '0+9x30'}
      - {series: 'raftkv_peer_round_trip_seconds_bucket{job="raftkv-sick", le="+Inf"}', values: '0+9x30'}
      # The healthy cluster is new: its members started one after the other, on small volumes.
      - {series: 'raftkv_peer_send_failures_total{job="raftkv-well"}', values: '0 20 40x28'}
      - {series: 'raftkv_peer_send_failures_total{job="raftkv-sick"}', values: '0+600x30'}
      - {series: 'raftkv_db_size_bytes{job="raftkv-well"}', values: '2000x30'}
      - {series: 'raftkv_db_size_bytes{job="raftkv-sick"}', values: '1000000000x30'}
      - {series: 'raftkv_db_size_in_use_bytes{job="raftkv-well"}', values: '500x30'}
      - {series: 'raftkv_db_size_in_use_bytes{job="raftkv-sick"}', values: '1000000x30'}
      - {series: 'raftkv_db_quota_bytes{job="raftkv-well"}', values: '100000000x30'}
      - {series: 'raftkv_db_quota_bytes{job="raftkv-sick"}', values: '1100000000x30'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{job="raftkv-sick"}', value: 20}]
  - interval: 1m
    input_series:
      - {series: 'raftkv_db_size_bytes{job="raftkv-well"}', values: '1000000000x50 400000000x20'}
      - {series: 'raftkv_db_size_bytes{job="raftkv-sick"}', values: '1000000000x70'}
      - {series: 'raftkv_db_size_in_use_bytes{job="raftkv-well"}', values: '400000000x70'}
      - {series: 'raftkv_db_size_in_use_bytes{job="raftkv-sick"}', values: '400000000x70'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples: [{labels: '{job="raftkv-sick", alertname="RaftkvSpaceNotFreed"}', value: 1}]
  # A hang of 30 s is reported with its cause, and one bad scrape is not.
  - interval: 10s
    input_series:
      - {series: 'raftkv_health_cause{job="raftkv-well", cause="log_hangs"}', values: '0x9 0 0 1'}
      - {series: 'raftkv_health_cause{job="raftkv-sick", cause="log_hangs"}', values: '0x9 1 1 1'}
    promql_expr_test:
      - expr: count by (job, alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{job="raftkv-sick", alertname="RaftkvMemberUnhealthy", cause="log_hangs"}', value: 1}]
  # A backup whose read-back is overdue, and one that has never been read back.
  - interval: 4m
    input_series:
      - {series: 'raftkv_backup_restorable_timestamp_seconds{job="raftkv-well"}', values: '1000+240x400'}
      - {series: 'raftkv_backup_restorable_timestamp_seconds{job="raftkv-late"}', values: '1000+240x400'}
      - {series: 'raftkv_backup_restorable_timestamp_seconds{job="raftkv-never"}', values: '1000+240x400'}
      - {series: 'raftkv_backup_read_back_timestamp_seconds{job="raftkv-well"}', values: '0 0 900+240x398'}
      - {series: 'raftkv_backup_read_back_timestamp_seconds{job="raftkv-late"}', values: '900x400'}
      - {series: 'raftkv_backup_read_back_timestamp_seconds{job="raftkv-never"}', values: '0x400'}
      - {series: 'raftkv_backup_read_back_limit_seconds{job="raftkv-well"}', values: '7200x400'}
      - {series: 'raftkv_backup_read_back_limit_seconds{job="raftkv-late"}', values: '7200x400'}
      - {series: 'raftkv_backup_read_back_limit_seconds{job="raftkv-never"}', values: '7200x400'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{job="raftkv-late", alertname="RaftkvBackupInDoubt"}', value: 1}
          - {labels: '{job="raftkv-never", alertname="RaftkvBackupNeverReadBack"}', value: 1}
  # Quotas: 1 has room, 2 is short of bytes, 3 is short of keys at two members and refuses writes at one.
  - interval: 1m
    input_series:
      - {series: 'raftkv_quota_used_bytes{job="raftkv", instance="a", quota="1"}', values: '80x10'}
      - {series: 'raftkv_quota_max_bytes{job="raftkv", instance="a", quota="1"}', values: '100x10'}
      - {series: 'raftkv_quota_used_keys{job="raftkv", instance="a", quota="1"}', values: '500x10'}
      - {series: 'raftkv_quota_refused_total{job="raftkv", instance="a", quota="1"}', values: '7x10'}
      - {series: 'raftkv_quota_used_bytes{job="raftkv", instance="a", quota="2"}', values: '95x10'}
      - {series: 'raftkv_quota_max_bytes{job="raftkv", instance="a", quota="2"}', values: '100x10'}
      - {series: 'raftkv_quota_used_keys{job="raftkv", instance="a", quota="3"}', values: '10x10'}
      - {series: 'raftkv_quota_max_keys{job="raftkv", instance="a", quota="3"}', values: '10x10'}
      - {series: 'raftkv_quota_used_keys{job="raftkv", instance="b", quota="3"}', values: '10x10'}
      - {series: 'raftkv_quota_max_keys{job="raftkv", instance="b", quota="3"}', values: '10x10'}
      - {series: 'raftkv_quota_refused_total{job="raftkv", instance="b", quota="3"}', values: '0+1x10'}
    promql_expr_test:
      - expr: count by (alertname, quota) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RaftkvQuotaNearlyFull", quota="2"}', value: 1}
          - {labels: '{alertname="RaftkvQuotaNearlyFull", quota="3"}', value: 1}
          - {labels: '{alertname="RaftkvQuotaRefusesWrites", quota="3"}', value: 1}
  # Standbys: one member of near is enough, far is behind, and idle lacks nothing but is down.
  - interval: 1m
    input_series:
      - {series: 'raftkv_standby_lag_seconds{job="raftkv", site="near", member="1"}', values: '0x10'}
      - {series: 'raftkv_standby_lag_seconds{job="raftkv", site="near", member="2"}', values: '900x10'}
      - {series: 'raftkv_standby_ready{job="raftkv", site="near", member="1"}', values: '1x10'}
      - {series: 'raftkv_standby_ready{job="raftkv", site="near", member="2"}', values: '0x10'}
      - {series: 'raftkv_standby_lag_seconds{job="raftkv", site="far", member="3"}', values: '60x10'}
      - {series: 'raftkv_standby_lag_seconds{job="raftkv", site="idle", member="4"}', values: '0x10'}
      - {series: 'raftkv_standby_ready{job="raftkv", site="idle", member="4"}', values: '0x10'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RaftkvStandbyBehind", site="far"}', value: 1}
          - {labels: '{alertname="RaftkvStandbyBehind", site="idle"}', value: 1}
