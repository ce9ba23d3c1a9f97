// Writes a batch that is too large for memory, and still makes all of it visible at once.
//
// Its slices go to temporary files that RocksDB does not know. At the end they are merged into tables,
// which RocksDB takes in with one record of its MANIFEST. So no reader, flush, snapshot, backup or
// crash can see a part of the batch, and the database holds the same records as after one large write.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/write_batch.h>

#include "store/engine/engine.h"
#include "store/slices/slice_limits.h"
#include "store/slices/sorted_run.h"

namespace raftkv::store {

// The apply thread owns this object. Its functions end the process on an error of the disk.
class SlicedBatch {
 public:
  explicit SlicedBatch(Engine* engine, const SliceLimits& limits = {})
      : engine_(engine), limits_(limits) {}

  const SliceLimits& limits() const { return limits_; }
  bool empty() const { return runs_.empty(); }

  // Takes the records out of `slice`, which must all be for kv. They replace earlier ones of their keys.
  void Add(rocksdb::WriteBatch* slice);
  // Does the same for `count` records of one kind, with rising keys. `make` is called once for each
  // number from 0 on, and its result must be valid until the next call.
  void AddInOrder(size_t count, const std::function<RunRecord(size_t)>& make);

  // Returns the records of one kind, for a RunReader.
  std::span<const SortedRun> RunsOf(char kind) const;

  // Writes all slices to kv, durably, and leaves this object empty. Calls `announce` with each key, in
  // order, before any is visible.
  void Commit(const std::function<void(std::string_view key)>& announce);

 private:
  std::string NewPath() { return engine_->SlicePath(files_++); }
  SortedRun NewRun();

  Engine* const engine_;
  const SliceLimits limits_;
  // By kind, oldest first. Within a kind, most commands write in key order, and need only one run.
  std::map<char, std::vector<SortedRun>> runs_;
  uint64_t files_ = 0;
};

}  // namespace raftkv::store
