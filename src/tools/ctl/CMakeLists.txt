# Everything but main, so that tests can reach it.
raftkv_library(raftkv_ctl
  SOURCES admin_cli.cc advice.cc auth_cli.cc auth_commands.cc call.cc certificate_directory.cc certs_cli.cc child_process.cc client.cc commands.cc
          connection_problem.cc contender.cc coordination_cli.cc lease_commands.cc lock_commands.cc login.cc
          maintenance_commands.cc member_commands.cc password.cc printer_json.cc printer_text.cc raise_revision.cc requests.cc
          retry_policy.cc session.cc snapshot_commands.cc subcommands.cc tls_flags.cc txn_parser.cc watch_client.cc watch_command.cc
          migrate/accounts.cc migrate/change_feed.cc migrate/lease_mirror.cc migrate/migrate_cli.cc migrate/migration.cc
          migrate/side.cc monitor/doctor.cc monitor/monitor_cli.cc monitor/overview.cc monitor/top.cc
          monitor/disk_doctor.cc monitor/disk_trial.cc
  DEPENDS raftkv_tools_support raftkv_store raftkv_wal raftkv_tls raftkv_grpc nlohmann_json::nlohmann_json CLI11::CLI11)

raftkv_binary(raftkvctl
  SOURCES main.cc
  DEPENDS raftkv_ctl)
target_compile_definitions(raftkvctl PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")
