# Alerts for Prometheus. They expect one job for each cluster, with "raftkv" in its name.
groups:
  - name: raftkv
    rules:
      - alert: RaftkvMemberDown
        expr: up{job=~".*raftkv.*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Start or replace it before another member fails."

      - alert: RaftkvNoMajority
        expr: avg by (job) (up{job=~".*raftkv.*"}) <= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Half or more of the members of {{ $labels.job }} are down. Start them."

      - alert: RaftkvNoLeader
        expr: raftkv_raft_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hears no leader and can't serve clients. Run raftkvctl doctor."

      # An average, because a sick disk may look well for a moment once its clients have left.
      - alert: RaftkvMemberUnhealthy
        expr: avg_over_time(raftkv_health_cause{cause!="majority_unheard"}[1m]) > 0.3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} makes little or no progress: {{ $labels.cause }}. Run raftkvctl doctor."

      - alert: RaftkvFrequentElections
        expr: max by (job) (increase(raftkv_raft_leader_changes_total[15m])) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps changing its leader. Check disks, processors and the network."

      - alert: RaftkvAlarm
        expr: max by (job, alarm) (raftkv_alarms) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes because of the alarm {{ $labels.alarm }}. Run raftkvctl doctor."

      - alert: RaftkvLostSyncedData
        expr: raftkv_raft_lost_acknowledged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost data that it had synced. Check its disk."

      - alert: RaftkvSlowDisk
        expr: histogram_quantile(0.99, rate(raftkv_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow, which delays writes. Give it an SSD of its own."

      - alert: RaftkvSlowApply
        expr: histogram_quantile(0.99, rate(raftkv_apply_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is slow to apply writes. Look for huge deletes, and check its disk and processors."

      - alert: RaftkvSlowPeer
        expr: histogram_quantile(0.9, rate(raftkv_peer_round_trip_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits long for answers from member {{ $labels.To }}. Check the network and that member's load."

      - alert: RaftkvPeerUnreachable
        expr: increase(raftkv_peer_send_failures_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't reach member {{ $labels.To }}. Check that it runs, and its peer URL, firewall and certificate."

      - alert: RaftkvLittleSpace
        expr: raftkv_db_size_bytes / raftkv_db_quota_bytes > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The data of {{ $labels.instance }} takes over 80% of the space that it can get. Compact, or enlarge the disk."

      # A node defragments by itself, so this means that it can't.
      - alert: RaftkvSpaceNotFreed
        expr: raftkv_db_size_in_use_bytes < raftkv_db_size_bytes / 2 and raftkv_db_size_bytes > 5e8
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Most of the data of {{ $labels.instance }} has been garbage for an hour. Run raftkvctl defrag, which says what fails."

      # The quota less the size is what may still be written before the alarm NOSPACE.
      - alert: RaftkvDiskFillsUp
        expr: raftkv_db_quota_bytes - raftkv_db_size_bytes + deriv(raftkv_free_space_bytes[1h]) * 4 * 3600 < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within four hours. Compact, or enlarge it."

      - alert: RaftkvRequestsFail
        expr: >
          sum by (job, instance) (rate(grpc_server_handled_total{job=~".*raftkv.*", grpc_type="unary",
            grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total{grpc_type="unary"}[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of the requests to {{ $labels.instance }} fail. Read its log."

      - alert: RaftkvConnectionsRefused
        expr: increase(raftkv_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no file descriptors left for new connections. Raise LimitNOFILE."

      - alert: RaftkvCertificateExpires
        expr: >
          raftkv_client_certificate_expiry_seconds - time() < 14 * 86400
          or raftkv_peer_certificate_expiry_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within two weeks. Renew it."

      - alert: RaftkvBackupBehind
        expr: min by (job) (raftkv_backup_age_seconds - raftkv_backup_lag_limit_seconds) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The newest moment that can be restored is too old. Run raftkvctl doctor."

      - alert: RaftkvBackupFails
        expr: increase(raftkv_backup_failures_total[20m]) > 1
        for: 25m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to write to its backup. Run raftkvctl doctor."

      - alert: RaftkvBackupInDoubt
        expr: >-
          raftkv_backup_problems > 0
          or raftkv_backup_restorable_timestamp_seconds - (raftkv_backup_read_back_timestamp_seconds > 0)
          > raftkv_backup_read_back_limit_seconds
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds the backup damaged or gone, or can't write or read it. Run raftkvctl doctor."

      - alert: RaftkvBackupNeverReadBack
        expr: raftkv_backup_read_back_timestamp_seconds == 0 and raftkv_backup_restorable_timestamp_seconds > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.instance }} has not been read back for a day. Run raftkvctl backup verify."

      - alert: RaftkvFormerMembersRun
        expr: raftkv_former_members_running > 0
        labels: {severity: critical}
        annotations:
          summary: "Members from before a recovery are running, and can form a second cluster. The log of {{ $labels.instance }} names them."

      - alert: RaftkvHistoriesDiffer
        expr: raftkv_foreign_history_nodes > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} meets nodes that hold another history. Run raftkvctl doctor, and choose which data to keep."

      - alert: RaftkvWaits
        expr: raftkv_waiting > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves no keys, because its data may be old, missing or split. Run raftkvctl recover there."

      - alert: RaftkvRolledBack
        expr: raftkv_rollback_detected > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found that members came back from old copies of their data. Run raftkvctl doctor."

      - alert: RaftkvRestoredAutomatically
        expr: raftkv_restored_automatically > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has restored its data from the backup, so the last writes may be missing. Run raftkvctl doctor."

      - alert: RaftkvBackupHasForeignWriter
        expr: raftkv_backup_foreign_writers > 0
        labels: {severity: warning}
        annotations:
          summary: "A copy of the cluster of {{ $labels.instance }} has written to its backup storage. Run raftkvctl doctor."

      - alert: RaftkvQuotaNearlyFull
        expr: >-
          max by (job, quota, prefix) (raftkv_quota_used_bytes / raftkv_quota_max_bytes) >= 0.9
          or max by (job, quota, prefix) (raftkv_quota_used_keys / raftkv_quota_max_keys) >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} uses {{ $value | humanizePercentage }} of quota {{ $labels.quota }} {{ $labels.prefix }}. Run raftkvctl quota list."

      - alert: RaftkvQuotaRefusesWrites
        expr: sum by (job, quota, prefix) (increase(raftkv_quota_refused_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} refuses writes for quota {{ $labels.quota }} {{ $labels.prefix }}. Delete keys there, or raise it with raftkvctl quota set."

      - alert: RaftkvStandbyBehind
        expr: min by (job, site) (raftkv_standby_lag_seconds) > 10 or max by (job, site) (raftkv_standby_ready) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.site }} of {{ $labels.job }} is behind or down, so a takeover would lose writes. Run raftkvctl site list."
