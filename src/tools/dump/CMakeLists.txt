# Everything but main, so that tests can reach it.
raftkv_library(raftkv_dump
  SOURCES
    verify/auth_check.cc
    salvage/blob_references.cc
    child.cc
    commands/change_search.cc
    commands/changes_command.cc
    read/backup_input.cc
    rebuild/replay_flags.cc
    rebuild/restart_state.cc
    commands/command.cc
    commands/commands.cc
    read/configurations.cc
    describe.cc
    commands/diff_command.cc
    read/directory.cc
    commands/directory_command.cc
    commands/export_command.cc
    commands/export_format.cc
    facts.cc
    commands/files_command.cc
    verify/findings.cc
    commands/history_command.cc
    commands/import_command.cc
    commands/importer.cc
    commands/key_changes.cc
    commands/keys_command.cc
    verify/lease_check.cc
    commands/leases_command.cc
    commands/left_out.cc
    commands/log_command.cc
    read/log_reader.cc
    read/manifest.cc
    commands/members_command.cc
    commands/meta_command.cc
    rebuild/out_directory.cc
    rebuild/rebuild.cc
    rebuild/rebuild_flags.cc
    commands/replay_command.cc
    report.cc
    commands/salvage_command.cc
    salvage/salvage_database.cc
    salvage/salvage_log.cc
    salvage/salvage_rights.cc
    salvage/salvage_state.cc
    salvage/salvage_tables.cc
    read/input.cc
    commands/events_command.cc
    usage/usage_picture.cc
    commands/usage_command.cc
    read/account_compare.cc
    commands/sessions_command.cc
    read/sst_files.cc
    read/start_outlook.cc
    read/state_compare.cc
    read/state_reader.cc
    verify/steps.cc
    commands/summary_command.cc
    commands/users_command.cc
    commands/verify_command.cc
    verify/verify_files.cc
    verify/verify_kv.cc
    verify/verify_log.cc
    verify/verify_replay.cc
    verify/verify_tables.cc
    verify/verify_window.cc
    verify/value_check.cc
    verify/version_check.cc
    commands/wal_command.cc
    read/wal_records.cc
    read/history_reader.cc
    rebuild/timeline.cc
    read/time_of_day.cc
  DEPENDS raftkv_ctl raftkv_tools_support raftkv_replay raftkv_datadir
          nlohmann_json::nlohmann_json CLI11::CLI11)
target_compile_options(raftkv_dump PRIVATE ${RAFTKV_TOOL_CODE})

raftkv_binary(raftkv-dump
  SOURCES main.cc
  DEPENDS raftkv_dump)
target_compile_options(raftkv-dump PRIVATE ${RAFTKV_TOOL_CODE})
target_compile_definitions(raftkv-dump PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")
# A class of its own has members of types that are private to the file; g++ warns about that in any
# other file than the one it compiles.
set_source_files_properties(salvage/salvage_state.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
