#include "sim/filling/filling_member.h"

#include <algorithm>
#include <atomic>

#include "sim/judges/checker.h"

namespace raftkv::sim::filling {
namespace {

void MustWork(const Status& status) {
  if (!status.ok()) throw Violation(status.ToString());
}

}  // namespace

FillingMember::FillingMember(uint64_t seed, uint64_t disk_bytes)
    : rng_(seed),
      disk_(rng_.Next(), /*page_bytes=*/4096),
      env_(&disk_, &clock_, rng_.Next(), /*wal_fill_bytes=*/4096) {
  const SimEnv::Scope scope(&env_);
  disk_.SetCapacity(disk_bytes);
  disk_.TellFreeSpace();
  disk_.SetFaultHook([this](DiskOp op, const std::string& path) {
    // The few records of raft_meta may be merged at any time.
    if (op == DiskOp::kSync && (path.ends_with(".sst") || path.ends_with(".blob")) &&
        disk_.Find(path)->data.size() > 4096) {
      least_free_bytes_ = std::min(least_free_bytes_, *disk_.free_bytes());
    }
    return DiskResult::kOk;
  });
  (void)disk_.MakeDir("/data");
  MustWork(store::Engine::Bootstrap(
      Options(), {.cluster = ClusterId(1), .node = NodeId(1), .node_name = "n"}, {}));
  disk_.SyncEverything();
  Start();
}

FillingMember::~FillingMember() {
  const SimEnv::Scope scope(&env_);
  process_.reset();
}

store::EngineOptions FillingMember::Options() {
  return {.path = "/data/db",
          .block_cache_bytes = 64 << 20,
          .kv_memtable_bytes = 64 * kUnit,
          .manifest_bytes_max = 16 * kUnit,
          .reserve_bytes = kReserveBytes,
          .has_merge_planner = true,
          .env = &env_};
}

void FillingMember::Start() {
  process_ = std::make_unique<Process>();
  Process* const process = process_.get();
  process->engine = store::Engine::Open(Options()).value();
  // With these limits, a large delete is ingested as tables. Without them, it is flushed.
  constexpr store::SliceLimits kShrunk{
      .first_slice_bytes = 16 * kUnit, .slice_bytes = 4 * kUnit, .table_bytes = 32 * kUnit};
  const store::SliceLimits slices = rng_.Percent(50) ? kShrunk : store::SliceLimits();
  process->state = store::KvStore::Open(process->engine.get(), {}, std::nullopt, slices).value();
  process->space.emplace(
      kReserveBytes,
      server::SpaceWatchHooks{.free_bytes = [process] { return process->engine->FreeBytes(); },
                              .unflushed_bytes = [process] { return process->unflushed_bytes; },
                              .bytes_applied = [] { return 0; },
                              .alarm_is_raised = [this] { return has_alarm_; },
                              .change_alarm = [this](bool raise) { has_alarm_ = raise; }});
  process->planner.emplace(store::MergeOptions{.reserve_bytes = kReserveBytes,
                                               .memtable_bytes = Options().kv_memtable_bytes,
                                               .mebibyte = kUnit});
  process->executor.emplace(process->engine.get());
}

void FillingMember::CrashAndRestart() {
  const SimEnv::Scope scope(&env_);
  disk_.Kill();
  process_.reset();
  disk_.Restart(CrashKind::kPower);
  Start();
}

void FillingMember::LeaveFree(uint64_t bytes) {
  disk_.SetCapacity(disk_.bytes() + std::min(bytes, *disk_.free_bytes()));
}

void FillingMember::Tick(std::span<const Entry> log) {
  const SimEnv::Scope scope(&env_);
  now_ += std::chrono::milliseconds(100);
  Apply(log);
  const auto full_memtables = [engine = process_->engine.get()] {
    return engine->IntProperty(engine->kv().get(), "rocksdb.num-immutable-mem-table");
  };
  // These jobs are RocksDB's own. A flush may use the reserve, which is there for it.
  for (int jobs = 0; jobs < 4; ++jobs) {
    const uint64_t before = full_memtables();
    least_free_bytes_ = UINT64_MAX;
    env_.RunOne();
    if (least_free_bytes_ < kReserveBytes && full_memtables() == before)
      throw Violation("an automatic merge has used the reserve");
  }
  process_->space->Step(now_);
  Merge();
  if (disk_.was_full()) throw Violation("the disk has run full");
}

void FillingMember::Apply(std::span<const Entry> log) {
  store::KvStore& state = *process_->state;
  const std::span<const Entry> entries = log.subspan(state.applied().position.index.value());
  std::vector<store::ApplyResult> results;
  state.Apply(entries, &results);
  store::Engine* const engine = process_->engine.get();
  // A step is shrunk like all sizes.
  for (int steps = 0; steps < 50; ++steps) {
    const std::optional<uint64_t> limit = process_->compaction_limit;
    if (limit && store::UnflushedBytes(engine, engine->kv().get()) >= *limit) break;
    if (!state.CompactStep(20)) break;
  }
  for (const Entry& entry : entries) process_->unflushed_bytes += entry.bytes().size();
  if (process_->unflushed_bytes < kReserveBytes / 8) return;
  process_->unflushed_bytes = 0;
  MustWork(process_->engine->FlushKv());
}

void FillingMember::Merge() {
  // Jobs run some time after they were planned, so their tables and the room may have changed.
  std::vector<std::pair<store::MergeJob::Lane, store::MergeResult>> results;
  std::erase_if(process_->jobs, [&](const store::MergeJob& job) {
    if (rng_.Percent(30)) return false;
    std::atomic<bool> canceled(process_->cancels);
    results.emplace_back(job.lane, process_->executor->Run(job, &canceled));
    return true;
  });
  const store::AppliedRecord applied = process_->state->applied();
  store::MergeFacts& facts = process_->facts;
  facts.now = now_;
  facts.is_disk_full = process_->space->level() == server::DiskSpace::kFull;
  facts.is_requested = is_requested_;
  facts.revision = applied.revision;
  facts.compact_revision = applied.compact_revision;
  facts.compacted_to = applied.compacted_to;
  process_->executor->Look(&facts);
  for (const auto& [lane, result] : results) process_->planner->OnDone(lane, result, facts);
  const store::MergeOrders orders = process_->planner->Step(facts);
  MustWork(process_->executor->Apply(orders.settings));
  process_->jobs.insert(process_->jobs.end(), orders.jobs.begin(), orders.jobs.end());
  process_->cancels = orders.cancels;
  process_->compaction_limit = orders.compaction_limit;
  if (!orders.answer) return;
  is_requested_ = false;
  if (orders.answer->code() != Code::kResourceExhausted) MustWork(*orders.answer);
}

uint32_t FillingMember::Hash() {
  const SimEnv::Scope scope(&env_);
  return process_->state->HashAt(0, nullptr).value().hash;
}

}  // namespace raftkv::sim::filling
