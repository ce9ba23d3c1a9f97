# Everything but main, so that tests can reach it.
raftkv_library(raftkv_dump
  SOURCES
    auth_check.cc
    blob_references.cc
    child.cc
    command.cc
    commands.cc
    configurations.cc
    describe.cc
    diff_command.cc
    directory.cc
    directory_command.cc
    export_command.cc
    export_format.cc
    facts.cc
    files_command.cc
    findings.cc
    history_command.cc
    import_command.cc
    importer.cc
    key_changes.cc
    keys_command.cc
    lease_check.cc
    leases_command.cc
    left_out.cc
    log_command.cc
    log_reader.cc
    manifest.cc
    members_command.cc
    meta_command.cc
    out_directory.cc
    progress.cc
    rebuild.cc
    rebuild_flags.cc
    replay_command.cc
    report.cc
    salvage_command.cc
    salvage_database.cc
    salvage_log.cc
    salvage_rights.cc
    salvage_state.cc
    salvage_tables.cc
    scratch.cc
    sessions_command.cc
    sst_files.cc
    start_outlook.cc
    state_compare.cc
    state_reader.cc
    steps.cc
    summary_command.cc
    users_command.cc
    verify_command.cc
    verify_files.cc
    verify_kv.cc
    verify_log.cc
    verify_replay.cc
    verify_tables.cc
    verify_window.cc
    version_check.cc
    wal_command.cc
    wal_records.cc
  DEPENDS raftkv_ctl raftkv_tools_support raftkv_store raftkv_wal nlohmann_json::nlohmann_json
          CLI11::CLI11)

raftkv_binary(raftkv-dump
  SOURCES main.cc
  DEPENDS raftkv_dump)
target_compile_definitions(raftkv-dump PRIVATE RAFTKV_VERSION="${PROJECT_VERSION}")
# A class of its own has members of types that are private to the file; g++ warns about that in any
# other file than the one it compiles.
set_source_files_properties(salvage_state.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
