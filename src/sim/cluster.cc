#include "sim/cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "sim/units.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kEpochUs = 1'700'000'000ull * 1'000'000;  // what the clocks start at

Membership FirstMembers(const Plan& plan) {
  Membership members;
  for (size_t i = 1; i <= plan.nodes; ++i) members.voters.insert(NodeId(i));
  return members;
}

}  // namespace

void RunSummary::Add(const RunSummary& other) {
  hash = Mix(hash, other.hash);
  steps += other.steps;
  micros += other.micros;
  restarts += other.restarts;
  refused += other.refused;
  healed += other.healed;
  disk_operations += other.disk_operations;
  messages += other.messages;
  committed += other.committed;
  acknowledged += other.acknowledged;
  leaders += other.leaders;
  snapshots += other.snapshots;
  configs += other.configs;
  hashes_compared += other.hashes_compared;
  watches.Add(other.watches);
  leases_ended += other.leases_ended;
  lists.Add(other.lists);
  for (size_t i = 0; i < kFaultKinds; ++i) faults[i] += other.faults[i];
  for (size_t i = 0; i < bad_days.size(); ++i) bad_days[i] += other.bad_days[i];
}

std::string ToString(const RunSummary& summary) {
  std::string all = fmt::format(
      "simulated hours {:.3f}, steps {}, disk operations {}, messages {}\n"
      "entries committed {}, answers checked {}, leaders {}, state hashes compared {}\n"
      "restarts {}, starts refused after damage {}, healed after a loss {}, snapshots {}, "
      "configurations {}\n"
      "watches: events checked {}, resumed {}, compacted {}, reports of progress {}; "
      "leases ended {}\n"
      "lists: checked {}, overtaken by writes {}, begun again {}, refused {}, cancelled "
      "{}\nfaults:",
      static_cast<double>(summary.micros) / 3.6e9, summary.steps, summary.disk_operations,
      summary.messages, summary.committed, summary.acknowledged, summary.leaders,
      summary.hashes_compared, summary.restarts, summary.refused, summary.healed, summary.snapshots,
      summary.configs, summary.watches.events, summary.watches.resumed, summary.watches.compacted,
      summary.watches.progress, summary.leases_ended, summary.lists.checked,
      summary.lists.overtaken, summary.lists.begun_again, summary.lists.refused,
      summary.lists.cancelled);
  for (size_t i = 0; i < kFaultKinds; ++i) {
    all += fmt::format(" {} {}", FaultName(static_cast<Fault>(i)), summary.faults[i]);
  }
  return all;
}

Cluster::Cluster(const Plan& plan, bool trace)
    : plan_(plan),
      trace_(trace),
      rng_(plan.seed),
      first_members_(FirstMembers(plan)),
      checker_(first_members_),
      dice_(plan),
      network_(this, &rng_, &dice_),
      requests_(this, &network_),
      rights_client_(this, &requests_),
      faults_(this, &dice_, &network_, &requests_, &rights_client_, &checker_),
      kv_clients_(this, &rng_, &network_, &requests_, &faults_, &checker_),
      watch_clients_(this, &network_, &checker_.history()),
      lease_clients_(this, &network_, &requests_),
      list_clients_(this, &requests_, &checker_.history()),
      backups_(this, &dice_, &network_, &checker_),
      lost_majority_(this, &dice_, &checker_) {
  SeedRocksDb(static_cast<uint32_t>(rng_.Next()));
  for (size_t i = 0; i < plan.nodes + plan.spares; ++i) {
    Host* const host = hosts_.Add(plan.node, rng_.Next(), &checker_);
    host->tick_us = faults_.DrawTickUs();
  }
}

Cluster::~Cluster() = default;

RunSummary Cluster::Run() {
  for (const auto& host : hosts_) Start(host.get());
  kv_clients_.Start();
  watch_clients_.Start();
  lease_clients_.Start();
  list_clients_.Start();
  faults_.Start();
  backups_.Start();
  while (summary_.steps < plan_.steps) StepOnce();
  lost_majority_.ChooseSurvivors();
  Heal();
  Converge();
  CheckQuiet();
  lost_majority_.Recover();
  return summary();
}

RunSummary Cluster::summary() const {
  RunSummary summary = summary_;
  summary.micros = now_;
  summary.committed = checker_.committed().value();
  summary.acknowledged = checker_.acknowledged();
  summary.hashes_compared = checker_.hashes_compared();
  summary.leaders = checker_.leaders();
  summary.messages = network_.messages_sent();
  summary.snapshots = network_.snapshots_delivered();
  summary.configs = faults_.membership_changes();
  summary.watches = watch_clients_.counts();
  summary.leases_ended = lease_clients_.leases_ended();
  summary.lists = list_clients_.counts();
  summary.faults = dice_.counts();
  for (const auto& host : hosts_) {
    summary.disk_operations += host->node.disk().trace().operations;
    summary.hash = Mix(summary.hash, host->node.disk().trace().hash);
  }
  return summary;
}

void Cluster::AddToHash(uint64_t value) { summary_.hash = Mix(summary_.hash, value); }

