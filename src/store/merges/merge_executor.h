// Does in RocksDB what the planner of merges has decided. Nothing else starts a merge in a running node,
// or changes RocksDB's options.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <tuple>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/merges/merge_job.h"

namespace raftkv::store {

// Run is thread-safe. One thread calls the rest.
class MergeExecutor {
 public:
  // `engine` must outlive this object. Without `has_merge_planner`, merges may fill its disk.
  explicit MergeExecutor(Engine* engine) : engine_(engine) {}

  // Brings its part of `facts` up to date. Pass the same object each time, with `now` set.
  void Look(MergeFacts* facts);
  // Returns the damage that one of RocksDB's own merges has met since the last call. Apply pauses them.
  Status TakeDamage();
  // Costs nothing unless the settings or the family have changed.
  Status Apply(const MergeSettings& settings);
  // Takes as long as the merge and the freeing of its old tables, unless `canceled` is set meanwhile.
  MergeResult Run(const MergeJob& job, std::atomic<bool>* canceled) const;

 private:
  Engine* const engine_;
  std::tuple<std::string, uint64_t, uint64_t>
      listed_;  // the family, and the versions of both lists
  MergeFacts::Time list_again_at_;
  std::tuple<std::string, MergeSettings> applied_;
};

}  // namespace raftkv::store
