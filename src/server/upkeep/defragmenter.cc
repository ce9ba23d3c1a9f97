#include "server/upkeep/defragmenter.h"

#include <pthread.h>

#include <algorithm>
#include <map>
#include <thread>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "server/upkeep/reclaim_plan.h"
#include "store/engine/stepwise_merge.h"

namespace raftkv::server {
namespace {

constexpr auto kGiveUpPoll = std::chrono::milliseconds(100);
// Short, because a fast disk takes several megabytes in this time.
constexpr auto kSupervisePoll = std::chrono::milliseconds(5);
// Each piece also merges the writes since the previous one. These are spread over all keys, so RocksDB
// rewrites up to 1.6 GiB of other tables with them. Only a large piece is worth that.
constexpr uint64_t kPieceBytesUnderLoad = uint64_t{4} << 30;
// Between two automatic runs.
constexpr auto kRestMin = std::chrono::seconds(5);

bool IsRunning(const std::shared_future<Status>& run) {
  return run.valid() && run.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

// Returns how much of the disk a run leaves free, for the log and for flushes.
uint64_t FloorBytes(uint64_t reserve_bytes) {
  return std::clamp<uint64_t>(reserve_bytes / 4, 4 << 20, 64 << 20);
}

// Returns the tables of the lowest level that has any: their sizes, by their last key.
std::map<std::string, uint64_t> LowestTables(store::Engine* engine, const store::FamilyHandle& kv) {
  rocksdb::ColumnFamilyMetaData data;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &data);
  std::map<std::string, uint64_t> tables;
  for (const rocksdb::LevelMetaData& level : data.levels) {
    if (level.level == 0 || level.files.empty()) continue;
    tables.clear();
    for (const rocksdb::SstFileMetaData& file : level.files) tables[file.largestkey] = file.size;
  }
  return tables;
}

// Returns the last key of a piece of about `bytes` that begins at `from`, or null if the piece takes
// all remaining `tables`. It takes one at least.
const std::string* EndOfPiece(const std::map<std::string, uint64_t>& tables,
                              const std::string& from, uint64_t bytes) {
  uint64_t taken = 0;
  for (auto table = tables.lower_bound(from); table != tables.end(); ++table) {
    taken += table->second;
    if (taken >= bytes) return &table->first;
  }
  return nullptr;
}

// Deletes what a cancelled merge had written. RocksDB would leave it for up to six hours.
void DeleteUnusedFiles(store::Engine* engine) {
  const Status status = engine->DeleteUnusedFiles();
  if (!status.ok()) LogError("{}", status.message());
}

}  // namespace

Defragmenter::Defragmenter(store::Engine* engine, const store::KvStore* store,
                           const DefragmenterOptions& options, DefragmenterHooks hooks)
    : engine_(engine),
      store_(store),
      options_(options),
      hooks_(std::move(hooks)),
      collector_(engine, {.reserve_bytes = options.reserve_bytes,
                          .floor_bytes = FloorBytes(options.reserve_bytes),
                          .garbage_share_max = kGarbageShareMax}) {}

Defragmenter::~Defragmenter() { Stop(); }

void Defragmenter::Stop() {
  std::shared_future<Status> requested;
  std::shared_future<Status> automatic;
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
    requested = requested_run_;
    automatic = automatic_run_;
  }
  if (requested.valid()) requested.wait();
  if (automatic.valid()) automatic.wait();
}

Status Defragmenter::Run(const std::function<bool()>& give_up) {
  std::shared_future<Status> run;
  {
    std::lock_guard lock(mutex_);
    if (stopped_) return ErrStopped();
    if (!IsRunning(requested_run_)) {
      requested_ = true;
      requested_run_ = std::async(std::launch::async, [this] {
                         Status status = Defragment(Cause::kRequest);
                         requested_ = false;
                         return status;
                       }).share();
    }
    run = requested_run_;
  }
  while (run.wait_for(kGiveUpPoll) != std::future_status::ready) {
    if (give_up()) return {Code::kCancelled, "defragmentation goes on without the caller"};
  }
  return run.get();
}

void Defragmenter::Step(Clock::time_point now) {
  std::lock_guard lock(mutex_);
  if (stopped_ || requested_ || IsRunning(automatic_run_)) return;
  if (automatic_run_.valid()) FinishAutomaticRun(now);
  // Merging would only meet the damage again.
  if (store_->damaged_reads() > 0) return;
  Plan(now);
  if (WouldFailAgain(now)) return;
  // If the disk is full, a merge skips the pause that follows the previous one.
  if (!due_ || now < *due_ || (now < rest_until_ && !planned_for_.disk_is_full)) return;
  due_.reset();
  began_ = now;
  automatic_run_ =
      std::async(std::launch::async, [this] { return Defragment(Cause::kAutomatic); }).share();
}

