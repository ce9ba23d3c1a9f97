// A member's periodic jobs: its attributes, the calendar, cutting the log, and the backup.
#include <chrono>
#include <cstdlib>
#include <utility>

#include "backup/histories.h"
#include "backup/retention.h"
#include "revisions.pb.h"
#include "sim/bad_days/machine.h"
#include "store/mvcc/revision_clock.h"
#include "store/records/command.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::sim::bad_days {
namespace {

// These are short, so that backups expire within a run.
constexpr uint64_t kFullEveryMs = 3000;
constexpr uint64_t kRetentionMs = 4000;
constexpr int64_t kCalendarToleranceMs = 50;

}  // namespace

void Machine::KeepUp() {
  Later(250 * kMillisecond, [this] { KeepUp(); });
  if (node_.core().leader().none()) return;
  if (!std::exchange(process_->has_published, true)) Publish("");
  if (leads() && node_.core().HasAppliedFormerTerms()) Lead();
  if (day_->rng.Percent(2)) {
    node_.FlushKv();
    node_.CutLog();
  }
}

void Machine::Publish(const std::string& clock_note) {
  etcdserverpb::Member self;
  self.set_id(node_.id().value());
  self.set_name(flags.name);
  self.set_feature_level(store::kFeatureLevel);
  self.set_history(EncodeClusterHistory(history()));
  self.set_clock_note(clock_note);
  node_.Write(/*request=*/0, store::EncodeCommand(store::CommandType::kMemberAttributes, Random(),
                                                  {}, self.SerializeAsString()));
}

std::optional<uint64_t> Machine::ClusterMs() const {
  const store::ClusterClock clock = node_.status().clock;
  if (!clock.known()) return std::nullopt;
  return clock.Read(server::Replica::Time(std::chrono::microseconds(day_->now())));
}

void Machine::Lead() {
  const Term term = node_.core().term();
  if (std::exchange(process_->led_term, term) != term) {
    process_->term_start = {0, node_.store().revision(), node_.core().applied()};
    process_->shipper =
        std::make_unique<backup::Shipper>(backup::ShipperOptions{history().cluster, kFullEveryMs},
                                          &day_->place, static_cast<ShipperSource*>(this));
  }
  const std::optional<uint64_t> clock_ms = ClusterMs();
  if (!clock_ms) return;
  if (const store::AppliedRecord applied = node_.store().applied(); applied.awaits_raise) {
    raftkvpb::RaiseCommand raise;
    raise.set_revision(applied.revision + store::kRevisionBump);
    raise.set_restored_at(applied.bumped_to);
    node_.Write(/*request=*/0, store::EncodeCommand(store::CommandType::kRaiseRevision, Random(),
                                                    {}, raise.SerializeAsString()));
    return;
  }
  // As server::Timekeeper, which goes by the majority of the clocks.
  store::ClockNote note = process_->term_start;
  note.offset_ms = static_cast<int64_t>(day_->wall_us() / kMillisecond - *clock_ms);
  if (calendar().empty() ||
      std::abs(calendar().offset_ms() - note.offset_ms) > kCalendarToleranceMs) {
    return Publish(store::EncodeClockNote(note));
  }
  if (!day_->rng.Percent(20)) return;
  node_.ReadBarrier([this, at_ms = *clock_ms](const Status& passed) {
    if (!passed.ok()) return;
    Later(0, [this, at_ms] {
      if (const Status status = BackUp(at_ms); !status.ok()) throw DiskFailed(status.message());
    });
  });
}

StatusOr<std::string> Machine::CopyState() {
  store::EngineOptions options = engine_;
  options.path = "/backup-copy";
  options.env = node_.env();
  options.wal_recovery = store::WalRecovery::kTornTail;
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(options.path, options.env));
  RAFTKV_RETURN_IF_ERROR(process_->started->data.engine->MakeCheckpoint(options.path));
  RAFTKV_ASSIGN_OR_RETURN(auto checkpoint, store::Engine::OpenReadOnly(options));
  RAFTKV_ASSIGN_OR_RETURN(const auto source, store::SnapshotSource::Open(std::move(checkpoint),
                                                                         membership(), Random()));
  std::string file;
  RAFTKV_RETURN_IF_ERROR(store::WriteSnapshotFile(source.get(), [&file](std::string_view piece) {
    file += piece;
    return Status::Ok();
  }));
  return file;
}

// As server::ContinuousBackup. To save time, full copies are empty on days without restores.
Status Machine::BackUp(uint64_t clock_ms) {
  backup::Shipper& shipper = *process_->shipper;
  const store::AppliedRecord applied = node_.store().applied();
  RAFTKV_RETURN_IF_ERROR(shipper.ShipAndMark(applied, clock_ms).status());
  const bool is_due = shipper.IsCopyDue(clock_ms);
  const StatusOr<std::string> state = is_due && day_->has_restores ? CopyState() : std::string();
  if (state.ok() || !shipper.copies().empty()) {
    day_->judge.OnShipped(name_, shipper.series(), site_,
                          {.newest = LastApplied(), .index_base = truth_->index_base});
  }
  if (!is_due || !state.ok()) return truth_->is_damaged ? Status::Ok() : state.status();
  const backup::FullCopy copy{applied.position, applied.revision, applied.time_ms};
  day_->place.Put(copy.Path(shipper.series()), *state);
  RAFTKV_ASSIGN_OR_RETURN(const backup::Series series,
                          backup::ReadSeries(&day_->place, shipper.series()));
  RAFTKV_ASSIGN_OR_RETURN(const auto others, backup::ReadOtherOutlines(&day_->place, series.name));
  RAFTKV_RETURN_IF_ERROR(backup::DeleteExpired(&day_->place, series, others, {kRetentionMs}));
  day_->judge.CheckBackup(name_, &day_->place);
  return Status::Ok();
}

StatusOr<std::vector<std::string>> Machine::ListBackups() {
  start::Urls urls;
  for (const start::ClusterMember& member : flags.members) urls.push_back(member.peer_urls.front());
  return backup::FindBackupsOf(&day_->place, flags.cluster, urls);
}

}  // namespace raftkv::sim::bad_days
