# RocksDB: its files, and the one database of a node. The Raft log uses it too.
raftkv_library(raftkv_engine
  SOURCES
    files/blob_file_system.cc files/database_copy.cc files/manifest_file_system.cc
    files/blob_file.cc files/engine_files.cc files/manifest_check.cc files/manifest_file.cc files/rocksdb_status.cc
    files/table_file_system.cc files/wal_file_scan.cc files/wal_file_system.cc files/wal_format.cc
    files/manifest_edit.cc files/wal_presence.cc files/wal_scanner.cc
    engine/added_tables.cc engine/directory_lock.cc engine/engine.cc engine/engine_kv.cc engine/engine_options.cc
    engine/identity_codec.cc engine/info_log.cc engine/iterator.cc engine/kv_prefix.cc
    engine/state_size.cc merges/merge_executor.cc merges/merge_planner.cc
    merges/rewrite.cc merges/tier_plan.cc files/held_files.cc files/reserve_file_system.cc
    files/scan_file_system.cc files/metered_file_system.cc engine/write_room.cc
    engine/entry_list.cc engine/memtable.cc
  DEPENDS raftkv_common raftkv_rocksdb spdlog::spdlog PkgConfig::XXHASH)

# The applied state on top of it.
raftkv_library(raftkv_store
  SOURCES
    apply_loop.cc batch_applier.cc kv_store.cc kv_store_reads.cc lease_applier.cc rights_applier.cc validate.cc
    live/live_index.cc live/live_leaf.cc live/live_walk.cc
    mvcc/batch_writer.cc mvcc/compactor.cc mvcc/delete_count.cc mvcc/encoded_keys.cc mvcc/history.cc
    mvcc/key_counts.cc mvcc/key_cursor.cc mvcc/key_total.cc mvcc/live_hash.cc mvcc/mvcc_view.cc
    mvcc/overlay.cc mvcc/range_read.cc mvcc/revision_clock.cc mvcc/txn.cc
    records/alarm.cc records/auth.cc records/command.cc records/lease.cc records/member.cc records/mvcc.cc
    records/put_body.cc records/record_frame.cc records/record_kinds.cc records/session.cc
    records/session_limits.cc records/value_record.cc
    rights/auth_state.cc rights/authorize.cc rights/key_set.cc
    tables/auth_reader.cc tables/cluster_clock.cc tables/cluster_state.cc tables/lease_reader.cc tables/lease_table.cc
    tables/unversioned_records.cc tables/session_answer.cc tables/session_table.cc
    # Last, so that what applies a write fits into one unit and can be inlined.
    copy_applier.cc records/copy_mark.cc format_migration.cc mvcc/whole_records.cc snapshot/record_tally.cc
    records/log_summary.cc
    snapshot/restore.cc snapshot/sha256.cc snapshot/snapshot_check.cc snapshot/snapshot_file.cc
    snapshot/snapshot_format.cc snapshot/snapshot_sink.cc snapshot/snapshot_source.cc snapshot/stream_digest.cc
    snapshot/zstd_stream.cc
    records/calendar.cc records/times.cc tables/revision_times.cc
    mvcc/sliced_versions.cc slices/sliced_batch.cc slices/sorted_run.cc
    quotas/growth.cc quotas/prefix_counts.cc quotas/quota_limits.cc quotas/quota_applier.cc
    records/rules.cc mvcc/versions_ahead.cc
  DEPENDS raftkv_engine raftkv_proto OpenSSL::Crypto PkgConfig::ZSTD)
