// Makes writers of the applied state wait for flushes and merges before they enter RocksDB.
//
// When one column family has too many memtables or tables in level 0, RocksDB stalls the writes of
// all families, and so the Raft log too. A node therefore raises RocksDB's limits, and enforces the
// usual ones here.
#pragma once

#include <atomic>
#include <cstdint>

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

namespace raftkv::store {

// Thread-safe.
class WriteRoom : public rocksdb::EventListener {
 public:
  // How much higher RocksDB's own limits are.
  static constexpr int kSpareMemtables = 3;
  static constexpr int kSpareTables = 16;

  explicit WriteRoom(uint64_t memtable_bytes) : memtable_bytes_(memtable_bytes) {}
  void SetMemtableBytes(uint64_t bytes) { memtable_bytes_ = bytes; }

  // Blocks until `kv` can take a batch of `bytes`.
  void AwaitWrite(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, uint64_t bytes);
  // Returns whether one more table in level 0 would not slow writes down.
  bool MayFlush(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv) const;

  // No room may ever come after an error, so the writers go on and get it from RocksDB.
  void OnBackgroundError(rocksdb::BackgroundErrorReason /*reason*/,
                         rocksdb::Status* status) override {
    if (!status->ok()) has_failed_ = true;
  }

 private:
  std::atomic<uint64_t> memtable_bytes_;
  std::atomic<uint64_t> unchecked_bytes_{0};
  std::atomic<bool> has_failed_{false};
};

}  // namespace raftkv::store