void Cluster::Trace(const std::string& event) const {
  if (trace_) std::printf("%12.6f %s\n", static_cast<double>(now_) / 1e6, event.c_str());
}

// --- Time -------------------------------------------------------------------------------------

void Cluster::At(uint64_t delay_us, std::function<void()> run) {
  events_.push({now_ + delay_us, ++last_event_, std::move(run)});
}

void Cluster::StepOnce() {
  RAFTKV_CHECK(!events_.empty(), "a cluster always has something to do");
  const Event event = events_.top();
  events_.pop();
  now_ = event.time;
  ++summary_.steps;
  AddToHash(event.time);
  event.run();
}

void Cluster::On(Host* host, uint64_t delay_us, std::function<void()> run) {
  At(delay_us, [this, host, epoch = host->epoch, run = std::move(run)]() mutable {
    if (host->epoch != epoch || !host->node.up()) return;
    if (host->paused_until > now_) {
      On(host, host->paused_until - now_, std::move(run));
      return;
    }
    Do(host, run);
  });
}

void Cluster::SetClocks(Host* host) {
  SimClock& clock = host->node.clock();
  clock.micros = kEpochUs + now_ + static_cast<uint64_t>(host->clock_offset_us);
  clock.steady = now_ * plan_.tick_us / host->tick_us;
}

void Cluster::Do(Host* host, const std::function<void()>& run) {
  SetClocks(host);
  try {
    run();
    if (host->node.disk().dead()) {
      // The power went in the middle of it, but nobody has noticed.
      Ended(host, "power loss");
      return;
    }
    Collect(host);
  } catch (const DiskFailed& error) {
    Ended(host, error.what());
  } catch (const ProcessEnd& error) {
    Ended(host, error);
  }
}

// --- Nodes ------------------------------------------------------------------------------------

void Cluster::Start(Host* host) {
  if (host->lost || host->node.up() || !MayCreateDatabase(host)) return;
  SetClocks(host);
  const Membership none;
  const bool member = first_members_.Contains(host->node.id());
  faults_.BeforeStart(host);
  Status status;
  try {
    status = host->node.Start(member ? first_members_ : none);
  } catch (const ProcessEnd& error) {
    if (error.of_core()) Ended(host, error);
    status = Status(Code::kInternal, error.what());
  }
  ++summary_.restarts;
  if (status.code() == Code::kFailedPrecondition && WasRemoved(*host)) {
    host->lost = true;
    return;
  }
  if (!status.ok()) {
    RAFTKV_CHECK(!host->node.up(), "a node that refuses to start is down");
    const bool by_fault = FailedByFault(*host);
    // Damage is refused, by a node that says so: it does not stumble over it.
    const bool is_refusal = status.code() == Code::kCorruption || status.code() == Code::kIoError;
    if (!by_fault && (!host->may_refuse || !is_refusal)) {
      throw Crashed(host->node.name() + " refuses to start: " + status.ToString());
    }
    if (!by_fault) {
      Trace(host->node.name() + " lost: " + status.message());
      GiveUp(host);
      return;
    }
    Ended(host, status.message());
    return;
  }
  if (host->must_refuse) {
    throw Violation(host->node.name() + " starts, although its database has no CURRENT");
  }
  const raft::Core& core = host->node.core();
  Trace(fmt::format("{} starts: term {} log to {} applied {}", host->node.name(),
                    core.term().value(), core.last_index().value(), core.applied().value()));
  host->was_short = host->was_short || core.acknowledged().lost();
  if (core.acknowledged().lost() && !host->damaged) {
    throw Violation(host->node.name() +
                    " believes that it lost what it acknowledged, but it has not");
  }
  host->may_refuse = host->rotten;
  Maintain(host);
  Do(host, [] {});
}

void Cluster::Crash(Host* host, CrashKind kind, uint64_t down_us) {
  Trace(host->node.name() + " crashes");
  host->node.Crash(kind);
  if (kind == CrashKind::kProcess) network_.ResetConnections(host);
  ++host->epoch;
  host->paused_until = 0;
  host->wake_at = UINT64_MAX;
  host->disk_failed = false;
  host->log_scheduled = host->apply_scheduled = false;
  host->report_scheduled = host->background_scheduled = false;
  host->watch_scheduled = host->history_scheduled = host->lease_scheduled = false;
  host->scan_scheduled = false;
  watch_clients_.OnCrash(host);
  At(down_us, [this, host, epoch = host->epoch] {
    if (host->epoch == epoch) Start(host);
  });
}

bool Cluster::FailedByFault(const Host& host) const {
  const SimDisk& disk = host.node.disk();
  return host.disk_failed || disk.was_full() || disk.power_failed();
}

void Cluster::Ended(Host* host, const ProcessEnd& end) {
  if (end.of_core()) {
    throw Crashed(host->node.name() + " ended: " + end.what());
  }
  Ended(host, std::string(end.what()));
}

