// Decides all merging in a node, and how much of the disk it may take:
//
// - whether RocksDB begins merges by itself, and how large ones
// - when the tables of a large store are merged in tiers instead (tier_plan.h)
// - when a node with few writes joins its newest tables, to speed up reads
// - when the applied state is rewritten, to free space (rewrite.h)
// - when the deletion markers of a long compaction wait in level 0 for that
// - when a compaction waits for a rewrite, because its deletion markers would fill the disk
// - when the log's small tables are joined, and its deleted entries dropped
//
// It has no threads, clock or I/O. The simulator runs it on disks that fill up.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "common/status.h"
#include "store/merges/merge_job.h"
#include "store/merges/rewrite.h"

namespace raftkv::store {

struct MergeOrders {
  MergeSettings settings;  // to be applied before the jobs begin
  std::vector<MergeJob> jobs;
  bool cancels = false;          // the running jobs about kv are to end early
  bool has_rewritten = false;    // a rewrite has just succeeded
  std::optional<Status> answer;  // to the request for a defragmentation
  // If set, a compaction must pause while UnflushedBytes is at least this.
  std::optional<uint64_t> compaction_limit;
};

// Returns how long to wait before a rewrite, or nothing if that would free no space. There is no wait
// if much is to be gained, or if the disk is full. Otherwise the wait is a hundred times as long as the
// rewrite would take, so that it costs next to nothing.
std::optional<std::chrono::milliseconds> ReclaimDelay(const StateSize& size, bool disk_is_full,
                                                      uint64_t mebibyte = 1 << 20);

class MergePlanner {
 public:
  explicit MergePlanner(const MergeOptions& options) : options_(options) {}

  // Call this ten times a second, and after OnDone.
  MergeOrders Step(const MergeFacts& facts);
  // Takes the result of a job. `facts` are from after it.
  void OnDone(MergeJob::Lane lane, const MergeResult& result, const MergeFacts& facts);

 private:
  using Time = MergeFacts::Time;
  // The family, how far it is compacted, and whether the disk is full. While these stay the same, there
  // is nothing new to free.
  using Situation = std::tuple<std::string, int64_t, bool>;
  struct Failure {
    Situation situation;
    uint64_t free_bytes = 0;
    Time time;
  };

  void Begin(std::optional<MergeJob> job, MergeOrders* orders);
  void LookForQuiet(const MergeFacts& facts);
  void LookForLongCompaction(const MergeFacts& facts);
  void LookForGarbage(const MergeFacts& facts);
  bool IsRewriteDue(const MergeFacts& facts) const;
  void StepRewrite(const MergeFacts& facts, MergeOrders* orders);
  std::optional<MergeJob> NextTierJob(const MergeFacts& facts);
  std::optional<MergeJob> NextLogJob(const MergeFacts& facts);
  MergeSettings ChooseSettings(const MergeFacts& facts);

  const MergeOptions options_;
  std::array<bool, MergeJob::kLanes> is_running_{};
  std::array<Time, MergeJob::kLanes> rests_until_{};  // after a job that failed, outside a rewrite

  // A compaction from before the node's start is in progress, and no rewrite has begun yet.
  bool resumes_compaction_ = true;
  std::optional<Rewrite> rewrite_;
  Time began_at_;
  uint64_t bytes_before_ = 0;
  std::optional<Time> due_at_;
  Time rewrites_rest_until_;
  Time next_look_at_;
  Situation situation_;
  std::optional<Failure> failure_;             // of the last automatic rewrite
  uint64_t blob_bytes_in_use_ = 0;             // after the last rewrite
  std::optional<Time> gathers_markers_until_;  // see LookForLongCompaction

  uint64_t tier_bytes_ = 0;          // see TierPlan::level0_bytes_max
  std::vector<std::string> merged_;  // the tables of the running merge of all
  uint64_t log_tidyings_ = 0;        // as of the last merge that drops the log's deleted entries
  std::optional<uint64_t> log_retry_bytes_;  // the free space at which a failed one is repeated

  // Whether there were few writes between the last two looks; the time and sequence number at the last.
  bool is_quiet_ = false;
  std::optional<Time> quiet_looked_at_;
  uint64_t quiet_sequence_ = 0;
  uint64_t first_sequence_ = 0;

  int halvings_ = 0;  // of the sizes of RocksDB's merges
  // While its merges are paused for lack of room: the stopped one's input, and level 0 at that time.
  uint64_t stopped_bytes_ = 0;
  uint64_t level0_bytes_at_stop_ = 0;
  bool may_stall_writes_ = false;
  MergeSettings settings_;  // the last that were ordered
};

}  // namespace raftkv::store
