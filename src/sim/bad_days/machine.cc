#include "sim/bad_days/machine.h"

#include <fmt/core.h>

#include <utility>

namespace raftkv::sim::bad_days {

Machine::Machine(Day* day, int site, start::Flags first_flags, const NodeOptions& options)
    : flags(std::move(first_flags)),
      day_(day),
      site_(site),
      name_((site == 0 ? "" : "twin-") + flags.name),
      engine_(options.engine),
      node_(flags.id, options, day->rng.Next(), this) {
  day->machines[url()] = this;
}

Machine::~Machine() { EndProcess(CrashKind::kProcess); }

// --- Start and end --------------------------------------------------------------------------------

void Machine::SwitchOn() {
  if (process_) return;
  day_->At(day_->rng.Below(500 * kMillisecond), [this, epoch = ++epoch_] {
    if (epoch == epoch_) Boot();
  });
}

void Machine::SwitchOff() {
  if (process_) day_->Trace(name_ + " is switched off");
  EndProcess(DrawCrash());
  NoticeDatabase();
}

CrashKind Machine::DrawCrash() {
  return day_->rng.Percent(50) ? CrashKind::kPower : CrashKind::kProcess;
}

void Machine::Boot() {
  ++day_->summary.restarts;
  if (day_->crashes_left > 0 && day_->rng.Percent(10)) CrashAfter(day_->rng.Below(100));
  process_ = std::make_unique<Process>();
  process_->thread = std::make_unique<Coroutine>(node_.env(), [this] {
    try {
      RunProcess();
    } catch (const Killed&) {
      return;
    }
  });
  Do([this] { process_->thread->Resume(); });
}

void Machine::RunProcess() {
  if (const Status started = Start(); !started.ok()) {
    const bool is_intact = !node_.disk().dead() && truth_ && !truth_->is_damaged;
    if (is_intact && started.code() != Code::kFailedPrecondition) {
      throw Crashed(name_ + " refuses an intact directory: " + started.ToString());
    }
    if (started.code() == Code::kCorruption) ++ends_by_damage;
    process_->end_reason = "can't start: " + started.message();
    return;
  }
  process_->supervisor =
      std::make_unique<start::Supervisor>(*process_->started, static_cast<RunningMember*>(this),
                                          static_cast<Surroundings*>(this), node_.env());
  Later(0, [this] { KeepUp(); });
  std::optional<std::string> reason;
  while (!(reason = process_->supervisor->Step())) Wait(start::Supervisor::kPauseMs * kMillisecond);
  process_->end_reason = *reason;
}

Status Machine::Start() {
  store::EngineOptions engine = engine_;
  engine.env = node_.env();
  start::Starter starter(this, this, engine);
  std::shared_ptr<start::Started>& started = process_->started;
  while (!started) {
    RAFTKV_ASSIGN_OR_RETURN(started, starter.Step());
    if (!started) Wait(start::Starter::kPauseMs * kMillisecond);
  }
  NoticeDatabase();
  NoticeRestore();
  return node_.StartOn({started, &started->data});
}

void Machine::EndProcess(CrashKind kind) {
  ++epoch_;
  node_.disk().Kill();
  if (process_ && !process_->thread->has_ended()) process_->thread->Resume();
  const SimEnv::Scope scope(node_.env());
  process_.reset();
  node_.Crash(kind);
}

// --- Events ---------------------------------------------------------------------------------------

void Machine::SetClocks() {
  node_.clock() = {day_->wall_us() + static_cast<uint64_t>(clock_ahead_us), day_->now()};
}

void Machine::Do(const std::function<void()>& run) {
  SetClocks();
  std::string failure;
  try {
    const SimEnv::Scope scope(node_.env());
    run();
    if (runs() && !node_.disk().dead()) Collect();
  } catch (const DiskFailed& error) {
    failure = error.what();
  } catch (const ProcessEnd& error) {
    if (error.of_core()) throw Crashed(name_ + " ended: " + error.what());
    failure = error.what();
  }
  const bool has_crashed = node_.disk().dead();
  if (!has_crashed && failure.empty() && process_->end_reason.empty()) return;
  if (has_crashed && !runs()) {
    day_->Count(Event::kCrashInStart);
    if (day_->crashes_left > 0) --day_->crashes_left;
  } else if (!has_crashed && !failure.empty()) {
    if (!truth_ || !truth_->is_damaged) throw Crashed(name_ + " ended: " + failure);
    ++ends_by_damage;
  } else if (!has_crashed && runs()) {
    process_->supervisor->OnCleanStop();
  }
  day_->Trace(name_ + (has_crashed ? " crashes" : " ends: " + failure + process_->end_reason));
  const uint64_t pause_us = has_crashed || (runs() && failure.empty()) ? 0 : 2 * kSecond;
  EndProcess(has_crashed ? DrawCrash() : CrashKind::kProcess);
  NoticeDatabase();
  day_->At(pause_us, [this, epoch = epoch_] {
    if (epoch == epoch_) SwitchOn();
  });
}

void Machine::Later(uint64_t delay_us, std::function<void()> run) {
  day_->At(delay_us, [this, epoch = epoch_, run = std::move(run)] {
    if (epoch == epoch_) Do(run);
  });
}

void Machine::Collect() {
  for (Packet& packet : node_.TakeOutbox()) Send(std::move(packet));
  for (const NodeId to : node_.TakeSnapshotsWanted()) SendSnapshot(to);
  for (const Answer& answer : node_.TakeAnswers()) {
    if (answer.request == 0) {
      if (!answer.status.ok()) process_->has_published = false;
    } else if (answer.status.ok()) {
      day_->Trace(fmt::format("{} acknowledges write {}", name_, answer.request));
      day_->judge.OnAcknowledged(answer.request);
      ++day_->summary.acknowledged;
      acknowledged_at = day_->now();
    }
  }
  if (node_.is_removed()) {
    process_->end_reason = "its removal is committed";
    process_->supervisor->OnRemoved(process_->end_reason);
  }
  const bool has_work =
      node_.HasLogWork() || node_.HasApplyWork() || node_.HasReports() || node_.HasBackgroundWork();
  if (has_work && !std::exchange(process_->has_work_scheduled, true)) {
    Later(day_->Latency(), [this] { Work(); });
  }
  const uint64_t wake_at = std::max(node_.wake_at(), day_->now());
  if (wake_at >= process_->wake_at) return;
  process_->wake_at = wake_at;
  Later(wake_at - day_->now(), [this, wake_at] {
    if (process_->wake_at != wake_at) return;
    process_->wake_at = UINT64_MAX;
    node_.Wake();
  });
}

// The other simulation tries the orders of these. Here one order saves time.
void Machine::Work() {
  process_->has_work_scheduled = false;
  if (node_.HasLogWork()) node_.WriteLog();
  if (node_.HasApplyWork()) node_.ApplySome();
  node_.Report();
  node_.RunBackgroundWork();
}

std::function<void()> Machine::Waker() {
  return [this, epoch = epoch_, wait = process_->waits] {
    if (epoch != epoch_) return;
    Later(0, [this, wait] {
      if (process_->waits == wait) process_->thread->Resume();
    });
  };
}

void Machine::Wait(uint64_t timeout_us) {
  day_->At(timeout_us, Waker());
  process_->thread->Pause();
  ++process_->waits;
  if (node_.disk().dead()) throw Killed();
}

// --- What the Starter and the Supervisor see ------------------------------------------------------

Status Machine::AnswerFounders(const wal::FirstStart* record) {
  process_->founder = record;
  return Status::Ok();
}

void Machine::OnDecision(const start::Decision& decision) {
  if (std::exchange(process_->traced_decision, decision.why) == decision.why) return;
  day_->Trace(fmt::format("{}: {}: {}", name_, ActionName(decision.action), decision.why));
}

start::MemberView Machine::View() const {
  const server::ReplicaStatus raft = node_.status();
  return {history(),   membership(),    raft.leader, raft.first, {raft.last, raft.last_term},
          raft.commit, raft.held_by_all};
}

bool Machine::ConfirmMajority() {
  const auto passed = std::make_shared<bool>(false);
  node_.ReadBarrier([passed, wake = Waker()](const Status& status) {
    *passed = status.ok();
    wake();
  });
  Wait(2 * kSecond);
  return *passed;
}

void Machine::TransferLeadership(NodeId to) {
  Later(0, [this, to] { node_.TransferLeadership(to); });
}

}  // namespace raftkv::sim::bad_days