bool Defragmenter::IsBusy() {
  const std::lock_guard lock(mutex_);
  return requested_ || IsRunning(automatic_run_);
}

void Defragmenter::Plan(Clock::time_point now) {
  if (now < next_plan_) return;
  next_plan_ = now + std::chrono::seconds(1);
  {
    const std::lock_guard running(running_);
    if (collector_.IsDue()) due_ = std::min(due_.value_or(now), now);
  }
  const Situation situation{engine_->kv()->GetName(), store_->applied().compacted_to,
                            hooks_.disk_is_full()};
  if (std::exchange(planned_for_, situation) == situation) return;
  const store::StateSize size = store::MeasureState(engine_);
  // Shorten the rest, which can last an hour in a large store while its garbage keeps growing.
  if (HasMuchGarbage(size)) rest_until_ = std::min(rest_until_, now + kRestMin);
  const auto delay = ReclaimDelay(size, situation.disk_is_full);
  if (delay) due_ = std::min(due_.value_or(now + *delay), now + *delay);
}

void Defragmenter::FinishAutomaticRun(Clock::time_point now) {
  constexpr int kRestFactor = 10;
  const Status status = std::exchange(automatic_run_, {}).get();
  if (status.code() == Code::kCancelled) {
    planned_for_ = {};  // the requested run that took its place may have failed
    return;
  }
  rest_until_ = now + std::max<Clock::duration>(kRestMin, kRestFactor * (now - began_));
  failure_.reset();
  if (status.ok()) return;
  LogWarning("the space of deleted data was not freed: {}", status.message());
  failure_ = {planned_for_, FreeBytesNow(), now};
  due_ = now;
}

// A run that lacked room is repeated once more was compacted, or clearly more of the disk is free.
bool Defragmenter::WouldFailAgain(Clock::time_point now) const {
  constexpr auto kPauseMin = std::chrono::seconds(5);
  constexpr auto kPauseMax = std::chrono::minutes(30);
  constexpr uint64_t kMoreFreeBytes = 16 << 20;
  if (!failure_ || now >= failure_->time + kPauseMax) return false;
  if (now < failure_->time + kPauseMin) return true;
  const uint64_t free = FreeBytesNow();
  return planned_for_ == failure_->situation &&
         free - std::min(free, failure_->free_bytes) < kMoreFreeBytes;
}

uint64_t Defragmenter::FreeBytesNow() const {
  const StatusOr<uint64_t> bytes = hooks_.free_bytes();
  return bytes.ok() ? *bytes : UINT64_MAX;
}

Status Defragmenter::Defragment(Cause cause) {
  pthread_setname_np(pthread_self(), "defragment");
  const std::lock_guard running(running_);
  Status status = Supervise(cause, [this, cause](uint64_t /*floor*/) { return Rewrite(cause); });
  if (status.code() != Code::kResourceExhausted || engine_->merge_guard() == nullptr ||
      !store::HasUnmergedTables(engine_)) {
    return status;
  }
  LogInfo("merging tables in small steps, because the disk has little room");
  return Supervise(cause, [this, cause](uint64_t floor) {
    RAFTKV_RETURN_IF_ERROR(store::MergeStepwise(engine_, floor, canceled_));
    return Rewrite(cause);
  });
}

// Runs `work` on another thread, and cancels it when the node stops, when a requested run waits
// for an automatic one, or before the disk is full, which would end the node.
Status Defragmenter::Supervise(Cause cause, const std::function<Status(uint64_t)>& work) {
  const uint64_t floor = std::min(FloorBytes(options_.reserve_bytes), FreeBytesNow() / 2);
  canceled_ = false;
  std::future<Status> result = std::async(std::launch::async, work, floor);
  Status interruption = Status::Ok();
  while (interruption.ok() && result.wait_for(kSupervisePoll) != std::future_status::ready) {
    if (stopped_) {
      interruption = ErrStopped();
    } else if (cause == Cause::kAutomatic && requested_) {
      interruption = {Code::kCancelled, "a defragmentation was requested"};
    } else if (FreeBytesNow() < floor) {
      interruption = store::ErrNoRoomToDefragment(FloorBytes(options_.reserve_bytes));
    }
  }
  canceled_ = !interruption.ok();
  Status status = result.get();
  if (interruption.ok()) return store_->NoteDamage(std::move(status));
  if (!stopped_) DeleteUnusedFiles(engine_);
  return interruption;
}

