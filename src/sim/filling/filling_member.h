// One member's applied state on a disk of a fixed size, with the real planner and executor of merges and
// the real watch of free space. It checks that no merge takes room that it must leave.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/rng.h"
#include "server/space/space_watch.h"
#include "sim/machine/env.h"
#include "store/kv_store.h"
#include "store/merges/merge_executor.h"
#include "store/merges/merge_planner.h"

namespace raftkv::sim::filling {

// Stands for a mebibyte in all sizes, so that a disk fills within a second.
inline constexpr uint64_t kUnit = 16 << 10;
inline constexpr uint64_t kReserveBytes = 64 * kUnit;

class FillingMember {
 public:
  FillingMember(uint64_t seed, uint64_t disk_bytes);
  ~FillingMember();

  // Lets a tenth of a second pass, in which the member applies `log` to its end.
  void Tick(std::span<const Entry> log);
  void CrashAndRestart();
  void RequestDefragmentation() { is_requested_ = true; }
  // As if something else had filled the disk.
  void LeaveFree(uint64_t bytes);

  bool has_alarm() const { return has_alarm_; }
  bool is_requested() const { return is_requested_; }
  uint64_t used_bytes() const { return disk_.bytes(); }
  const DiskTrace& trace() const { return disk_.trace(); }
  uint32_t Hash();

 private:
  struct Process {
    std::unique_ptr<store::Engine> engine;
    std::unique_ptr<store::KvStore> state;
    std::optional<server::SpaceWatch> space;
    std::optional<store::MergePlanner> planner;
    std::optional<store::MergeExecutor> executor;
    store::MergeFacts facts;
    std::vector<store::MergeJob> jobs;  // planned, and not run yet
    bool cancels = false;
    std::optional<uint64_t> compaction_limit = 0;  // until the first orders
    uint64_t unflushed_bytes = 0;
  };

  store::EngineOptions Options();
  void Start();
  void Apply(std::span<const Entry> log);
  void Merge();

  Rng rng_;
  SimClock clock_;
  SimDisk disk_;
  SimEnv env_;
  std::unique_ptr<Process> process_;
  store::MergeFacts::Time now_;
  uint64_t least_free_bytes_ = 0;  // when a table or a blob file was complete
  bool has_alarm_ = false;
  bool is_requested_ = false;
};

}  // namespace raftkv::sim::filling
