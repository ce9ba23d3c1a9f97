// Plans one rewrite of the applied state, which frees the space of deleted and overwritten data. It
// flushes, merges all tables piece by piece, and then empties the blob files that have much garbage.
//
// A compaction takes space before it frees any, because it writes deletion markers. Usually the rewrite
// waits for its end. If the markers use up too much of the reserve, the two take turns: the compaction
// is held while a pass of the rewrite frees what it has deleted so far.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/status.h"
#include "store/merges/merge_job.h"

namespace raftkv::store {

// With more garbage than this share, the applied state would take over 1.5 times the size of its
// keys and values, because their records have some overhead too.
inline constexpr double kGarbageShareMax = 0.28;

// Returns the size of the tables that refer to blob files.
uint64_t BytesOfReferringTables(const rocksdb::ColumnFamilyMetaData& kv);

// Returns the size at which a merge ends one table and begins the next.
uint64_t TableBytesMax(const MergeOptions& options, const MergeFacts& facts);

// Returns the job that merges all tables into the last level. Returns nothing if there are none, or if
// RocksDB is merging one of them.
std::optional<MergeJob> MergeOfAllTables(const MergeOptions& options, const MergeFacts& facts);

// Returns whether the disk is so full that the planner limits what a compaction writes.
bool IsCompactionLimited(const MergeOptions& options, const MergeFacts& facts);

// Returns how much a compaction may write between two flushes on a full disk. Only a flush shows how
// much room its markers take, and each table must be copied whole later.
uint64_t MarkerBytesPerFlush(const MergeOptions& options, const MergeFacts& facts);

// Returns whether a compaction must stop, because the log and flushes need the last free bytes.
bool HasNoRoomForMarkers(const MergeOptions& options, const MergeFacts& facts);

// A rewrite may use the reserve, because it is how a full disk gets its space back.
class Rewrite {
 public:
  // `resumes` says that a restart or a request may have interrupted an earlier rewrite.
  Rewrite(const MergeOptions& options, const MergeFacts& facts, bool resumes);

  // Returns nothing if it waits, or has ended. With `tries_one_piece`, it first tries to merge all tables
  // at once.
  std::optional<MergeJob> Next(const MergeFacts& facts, bool tries_one_piece);
  // Takes the result of that job. `facts` are from after it.
  void OnDone(const MergeResult& result, const MergeFacts& facts);

  // Is set once it has ended; kResourceExhausted if the disk is too full.
  const std::optional<Status>& result() const { return result_; }
  bool is_requested() const { return is_requested_; }
  // Returns whether RocksDB's own merges must pause, because they would take the room.
  bool needs_all_room() const { return phase_ == Phase::kSmallSteps; }
  bool HoldsCompaction(const MergeFacts& facts) const;
  size_t pieces() const { return pieces_; }

 private:
  enum class Phase : uint8_t { kCompaction, kFlush, kAllTables, kPieces, kBlobs, kSmallSteps };

  void AwaitCompaction(const MergeFacts& facts);
  bool IsEarlyPassDue(const MergeFacts& facts) const;
  void BeginPass(const MergeFacts& facts);
  void EndPass(Status status, const MergeFacts& facts);
  void BeginPieces(const MergeFacts& facts);
  MergeJob NextPiece(const MergeFacts& facts);
  void PauseFor(uint64_t merged_bytes);
  std::optional<MergeJob> NextBlobs(const MergeFacts& facts);
  std::optional<MergeJob> NextSmallStep(const MergeFacts& facts);
  void OnNoRoom(uint64_t bytes_missing, const MergeFacts& facts);

  const MergeOptions options_;
  const std::string family_;
  const bool is_requested_;
  bool is_thorough_;
  const int64_t compact_revision_;
  uint64_t floor_bytes_ = 0;  // stay free, for the log and for flushes
  Phase phase_ = Phase::kCompaction;
  // With fewer free bytes, a pass begins before the compaction has ended.
  uint64_t early_pass_below_ = 0;
  bool is_early_pass_ = false;
  // These say how far the compaction and RocksDB's sequence number had come at the last pass.
  int64_t passed_to_ = -1;
  uint64_t passed_sequence_ = 0;
  std::optional<Status> result_;
  MergeFacts::Time retry_at_;
  int tries_ = 0;  // in a row that got no further
  int waits_ = 0;  // in a row, for tables that another merge holds

  int64_t flushed_revision_ = 0;
  std::map<std::string, uint64_t> unmerged_;  // the sizes of the lowest tables, by their last keys
  std::optional<std::string> next_key_;       // empty after the last piece
  MergeFacts::Time next_piece_at_;
  size_t pieces_ = 0;

  uint64_t last_blob_file_ = 0;  // to be emptied
  uint64_t oldest_blob_file_ = 0;
  uint64_t blob_bytes_before_ = 0;

  std::optional<uint64_t> small_steps_up_to_;  // a sequence number; set once they have begun
  bool is_splitting_ = false;
  bool may_split_ = true;
};

}  // namespace raftkv::store