Status Defragmenter::Rewrite(Cause cause) {
  const bool is_thorough = cause == Cause::kRequest || hooks_.disk_is_full();
  const Clock::time_point begin = Clock::now();
  // A compaction is answered before the old versions are deleted.
  const int64_t compact_revision = store_->compact_revision();
  WaitUntil([&] { return store_->applied().compacted_to >= compact_revision; });
  if (canceled_) return Status::Ok();
  const uint64_t before = engine_->DiskBytes();
  const int64_t revision = store_->revision();
  RAFTKV_RETURN_IF_ERROR(engine_->FlushKv());
  RAFTKV_ASSIGN_OR_RETURN(const size_t pieces, MergeTables(is_thorough, revision));
  if (canceled_) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(
      collector_.Collect(is_thorough ? kThoroughGarbageShare : kUsualGarbageShare, &canceled_));
  if (canceled_) return Status::Ok();
  LogInfo("{} pieces={} disk_bytes={}..{} seconds={:.3f}",
          cause == Cause::kRequest ? "defragmented" : "freed the space of deleted data", pieces,
          before, engine_->DiskBytes(),
          std::chrono::duration<double>(Clock::now() - begin).count());
  hooks_.on_rewritten();
  return Status::Ok();
}

// Merges piece by piece, so that little room is needed at a time. A piece ends where a table of the
// lowest level ends. Unless `is_thorough`, such a table stays if no newer table overlaps it.
StatusOr<size_t> Defragmenter::MergeTables(bool is_thorough, int64_t flushed_revision) {
  const store::FamilyHandle kv = engine_->kv();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.canceled = &canceled_;
  if (is_thorough) {
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  }
  std::string from;
  size_t pieces = 0;
  bool has_merged_all = false;
  const auto merge_up_to = [&](const std::string* last_key) {
    const rocksdb::Slice first(from);
    const rocksdb::Slice last = last_key != nullptr ? rocksdb::Slice(*last_key) : rocksdb::Slice();
    const rocksdb::Status status = engine_->db()->CompactRange(
        options, kv.get(), from.empty() ? nullptr : &first, last_key != nullptr ? &last : nullptr);
    ++pieces;
    has_merged_all = last_key == nullptr;
    if (last_key != nullptr)
      from = *last_key + '\0';  // the next piece leaves this one's tables alone
    // A snapshot that has replaced the state has freed all of the old one.
    if (canceled_ || status.IsColumnFamilyDropped()) return Status::Ok();
    return store::FromRocksDb(status, "defragmenting");
  };
  Clock::time_point next_piece = Clock::now();
  // Under load, each piece merges level 0 anew, which delays the collection of large values by minutes.
  // Where those are most of the data, the tables are few enough to be merged at once.
  const store::StateSize size = store::MeasureState(engine_);
  const bool is_one_piece =
      !is_thorough && size.table_bytes <= std::min(size.blob_bytes / 8, FreeBytesNow() / 4);
  const auto tables = is_one_piece ? std::map<std::string, uint64_t>() : LowestTables(engine_, kv);
  for (const auto& [last_key, bytes] : tables) {
    if (!has_merged_all && from <= last_key) {
      const bool is_under_load = store_->revision() != flushed_revision && !hooks_.disk_is_full();
      const uint64_t piece_bytes =
          is_under_load ? std::min(kPieceBytesUnderLoad, FreeBytesNow() / 4) : 0;
      RAFTKV_RETURN_IF_ERROR(merge_up_to(EndOfPiece(tables, from, piece_bytes)));
    }
    if (options_.rate_bytes > 0) {
      next_piece += std::chrono::milliseconds(bytes * 1000 / options_.rate_bytes);
    }
    WaitUntil([&] { return Clock::now() >= next_piece || hooks_.disk_is_full(); });
    if (canceled_) break;
  }
  if (!has_merged_all) RAFTKV_RETURN_IF_ERROR(merge_up_to(nullptr));
  return pieces;
}

void Defragmenter::WaitUntil(const std::function<bool()>& is_over) const {
  while (!canceled_ && !is_over()) std::this_thread::sleep_for(kSupervisePoll);
}

}  // namespace raftkv::server
