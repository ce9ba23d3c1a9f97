raftkv_test(server_test
  SOURCES app_test.cc node_api_test.cc connection_acceptor_test.cc descriptors_test.cc header_guard_test.cc raft_loop_test.cc raft_loop_config_test.cc config/options_test.cc peer/peer_codec_test.cc reflection_service_test.cc peer/transport_test.cc small_file_test.cc join_test.cc
          disk_space_test.cc method_server_test.cc read_lanes_test.cc
          upkeep/upkeep_test.cc replica/member_rules_test.cc upkeep/replica_check_test.cc upkeep/session_limits_request_test.cc
          lease/lease_keeper_test.cc lease/lease_relay_test.cc peer/link_pulse_test.cc
          snapshot_transfer_test.cc http_request_test.cc http_server_test.cc site_guard_test.cc
          client_hello_test.cc config/tls_flags_test.cc config/etcd_flags_test.cc upkeep/auto_compactor_test.cc
          upkeep/merge_guard_test.cc replica/catch_up_hold_test.cc replica/round_pacer_test.cc
          replica/send_pacer_test.cc replica/timekeeper_test.cc admission/request_shares_test.cc upkeep/tier_merger_test.cc upkeep/thread_executor_test.cc
          admission/write_order_test.cc upkeep/level_rise_test.cc peer/caller_check_test.cc
  DEPENDS raftkv_server raftkv_grpc wal_testing)
raftkv_test(server_auth_test
  SOURCES auth/tokens_test.cc auth/jwt_test.cc auth/logins_test.cc auth/recent_logins_test.cc auth/audit_log_test.cc auth/auth_flags_test.cc auth/exposure_test.cc auth/gate_test.cc
          admission/field_checks_test.cc config/config_file_test.cc config/srv_discovery_test.cc
          activity/activity_tables_test.cc activity/event_journal_test.cc
          config/retention_test.cc config/stray_spaces_test.cc
  DEPENDS raftkv_server wal_testing)
raftkv_test(admission_test
  SOURCES admission/admission_test.cc admission/cache_fitter_test.cc admission/call_memory_test.cc
          memory_limit_test.cc admission/quota_state_test.cc admission/client_rates_test.cc
          admission/connection_shares_test.cc admission/memory_budget_test.cc admission/rooms_test.cc
          admission/scan_scheduler_test.cc
  DEPENDS raftkv_server raftkv_store_harness wal_testing)
raftkv_test(health_test
  SOURCES health/health_judge_test.cc health/work_judge_test.cc health/work_meter_test.cc
          health/leader_preference_test.cc replica/change_safety_test.cc replica/site_rules_test.cc replica/term_times_test.cc
  DEPENDS raftkv_replica)
raftkv_test(long_use_test
  SOURCES lease/fair_expiry_test.cc space/growth_test.cc
  DEPENDS raftkv_jobs raftkv_start raftkv_store_harness)
raftkv_test(stderr_relay_test
  SOURCES stderr_relay_test.cc
  DEPENDS raftkv_server)
raftkv_test(watch_hub_test
  SOURCES watch/watch_hub_test.cc watch/catch_up_test.cc watch/event_memory_test.cc lease/lease_member_test.cc
          watch/large_revision_test.cc watch/watch_shares_test.cc
          ${CMAKE_SOURCE_DIR}/tests/store/random_requests.cc
  DEPENDS raftkv_replica raftkv_store_harness)
