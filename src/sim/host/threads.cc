#include "sim/host/threads.h"

#include <algorithm>
#include <map>

#include "sim/cluster.h"

namespace raftkv::sim {
namespace {

using FileSizes = std::map<std::string, uint64_t>;

FileSizes Manifests(const SimDisk& disk) {
  FileSizes sizes;
  for (const std::string& path : disk.Files()) {
    if (path.contains("/MANIFEST-")) sizes[path] = disk.Find(path)->data.size();
  }
  return sizes;
}

// A new MANIFEST counts in full, because RocksDB deletes the old one only after writing it.
uint64_t BytesAddedToManifests(FileSizes before, const SimDisk& disk) {
  uint64_t bytes = 0;
  for (const auto& [path, size] : Manifests(disk)) bytes += size - before[path];
  return bytes;
}

}  // namespace

template <typename Work>
void Threads::Schedule(Task task, bool is_wanted, uint64_t delay_max_us, Work work) {
  if (!is_wanted || std::exchange(is_scheduled_[task], true)) return;
  host_->Later(rng_.Below(delay_max_us), [this, task, work] {
    is_scheduled_[task] = false;
    std::invoke(work, node_);
  });
}

void Threads::AfterRun() {
  for (Packet& packet : node_.TakeOutbox()) host_->Send(std::move(packet));
  host_->cluster()->TakeOutput(host_);
  if (node_.HasLogWork() && log_steps_ % 2 == 0) WriteLog();
  if (node_.HasApplyWork() && apply_steps_ % 2 == 0) Apply();
  Schedule(kReport, node_.HasReports(), 500, &SimNode::Report);
  Schedule(kRocksDb, node_.HasBackgroundWork(), 20 * kMillisecond,
           [this](SimNode&) { RunRocksDb(); });
  Schedule(kLeftovers, node_.HasLeftovers(), 20 * kMillisecond * world_->plan().job_slowness,
           &SimNode::DeleteLeftovers);
  // Small steps let reads, snapshots and crashes meet a compaction that is half done.
  const bool has_much_data = world_->plan().of(Fault::kFilling) > 0;
  Schedule(kCompaction, node_.HasCompactionWork(), (has_much_data ? 4 : 100) * kMillisecond,
           [has_much_data](SimNode& node) {
             if (node.HasCompactionWork()) node.CompactSome(has_much_data ? 20 : 10);
           });
  Services* const services = &node_.services();
  // Now and then the hub lags, so that requests for progress reach it when the store is ahead.
  Schedule(kWatches, services->watches().has_mail(), (rng_.Percent(10) ? 50 : 1) * kMillisecond,
           [services](SimNode&) { services->watches().Step(); });
  Schedule(kLeases, services->leases().has_mail(), kMillisecond / 2,
           [services](SimNode&) { services->leases().Step(); });
  const auto run = [&](Task task, SimWorkers::Kind kind, uint64_t delay_max_us) {
    Schedule(task, services->workers().Has(kind), delay_max_us,
             [services, kind](SimNode&) { services->workers().Run(kind); });
  };
  run(kLoop, SimWorkers::kLoop, 200);
  run(kReaders, SimWorkers::kReaders, kMillisecond);
  run(kSlowWork, SimWorkers::kSlow, 20 * kMillisecond);
  // Slices are far apart, so that writes, compactions, snapshots and crashes come between them.
  run(kScans, SimWorkers::kPausing, (rng_.Percent(3) ? 1000 : 30) * kMillisecond);
  ScheduleWake();
}

void Threads::ScheduleWake() {
  const uint64_t wake_at = node_.wake_at();
  if (wake_at >= wake_at_) return;
  wake_at_ = wake_at;
  host_->Later(host_->DelayUntil(wake_at), [this, wake_at] {
    if (wake_at_ != wake_at) return;  // it has woken earlier
    wake_at_ = UINT64_MAX;
    node_.Wake();
  });
}

uint64_t Threads::IllnessUs(sickness::Illness::Part part) const {
  const sickness::Illness& illness = world_->illness;
  return host_->Suffers(part) ? std::min(illness.delay_us, illness.ends_at - world_->now()) : 0;
}

void Threads::WriteLog() {
  // A large batch is written in slices, and the log waits for one of them.
  constexpr uint64_t kSliceUs = 600 * kMillisecond;
  const uint64_t now = world_->now();
  ++log_steps_;
  log_queued_until_ = computes_until_ > now + kSliceUs ? now + kSliceUs : now;
  uint64_t disk_us = rng_.Below((rng_.Percent(5) ? 50 : 2) * kMillisecond) +
                     IllnessUs(sickness::Illness::Part::kLog);
  if (now < host_->slow_until) disk_us += world_->RngOf(Fault::kSlowDisk).Below(3 * kSecond);
  host_->Later(log_queued_until_ - now + disk_us, [this] {
    // Writes that remove entries are rare, so the power must be made to go just then.
    if (node_.HasRemovalWork() && world_->Strikes(Fault::kMidIo, 50))
      node_.disk().KillAfter(world_->RngOf(Fault::kMidIo).Below(10));
    node_.WriteLog();
    ++log_steps_;
  });
}

void Threads::Apply() {
  using Part = sickness::Illness::Part;
  ++apply_steps_;
  const uint64_t disk_us = IllnessUs(Part::kApply) + IllnessUs(Part::kReads);
  host_->Later(rng_.Below(kMillisecond) + disk_us, [this, disk_us] {
    uint64_t size = 0;
    // What has gathered during a long wait is applied together.
    do {
      size += node_.BeginApply();
      if (node_.disk().dead()) return;
      host_->cluster()->AfterApply(node_);
    } while (disk_us > 0 && node_.HasApplyWork());
    uint64_t cost_us = size * world_->plan().apply_ns_per_byte / 1000;
    if (host_->Suffers(Part::kProcessor))
      cost_us += std::min(size * sickness::Illness::kBusyUsPerByte,
                          world_->illness.ends_at - world_->now());
    apply_us_ += cost_us;
    computes_until_ = world_->now() + cost_us;
    host_->Later(cost_us, [this] {
      node_.EndApply();
      ++apply_steps_;
    });
  });
}

// A flush may use the reserve, which is there for it. An automatic merge of the applied state may not,
// except for its record in the MANIFEST and for one empty table (store/files/reserve_file_system.cc).
void Threads::RunRocksDb() {
  if (!world_->plan().HasOnly(Fault::kFilling)) return node_.RunBackgroundWork();
  store::Engine* const engine = node_.engine();
  const auto look = [engine] {
    return std::pair(engine->IntProperty(engine->kv().get(), "rocksdb.num-immutable-mem-table"),
                     engine->IntProperty(engine->kv().get(), "rocksdb.live-sst-files-size"));
  };
  SimDisk& disk = node_.disk();
  const auto before = look();
  const uint64_t free = disk.free_bytes();
  const uint64_t room = std::max<uint64_t>(free - std::min(free, engine->reserve_bytes()), 4096);
  const uint64_t allowed_before_record = disk.bytes() + room;
  const FileSizes manifests = Manifests(disk);
  disk.TakePeakBytes();
  node_.RunBackgroundWork();
  const auto after = look();
  const uint64_t allowed = allowed_before_record + BytesAddedToManifests(manifests, disk);
  const uint64_t peak = disk.TakePeakBytes();
  if (after.first == before.first && after.second != before.second && peak > allowed) {
    throw Violation(host_->name() + ": an automatic merge has used the reserve, by " +
                    std::to_string(peak - allowed) + " bytes");
  }
}

WorkDelays Threads::SampleWork() {
  const auto in_io = [](uint64_t steps, bool is_in_io) {
    return 2 * steps + (is_in_io ? steps % 2 : 0);
  };
  const bool computes = world_->now() < computes_until_;
  ThreadSample log{.io_steps = in_io(log_steps_, world_->now() >= log_queued_until_)};
  log.steps[static_cast<size_t>(WorkKind::kLog)] = log_steps_;
  ThreadSample apply{.io_steps = in_io(apply_steps_, !computes)};
  apply.steps[static_cast<size_t>(WorkKind::kApply)] = apply_steps_;
  if (computes) apply.state = ThreadSample::State::kRunning;
  if (host_->Suffers(sickness::Illness::Part::kReads))
    apply.steps[static_cast<size_t>(WorkKind::kRead)] = apply_steps_;
  return judge_.Judge({{1, log}, {2, apply}}, node_.options().replica.tick);
}

}  // namespace raftkv::sim
