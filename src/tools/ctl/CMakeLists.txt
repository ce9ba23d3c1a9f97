# Everything but main and migrate, so that tests can reach it. The gRPC client is compiled in the same unit, which
# saves reading gRPC's headers once more.
raftkv_library(raftkv_ctl
  SOURCES admin_cli.cc security/auth_cli.cc call.cc security/certificate_directory.cc security/certs_cli.cc child_process.cc
          commands.cc coordination_cli.cc lease_commands.cc maintenance_commands.cc members/member_commands.cc
          printer_json.cc printer_text.cc raise_revision.cc requests.cc backup/snapshot_commands.cc subcommands.cc
          backup/backup_download.cc txn_parser.cc watch_command.cc
          locks/contender.cc locks/lock_commands.cc locks/session.cc
          undo/carry_out.cc undo/moments.cc undo/old_state.cc undo/plan.cc undo/steps.cc undo/summary.cc undo/undo_cli.cc
          undo/key_selection.cc
          ../client/advice.cc ../client/client.cc ../client/connection_problem.cc ../client/login.cc
          ../client/password.cc ../client/range_reader.cc ../client/retry_policy.cc ../client/tls_flags.cc
          ../client/watch_client.cc
          monitor/doctor.cc monitor/history_findings.cc monitor/monitor_cli.cc monitor/overview.cc monitor/top.cc
          monitor/disk_doctor.cc monitor/disk_trial.cc
          backup/backup_cli.cc backup/backup_commands.cc backup/backup_source.cc
          members/member_set.cc members/member_heal.cc members/consent.cc
          backup/backup_target.cc members/member_choice.cc backup/own_series.cc backup/cluster_comparison.cc
          monitor/backup_findings.cc monitor/space_findings.cc
          activity/activity_cli.cc activity/bundle.cc activity/locks_report.cc activity/questions.cc
          activity/recent_reports.cc activity/report_formats.cc activity/usage_report.cc
          activity/client_control.cc activity/connection_findings.cc
          activity/key_hiding.cc undo/selected_keys.cc
          quotas/quota_cli.cc quotas/quota_report.cc monitor/quota_findings.cc
          sites/site_calls.cc sites/site_cli.cc sites/site_findings.cc sites/site_warnings.cc members/upgrade_cli.cc
  DEPENDS raftkv_tools_support raftkv_backup raftkv_places raftkv_datadir
          raftkv_etcd raftkv_store raftkv_wal raftkv_tls raftkv_grpc nlohmann_json::nlohmann_json CLI11::CLI11)
target_compile_options(raftkv_ctl PRIVATE ${RAFTKV_TOOL_CODE})

raftkv_library(raftkv_migrate
  SOURCES migrate/accounts.cc migrate/change_feed.cc migrate/compare.cc migrate/exact_copy.cc migrate/follower.cc
          migrate/late_leases.cc migrate/lease_mirror.cc migrate/lease_renewer.cc migrate/live_comparison.cc
          migrate/migrate_cli.cc migrate/migration.cc migrate/own_leases.cc migrate/revision_writer.cc
          migrate/rewrite.cc migrate/side.cc migrate/source_snapshot.cc migrate/trial_monitor.cc
          migrate/trial_report.cc migrate/txn_writer.cc migrate/way_back.cc
  DEPENDS raftkv_ctl)
target_compile_options(raftkv_migrate PRIVATE ${RAFTKV_TOOL_CODE})

raftkv_library(raftkv_recover
  SOURCES recover/local_node.cc recover/node_door.cc recover/recover.cc recover/recover_cli.cc
          recover/situation_text.cc recover/stopped_members.cc
  DEPENDS raftkv_ctl raftkv_start)
target_compile_options(raftkv_recover PRIVATE ${RAFTKV_TOOL_CODE})

raftkv_binary(raftkvctl
  SOURCES main.cc
  DEPENDS raftkv_migrate raftkv_recover)
target_compile_definitions(raftkvctl PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")
target_compile_options(raftkvctl PRIVATE ${RAFTKV_TOOL_CODE})
