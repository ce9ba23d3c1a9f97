#include "sim/host/host.h"

#include <fmt/core.h>

#include <set>
#include <utility>

#include "sim/judges/backup_judge.h"
#include "sim/judges/history_judge.h"
#include "sim/judges/loss_judge.h"
#include "sim/machine/seams.h"
#include "sim/network.h"

namespace raftkv::sim {

Host::Host(World* world, int site, start::Flags first_flags)
    : flags(std::move(first_flags)),
      node(flags.id, world->plan().node, world->rng.Next()),
      world_(world),
      site_(site),
      name_((site == 0 ? "" : "twin-") + flags.name) {
  const uint64_t skew = world->plan().of(Fault::kSkew);
  if (world->Strikes(Fault::kSkew, 100))
    clock_percent_ = world->RngOf(Fault::kSkew).Between(100 - skew, 100 + skew);
}

Host::~Host() { EndProcess(CrashKind::kProcess); }

bool Host::Suffers(sickness::Illness::Part part) const {
  return world_->now() < world_->illness.ends_at && site_ == 0 &&
         world_->illness.Hits(flags.id, part);
}

// --- Start ----------------------------------------------------------------------------------------

void Host::SwitchOn() {
  if (!process_) BootAfter(world_->rng.Below(300 * kMillisecond));
}

void Host::BootAfter(uint64_t delay_us) {
  world_->At(delay_us, [this, epoch = ++epoch_] {
    if (epoch != epoch_) return;
    ++world_->summary.restarts;
    CrashInStart(15, 150);
    process_ = std::make_unique<Process>(world_, this);
    process_->main->Post([this] { RunProcess(); });
  });
}

// The next start must cope with whatever this one leaves half done.
void Host::CrashInStart(uint64_t percent, uint64_t changes_max) {
  Rng& rng = world_->RngOf(Fault::kMidIo);
  const bool crashes =
      world_->crashes_left > 0 ? rng.Percent(percent) : world_->Strikes(Fault::kMidIo, 15);
  node.disk().KillAfter(crashes ? rng.Below(changes_max) : UINT64_MAX);
}

void Host::Sleep(int64_t ms) {
  process_->executor.WaitUntil([] { return false; }, std::chrono::milliseconds(ms));
}

void Host::RunProcess() {
  if (const Status started = Start(); !started.ok()) {
    const bool is_intact =
        !HasDiskFault() && truth_ && !truth_->is_rotten && !truth_->may_refuse_start;
    if (is_intact && started.code() != Code::kFailedPrecondition) {
      throw Crashed(name_ + " refuses an intact directory: " + started.ToString());
    }
    const std::set refusals{Code::kFailedPrecondition, Code::kCorruption, Code::kIoError};
    if (!HasDiskFault() && !refusals.contains(started.code())) {
      throw Crashed(name_ + " fails to start without naming damage: " + started.ToString());
    }
    if (started.code() == Code::kCorruption) {
      ++ends_by_damage;
      ++world_->summary.refused;
    }
    process_->end_reason = "can't start: " + started.message();
    return;
  }
  std::optional<std::string> reason;
  while (!(reason = process_->supervisor->Step())) Sleep(process_->supervisor->pause_ms());
  process_->end_reason = *reason;
}

Status Host::Start() {
  store::EngineOptions options = node.options().engine;
  options.env = node.env();
  const Truth* const broken = HasFile("db/CURRENT") ? nullptr : truth_.get();
  start::Starter starter(this, this, options);
  while (!process_->started) {
    RAFTKV_ASSIGN_OR_RETURN(process_->started, starter.Step());
    // A later step removes the files that say why a database was set aside.
    NoticeDatabase();
    if (!process_->started) Sleep(start::Starter::kPauseMs);
  }
  if (truth_.get() == broken) throw Violation(name_ + " runs a database that has lost CURRENT");
  truth_->may_refuse_start = false;
  world_->histories->OnOpened(*this, data(), truth_.get());
  return RunMember();
}

// As server::App::Start.
Status Host::RunMember() {
  const Plan& plan = world_->plan();
  const std::shared_ptr<start::Started>& started = process_->started;
  static NodeObserver nobody;  // A timed run has too many entries for the checker.
  NodeObserver* const observer =
      plan.node.is_timed || plan.has_old_copies ? &nobody : &truth_->cluster->checker;
  RAFTKV_RETURN_IF_ERROR(node.Open({started, &started->data}, observer, this));
  runs_since = world_->now();
  if (auto record = wal::FirstStart::OfStarted(SimNode::kFirstStart, node.env()); record.ok()) {
    process_->first_start = *std::move(record);
    process_->founder = process_->first_start.get();
  }
  process_->identity = {started->standing.history.cluster, node.id(), flags.data_dir};
  process_->identity.history->Set(started->standing.history);
  process_->options = plan.flags;
  process_->options.name = flags.name;
  process_->options.initial_advertise_peer_urls = {ParseUrl(url()).value()};
  process_->scheduler = world_->make_scheduler(this);
  process_->supervisor = std::make_unique<start::Supervisor>(
      *started, static_cast<RunningMember*>(this), static_cast<Surroundings*>(this));
  node.services().path().Withhold(process_->supervisor->wait());
  world_->losses->OnStarted(*this);
  // Small files make a round of the backup write several.
  process_->jobs = std::make_unique<server::MemberJobs>(
      process_->options, static_cast<LocalMember*>(this), &process_->executor,
      server::MemberJobs::Setup{plan.has_backup ? world_->backups->place() : nullptr,
                                world_->rng.Between(500, 100'000), plan.mebibyte,
                                &process_->supervisor->rollbacks()});
  state()->SetClusterObserver([this] { process_->jobs->OnClusterChanged(); });
  node.StartRaft();
  process_->jobs->Start();

  const raft::Core& core = node.core();
  world_->Trace(fmt::format("{} runs as {}: term {} log to {} applied {}", name_, node.name(),
                            core.term().value(), core.last_index().value(),
                            core.applied().value()));
  process_->lacks_acknowledged = core.acknowledged().lost();
  if (process_->lacks_acknowledged && !truth_->is_damaged() && !plan.has_old_copies) {
    throw Violation(name_ + " believes that it lost what it acknowledged, but it has not");
  }
  return Status::Ok();
}

// --- Running --------------------------------------------------------------------------------------

uint64_t Host::DelayUntil(uint64_t steady_us) const {
  return std::max((steady_us * clock_percent_ + 99) / 100, world_->now()) - world_->now();
}

void Host::Later(uint64_t delay_us, std::function<void()> run) {
  if (!process_) return;
  world_->At(delay_us, [this, epoch = epoch_, run = std::move(run)]() mutable {
    if (epoch != epoch_) return;
    is_paused() ? Later(paused_until - world_->now(), std::move(run)) : Do(run);
  });
}

void Host::Do(const std::function<void()>& run) {
  // Before 2025, a restore can't take its revision from the clock.
  const uint64_t begin_us =
      (world_->plan().seed % 2 == 1 ? 1'700'000'000 : 1'800'000'000) * kSecond;
  node.clock() = {begin_us + world_->now() + static_cast<uint64_t>(clock_ahead_us),
                  world_->now() * 100 / clock_percent_};
  world_->running = this;
  std::string failure;
  try {
    const SimEnv::Scope scope(node.env());
    run();
    if (runs() && !node.disk().dead()) AfterRun();
  } catch (const DiskFailed& error) {
    failure = error.what();
  } catch (const ProcessEnd& error) {
    if (error.of_core()) throw Crashed(name_ + " ended: " + error.what());
    failure = error.what();
  }
  if (node.disk().was_full() && world_->plan().HasOnly(Fault::kFilling))
    throw Violation(name_ + ": the disk has run full");
  if (node.disk().dead() || !failure.empty() || !process_->end_reason.empty()) OnEnded(failure);
}

void Host::AfterRun() {
  for (const NodeId to : node.TakeSnapshotsWanted()) SendSnapshot(to);
  scheduler().AfterRun();
  if (process_->lacks_acknowledged && !node.core().acknowledged().lost()) {
    process_->lacks_acknowledged = false;
    ++world_->summary.healed;
  }
  if (!node.is_removed()) return;
  process_->end_reason = "its removal is committed";
  process_->supervisor->OnRemoved(process_->end_reason);
}

// --- End ------------------------------------------------------------------------------------------

bool Host::HasDiskFault() const {
  return disk_failed || node.disk().was_full() || node.disk().dead();
}

void Host::OnEnded(const std::string& failure) {
  Rng& rng = world_->rng;
  world_->Trace(name_ +
                " ends: " + (node.disk().dead() ? "power loss" : failure + process_->end_reason));
  if (HasDiskFault()) {
    // After a failed disk operation the process ends, and the machine goes on or not.
    const bool goes_on = (!node.disk().dead() || world_->crashes_left > 0) && rng.Percent(50);
    if (!runs()) world_->Count(Event::kCrashInStart);
    if (!runs() && world_->crashes_left > 0) --world_->crashes_left;
    const bool is_quick = world_->plan().is_preset || rng.Percent(50);
    return Crash(goes_on ? CrashKind::kProcess : world_->plan().power_loss(),
                 rng.Below((is_quick ? 300 : 3000) * kMillisecond));
  }
  if (!failure.empty()) {
    // A start must refuse damage with a message, and not stumble over it.
    if (!runs() || !truth_->is_damaged()) throw Crashed(name_ + " ended: " + failure);
    ++ends_by_damage;
    if (truth_->is_given_up) ++truth_->aborts_after_member_heal;
  }
  const bool is_clean = runs() && failure.empty();
  if (is_clean) process_->supervisor->OnCleanStop();
  Crash(CrashKind::kProcess, rng.Below(300 * kMillisecond) + (is_clean ? 0 : 2 * kSecond));
}

void Host::Crash(CrashKind kind, uint64_t down_us) {
  if (process_) world_->Trace(name_ + " is down");
  if (runs()) {
    if (kind == CrashKind::kProcess) world_->network->ResetConnections(this);
    cluster()->watches.OnCrash(this);
    truth_->log = cluster()->checker.SyncedLog(node.id());
  }
  EndProcess(kind);
  NoticeDatabase();
  if (truth_ && truth_->is_being_removed && IsRemoved()) truth_->is_given_up = true;
  BootAfter(down_us);
}

void Host::SwitchOff() {
  Crash(world_->rng.Percent(50) ? CrashKind::kPower : CrashKind::kProcess, 0);
  ++epoch_;
}

void Host::EndProcess(CrashKind kind) {
  const SimEnv::Scope scope(node.env());
  node.disk().Kill();
  if (process_) process_->executor.Kill();
  process_.reset();
  node.Crash(kind);
  paused_until = 0;
  disk_failed = false;
}

}  // namespace raftkv::sim
