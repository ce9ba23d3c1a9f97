raftkv_test(tools_ctl_test
  SOURCES ctl/ctl_admin_test.cc ctl/ctl_auth_test.cc ctl/ctl_certs_test.cc ctl/ctl_client_test.cc ctl/ctl_coordination_test.cc ctl/ctl_printer_test.cc
          ctl/ctl_forecast_test.cc ctl/ctl_monitor_test.cc ctl/ctl_program_test.cc ctl/ctl_range_test.cc ctl/ctl_requests_test.cc ctl/ctl_snapshot_test.cc ctl/ctl_tls_test.cc
          ctl/ctl_backup_pipe_test.cc ctl/ctl_member_choice_test.cc ctl/ctl_sentences_test.cc ctl/ctl_trial_test.cc
  DEPENDS raftkv_ctl raftkv_migrate raftkv_store)
add_dependencies(tools_ctl_test raftkvctl)

raftkv_test(tools_dump_test
  SOURCES
    dump/dump_child_test.cc
    dump/dump_cluster_test.cc
    dump/dump_damage_test.cc
    dump/dump_diff_test.cc
    dump/dump_files_test.cc
    dump/dump_fixture.cc
    dump/dump_keys_test.cc
    dump/dump_leases_test.cc
    dump/dump_live_test.cc
    dump/dump_log_test.cc
    dump/dump_meta_test.cc
    dump/dump_out_directory_test.cc
    dump/dump_program_test.cc
    dump/dump_record_kinds_test.cc
    dump/dump_steps_test.cc
    dump/dump_summary_test.cc
    dump/dump_users.cc
    dump/dump_users_test.cc
    dump/dump_values_test.cc
    dump/dump_verify_details_test.cc
    dump/dump_verify_test.cc
    dump/dump_wal_test.cc
  DEPENDS raftkv_dump)
add_dependencies(tools_dump_test raftkv-dump)

# The commands that make something: replay, salvage, export, import; and history, which replays.
raftkv_test(tools_dump_build_test
  SOURCES
    dump/dump_export_test.cc
    dump/dump_fixture.cc
    dump/dump_golden_test.cc
    dump/dump_history_test.cc
    dump/dump_large_values_test.cc
    dump/dump_replay_test.cc
    dump/dump_salvage_test.cc
    dump/dump_users.cc
    dump/golden_directory.cc
    dump/new_node.cc
  DEPENDS raftkv_dump
  E2E *.WhereverTheManifestEnds*  # a long sweep
  TIMEOUT 240)
add_dependencies(tools_dump_build_test raftkv-dump)

# Each test breaks some eighty directories. It is a program of its own, because it opens them in forked children,
# which wait for ever if an earlier test has started RocksDB's threads.
raftkv_test(tools_dump_sweep_test
  SOURCES
    dump/damage_bases.cc
    dump/damage_oracle.cc
    dump/dump_fixture.cc
    dump/dump_sweep_test.cc
  DEPENDS raftkv_dump
  E2E *
  TIMEOUT 400)
add_dependencies(tools_dump_sweep_test raftkv-dump)
