include(ServerLibraries)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-cpp)

# The flags. In one unit with hot code, CLI11 would use up the compiler's budget for inlining.
raftkv_library(raftkv_server_flags
  SOURCES config/auth_flags.cc config/cluster_flags.cc config/config_file.cc config/default_urls.cc
          config/environment.cc config/etcd_flags.cc config/etcd_yaml.cc config/log_flags.cc
          config/memory_defaults.cc config/options.cc config/plain_lines.cc config/settings.cc config/shared_settings.cc config/tls_flags.cc
          config/recovery_flags.cc config/toml_file.cc config/flag_topics.cc config/stray_spaces.cc
  DEPENDS raftkv_cli raftkv_common raftkv_places CLI11::CLI11 nlohmann_json::nlohmann_json ${TOML} PkgConfig::YAML)
target_compile_options(raftkv_server_flags PRIVATE ${RAFTKV_COLD_CODE})
target_compile_definitions(raftkv_server_flags PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")

# What reads bytes from outside and needs neither threads nor sockets for it: tests/fuzz feeds it.
raftkv_library(raftkv_server_decoders
  SOURCES http/http_request.cc http/http_target.cc http/site_guard.cc http/wire/websocket.cc
          net/client_hello.cc peer/peer_codec.cc auth/jwt.cc
  DEPENDS raftkv_server_flags raftkv_raft raftkv_proto raftkv_tls ${WSLAY})

# One member, and its watches, without threads and network: the simulator runs them too.
raftkv_library(raftkv_replica
  SOURCES replica/change_safety.cc replica/member_changes.cc replica/member_rules.cc replica/replica.cc
          replica/replica_members.cc replica/replica_reads.cc replica/round_pacer.cc replica/send_pacer.cc
          replica/replica_forwards.cc replica/succession.cc replica/backlog.cc lease/lease_backlog.cc
          watch/event_encoder.cc watch/event_memory.cc watch/history_pass.cc watch/shared_pieces.cc watch/large_revision.cc
          watch/watch_hub.cc watch/watch_hub_catch_up.cc watch/watch_hub_events.cc watch/watch_index.cc watch/watch_stream.cc
          lease/expiry_pace.cc lease/lease_keeper.cc lease/lease_member.cc lease/lease_relay.cc
          lease/lease_owners.cc lease/overdue_leases.cc
          health/health.cc health/health_judge.cc health/work_trend.cc replica/replica_health.cc replica/replica_holds.cc
          health/leader_preference.cc replica/replica_sites.cc replica/site_rules.cc
          replica/forwards.cc replica/pending_reads.cc replica/proposals.cc
  DEPENDS raftkv_start raftkv_datadir raftkv_rooms)

# The work that a member does by itself, which the simulator also runs.
raftkv_library(raftkv_jobs
  SOURCES view/local_member.cc space/space_watch.cc jobs/member_jobs.cc upkeep/auto_compactor.cc
          upkeep/catch_up_hold.cc upkeep/member_record.cc upkeep/merges.cc
          upkeep/replica_check.cc upkeep/session_limits_request.cc upkeep/timekeeper.cc upkeep/upkeep.cc
          upkeep/upkeep_plan.cc snapshot/backup.cc snapshot/snapshot_store.cc snapshot/token_bucket.cc
          backup/backup_policy.cc backup/backup_progress.cc backup/continuous_backup_owner.cc backup/backup_troubles.cc backup/continuous_backup.cc
          backup/continuous_backup_jobs.cc backup/seen_series.cc backup/shared_place_check.cc
          space/change_tally.cc space/growth.cc space/growth_cause.cc space/packing.cc
  DEPENDS raftkv_replica raftkv_backup raftkv_etcd_export raftkv_proto)
target_compile_options(raftkv_jobs PRIVATE ${RAFTKV_COLD_CODE})

# Everything of a node but main, so that tests can use it.
raftkv_library(raftkv_server
  SOURCES
    app.cc run_node.cc
    node/front_ends.cc node/housekeeping.cc node/member.cc node/node_directory.cc node/security.cc
    node/etcd_takeover.cc node/self_signed.cc node/thread_executor.cc
    auth/audit_log.cc auth/hmac.cc auth/logins.cc auth/password.cc
    auth/recent_logins.cc auth/tokens.cc
    api/auth_api.cc api/cluster_api.cc api/locks/contend_call.cc api/locks/election_api.cc api/gate.cc
    api/ranges/range_stream.cc api/read_lanes.cc
    api/kv_api.cc api/lease_api.cc api/local_stream.cc api/locks/lock_api.cc
    api/maintenance_api.cc api/monitor/monitor_api.cc api/node_api.cc api/calls/call_table.cc api/client_services.cc api/response.cc api/renewal_stream.cc api/request_context.cc
    api/request_path.cc api/request_rules.cc api/revision_api.cc api/locks/waiting_call.cc api/watch_api.cc
    grpc/client_api.cc grpc/health_service.cc grpc/method_server.cc grpc/reflection_service.cc
    grpc/stall_timer.cc net/connection_room.cc node/memory_keeper.cc
    admission/admission.cc admission/call_memory.cc admission/call_pacer.cc admission/client_rates.cc
    admission/field_checks.cc admission/pace.cc admission/parse_request.cc
    admission/quiet_writers.cc admission/quota_ledger.cc admission/quota_state.cc admission/request_shares.cc
    admission/txn_excerpt.cc admission/wire_fields.cc admission/write_order.cc admission/write_window.cc
    loop/lease_loop.cc loop/raft_access.cc loop/raft_loop.cc loop/watch_loop.cc
    metrics/call_metrics.cc metrics/etcd_names.cc metrics/metrics.cc metrics/part_metrics.cc
    metrics/peer_metrics.cc
    net/connection_acceptor.cc net/descriptors.cc net/dialer.cc net/grpc_loop.cc net/header_guard.cc net/member_client.cc
    net/listening.cc net/peer_metadata.cc net/port_certificates.cc net/rpc_status.cc net/server_arguments.cc
    peer/caller_check.cc peer/first_start_wait.cc peer/peer_hash.cc peer/peer_link.cc peer/peer_service.cc
    peer/address_names.cc peer/transport.cc
    process/exposure.cc process/foreign_directory.cc process/logging.cc process/systemd.cc process/stderr_relay.cc
    process/log_outputs.cc process/memory_limit.cc process/stop_signals.cc process/container.cc
    snapshot/snapshot_receiver.cc snapshot/snapshot_sender.cc
    snapshot/backup_transfers.cc
    upkeep/token_use_sync.cc
    http/piece_queue.cc http/gateway/calls.cc http/gateway/messages.cc
    http/wire/clients.cc http/wire/exchange.cc http/wire/http1_connection.cc http/wire/http2_request.cc
    node/recovery_watch.cc peer/recovery_calls.cc peer/standing_codec.cc peer/port_probe.cc
    node/backup_disk.cc node/wait_report.cc node/relayed_call.cc
    activity/activity_recorder.cc activity/call_trace.cc activity/client_table.cc activity/event_journal.cc
    activity/key_space.cc activity/lock_list.cc activity/slow_log.cc activity/traffic.cc
    grpc/deferred_sender.cc http/gateway/long_json.cc http/long_text.cc
    activity/refusal_log.cc api/monitor/client_control.cc
    api/methods.cc api/monitor/activity_api.cc api/monitor/member_survey.cc
    api/quotas/held_writes.cc api/quotas/quota_guard.cc api/quotas/quota_metrics.cc
    api/quotas/rules_api.cc
    # Last in their unit, because the resolver and cpp-httplib bring macros such as REFUSED with them.
    peer/srv_discovery.cc
    http/health.cc http/http_api.cc http/http_json.cc http/http_library.cc http/http_server.cc http/http_watch.cc
    http/json_gateway.cc http/json_request.cc http/range_answer.cc http/rest_list.cc http/web_page.cc
    http/rest_decode.cc
    activity/journal_file.cc activity/trend_history.cc
  DEPENDS
    raftkv_jobs raftkv_server_decoders raftkv_wal raftkv_store raftkv_peer_grpc raftkv_rpc raftkv_web
    raftkv_decode raftkv_start raftkv_etcd raftkv_backup raftkv_places ${HTTPLIB} prometheus-cpp::core CLI11::CLI11
    nlohmann_json::nlohmann_json OpenSSL::SSL OpenSSL::Crypto crypt resolv absl::strings)
target_compile_definitions(raftkv_server PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")

raftkv_binary(raftkvd SOURCES main.cc DEPENDS raftkv_server absl::synchronization raftkv_allocator)
if(NOT RAFTKV_SANITIZE)
  target_sources(raftkvd PRIVATE process/allocator.cc)
endif()
if(NOT RAFTKV_FAST AND NOT RAFTKV_SANITIZE AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  target_sources(raftkvd PRIVATE process/rocksdb_crc.cc)
  target_link_options(raftkvd PRIVATE LINKER:--allow-multiple-definition)  # It takes the first, which is ours.
endif()
