#include "etcd/record_sorter.h"

#include <rocksdb/memtablerep.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include "store/engine/iterator.h"
#include "store/files/engine_files.h"
#include "store/files/open_database.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::etcd {
namespace {

// Each flush is one sorted run, and the iterator merges them all at once.
rocksdb::Options SorterOptions() {
  rocksdb::Options options;
  options.PrepareForBulkLoad();
  options.create_if_missing = true;
  options.avoid_flush_during_shutdown = true;
  options.memtable_factory = std::make_shared<rocksdb::VectorRepFactory>();
  options.allow_concurrent_memtable_write = false;
  options.write_buffer_size = 32 << 20;
  options.max_write_buffer_number = 2;
  options.compression = rocksdb::kNoCompression;
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  table.block_size = 64 << 10;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

}  // namespace

RecordSorter::~RecordSorter() {
  if (db_ == nullptr) return;
  db_.reset();
  (void)store::RemoveTree(path_);
}

Status RecordSorter::Add(std::string key, std::string value) {
  constexpr uint64_t kNodeBytes = 128;
  held_bytes_ += kNodeBytes + key.size() + value.size();
  held_.emplace(std::move(key), std::move(value));
  return held_bytes_ < memory_bytes_ ? Status::Ok() : Spill();
}

Status RecordSorter::Spill() {
  const std::string what = "sorting records in " + path_;
  if (db_ == nullptr) {
    RAFTKV_RETURN_IF_ERROR(store::RemoveTree(path_));
    RAFTKV_RETURN_IF_ERROR(
        store::FromRocksDb(rocksdb::DB::Open(SorterOptions(), path_, store::OpenInto(&db_)), what));
  }
  rocksdb::WriteBatch batch;
  for (const auto& [key, value] : held_) {
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(batch.Put(key, value), what));
  }
  held_.clear();
  held_bytes_ = 0;
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return store::FromRocksDb(db_->Write(options, &batch), what);
}

Status RecordSorter::ForEach(const Visitor& visit) {
  if (db_ == nullptr) {
    for (const auto& [key, value] : held_) RAFTKV_RETURN_IF_ERROR(visit(key, value));
    return Status::Ok();
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto it, NewIterator());
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    RAFTKV_RETURN_IF_ERROR(visit(it->key().ToStringView(), it->value().ToStringView()));
  }
  return store::FromRocksDb(it->status(), "sorting records in " + path_);
}

StatusOr<std::unique_ptr<rocksdb::Iterator>> RecordSorter::NewIterator() {
  RAFTKV_RETURN_IF_ERROR(Spill());
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(db_->Flush({}), "sorting records in " + path_));
  return store::OpenIterator(db_.get(), db_->DefaultColumnFamily());
}

}  // namespace raftkv::etcd