// A node's process ended by itself, or the power went while it did something.
void Cluster::Ended(Host* host, const std::string& why) {
  Trace(host->node.name() + " ends: " + why);
  const bool by_power = host->node.disk().power_failed();
  if (!by_power && host->damaged) {
    Crash(host, CrashKind::kProcess, 0);
    GiveUp(host);
    return;
  }
  if (!FailedByFault(*host)) {
    throw Crashed(host->node.name() + " ended: " + why);
  }
  // After a failed disk operation the process ends and the machine goes on, or not.
  const bool machine_goes_on = !by_power && rng_.Percent(50);
  const CrashKind kind = machine_goes_on ? CrashKind::kProcess : plan_.power_loss();
  Crash(host, kind, rng_.Between(10 * kMillisecond, 3000 * kMillisecond));
}

// The raft thread wakes by itself when it has something to do.
void Cluster::ScheduleWake(Host* host) {
  const uint64_t wake_at = host->node.wake_at();
  if (wake_at >= host->wake_at) return;
  host->wake_at = wake_at;
  const uint64_t at = (wake_at * host->tick_us + plan_.tick_us - 1) / plan_.tick_us;
  On(host, at > now_ ? at - now_ : 0, [host, wake_at] {
    if (host->wake_at != wake_at) return;  // it is to wake earlier
    host->wake_at = UINT64_MAX;
    host->node.Wake();
  });
}

// Whether a node that is up knows that this one was removed for good.
bool Cluster::WasRemoved(const Host& host) const {
  return std::ranges::any_of(hosts_, [&host](const auto& other) {
    return other->node.removed_members().contains(host.node.id());
  });
}

void Cluster::Maintain(Host* host) {
  if (plan_.flush_every_us > 0) {
    On(host, rng_.Between(1, 2 * plan_.flush_every_us), [this, host] {
      if (rng_.Percent(60)) host->node.FlushKv();
      if (plan_.cuts_log && rng_.Percent(60)) host->node.CutLog(backups_.FirstNeeded(host));
      host->node.DeleteLeftovers();
      if (plan_.of(Fault::kLostTail) > 0 && rng_.Percent(30)) {
        host->copy = host->node.disk().CopyOf(SimNode::kDatabase);
      }
      Maintain(host);
    });
  }
}

// What a node has left for others to do.
void Cluster::Collect(Host* host) {
  for (Packet& packet : host->node.TakeOutbox()) network_.Send(std::move(packet));
  for (Answer& answer : host->node.TakeAnswers()) requests_.GiveAnswer(std::move(answer));
  for (WatchOutput& output : host->node.watches().TakeOutput()) {
    watch_clients_.TakeOutput(host, std::move(output));
  }
  for (const NodeId to : host->node.TakeSnapshotsWanted()) network_.SendSnapshot(host, to);
  if (host->node.is_removed()) {
    Trace(host->node.name() + " was removed and ends");
    Crash(host, CrashKind::kProcess, 0);
    host->lost = true;
    return;
  }
  ScheduleWork(host);
  ScheduleWake(host);
}

void Cluster::ScheduleWork(Host* host) {
  const auto schedule = [&](bool wanted, bool* scheduled, uint64_t delay_us,
                            std::function<void()> run) {
    if (!wanted || *scheduled) return;
    *scheduled = true;
    On(host, delay_us, [scheduled, run = std::move(run)] {
      *scheduled = false;
      run();
    });
  };
  SimNode* const node = &host->node;
  const uint64_t usual_us = rng_.Percent(5) ? rng_.Below(50 * kMillisecond) : rng_.Below(2000);
  const uint64_t disk_us = faults_.LogWriteUs(*host, usual_us);
  schedule(node->HasLogWork(), &host->log_scheduled, disk_us, [this, host, node] {
    if (!node->HasLogWork()) return;
    faults_.BeforeLogWrite(host);
    node->WriteLog();
  });
  schedule(node->HasApplyWork(), &host->apply_scheduled, rng_.Below(1000), [this, node] {
    if (!node->HasApplyWork()) return;
    node->ApplySome();
    if (node->disk().dead()) return;
    lease_clients_.CheckEnded(checker_.TakeEndedLeases());
    if (node->store().applied().position.index.value() % 64 == 0) checker_.CompareHash(*node);
  });
  schedule(node->HasReports(), &host->report_scheduled, rng_.Below(500), [node] {
    if (node->HasReports()) node->Report();
  });
  schedule(node->HasBackgroundWork(), &host->background_scheduled, rng_.Below(20 * kMillisecond),
           [node] { node->RunBackgroundWork(); });
  schedule(node->watches().HasWork(), &host->watch_scheduled, rng_.Below(1000),
           [node] { node->WorkOnWatches(); });
  schedule(node->watches().HasReads(), &host->history_scheduled, rng_.Below(20 * kMillisecond),
           [node] { node->ReadForWatches(); });
  schedule(node->HasLeaseWork(), &host->lease_scheduled, rng_.Below(1000),
           [node] { node->WorkOnLeases(); });
  if (node->scans().HasWork()) {
    // Slices are far apart, so that writes, compactions, snapshots and crashes come between them.
    const uint64_t pause_us = rng_.Below((rng_.Percent(3) ? 1000 : 30) * kMillisecond);
    schedule(true, &host->scan_scheduled, pause_us, [node] { node->WorkOnScans(); });
  }
}

}  // namespace raftkv::sim
