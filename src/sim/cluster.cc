#include "sim/cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "sim/host.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

// Faults, watches and leases each have random numbers of their own. These two came after the first
// kinds of faults, and later kinds after these, so that runs stay what they were.
constexpr size_t kWatchNumbers = 25;
constexpr size_t kLeaseNumbers = 26;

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
  for (size_t i = 0; i < kFaultKinds; ++i) faults[i] += other.faults[i];
}

std::string ToString(const RunSummary& summary) {
  std::string all = fmt::format(
      "simulated hours {:.3f}, steps {}, disk operations {}, messages {}\n"
      "entries committed {}, answers checked {}, leaders {}, state hashes compared {}\n"
      "restarts {}, starts refused after a harsh loss {}, healed after a loss {}, snapshots {}, "
      "configurations {}\n"
      "watches: events checked {}, resumed {}, compacted {}, reports of progress {}; "
      "leases ended {}\nfaults:",
      static_cast<double>(summary.micros) / 3.6e9, summary.steps, summary.disk_operations,
      summary.messages, summary.committed, summary.acknowledged, summary.leaders,
      summary.hashes_compared, summary.restarts, summary.refused, summary.healed, summary.snapshots,
      summary.configs, summary.watches.events, summary.watches.resumed, summary.watches.compacted,
      summary.watches.progress, summary.leases_ended);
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
      watch_rng_(plan.seed * 1000003 + kWatchNumbers),
      lease_rng_(plan.seed * 1000003 + kLeaseNumbers) {
  SeedRocksDb(static_cast<uint32_t>(rng_.Next()));
  for (size_t i = 0; i < kFaultKinds; ++i) {
    fault_rngs_.emplace_back(plan.seed * 1000003 + (i < kWatchNumbers ? i : i + 2));
  }
  for (size_t i = 1; i <= plan.nodes + plan.spares; ++i) {
    const NodeId id(i);
    hosts_.push_back(std::make_unique<Host>(id, plan.node, rng_.Next(), &checker_));
    Host* const host = hosts_.back().get();
    host->tick_us = plan.tick_us;
    if (const uint64_t skew = plan.of(Fault::kSkew); skew > 0) {
      Rng& rng = RngOf(Fault::kSkew);
      host->tick_us = plan.tick_us * (100 - skew + rng.Below(2 * skew + 1)) / 100;
      Happened(Fault::kSkew);
    }
  }
}

Cluster::~Cluster() = default;

RunSummary Cluster::Run() {
  for (const auto& host : hosts_) Start(host.get());
  StartClients();
  StartWatchers();
  StartLeaseHolders();
  ScheduleFaults();
  while (summary_.steps < plan_.steps) StepOnce();
  Heal();
  Converge();
  CheckQuiet();
  return summary();
}

RunSummary Cluster::summary() const {
  RunSummary summary = summary_;
  summary.micros = now_;
  summary.committed = checker_.committed().value();
  summary.acknowledged = checker_.acknowledged();
  summary.hashes_compared = checker_.hashes_compared();
  summary.leaders = checker_.leaders();
  summary.watches = watch_counts_;
  for (const auto& host : hosts_) {
    summary.disk_operations += host->node.disk().trace().operations;
    summary.hash = Mix(summary.hash, host->node.disk().trace().hash);
  }
  return summary;
}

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
  summary_.hash = Mix(summary_.hash, event.time);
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

// Runs something on a node that is up, and what follows from it.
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

Cluster::Host* Cluster::HostOf(NodeId id) {
  return id.none() || id.value() > hosts_.size() ? nullptr : hosts_[id.value() - 1].get();
}

Cluster::Host* Cluster::Leader() {
  Host* leader = nullptr;
  for (const auto& host : hosts_) {
    if (!host->node.up() || host->node.core().role() != raft::Role::kLeader) continue;
    if (leader == nullptr || host->node.core().term() > leader->node.core().term()) {
      leader = host.get();
    }
  }
  return leader;
}

Cluster::Host* Cluster::RunningLeader() {
  Host* const leader = Leader();
  return leader == nullptr || leader->paused_until > now_ ? nullptr : leader;
}

bool Cluster::IsMember(const Host& host) {
  const Host* const leader = Leader();
  return leader != nullptr && leader->node.core().membership().Contains(host.node.id());
}

void Cluster::Start(Host* host) {
  if (host->lost || host->node.up() || !MayCreateDatabase(host)) return;
  SetClocks(host);
  const Membership none;
  const bool member = first_members_.Contains(host->node.id());
  // Starts are seldom, too, and what one leaves half done is the next one's to understand.
  if (plan_.of(Fault::kMidIo) > 0 && !calm_ && RngOf(Fault::kMidIo).Percent(20)) {
    Happened(Fault::kMidIo);
    host->node.disk().KillAfter(RngOf(Fault::kMidIo).Below(100));
  }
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
    if (!by_fault && (!host->at_risk || host->must_start || !is_refusal)) {
      throw Crashed(host->node.name() + " refuses to start: " + status.ToString());
    }
    if (!by_fault) {
      Trace(host->node.name() + " lost: " + status.message());
      ++summary_.refused;
      host->lost = true;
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
  host->must_start = false;
  Maintain(host);
  Do(host, [] {});
}

// Takes a node down, for some time.
void Cluster::Crash(Host* host, CrashKind kind, uint64_t down_us) {
  Trace(host->node.name() + " crashes");
  host->node.Crash(kind);
  ++host->epoch;
  host->paused_until = 0;
  host->wake_at = UINT64_MAX;
  host->disk_failed = false;
  host->log_scheduled = host->apply_scheduled = false;
  host->report_scheduled = host->background_scheduled = false;
  host->watch_scheduled = host->history_scheduled = host->lease_scheduled = false;
  for (const auto& client : watch_clients_) {
    if (client->host == host) EndStream(client.get(), client->stream);
  }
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
    ++summary_.refused;
    Crash(host, CrashKind::kProcess, 0);
    host->lost = true;
    return;
  }
  if (!FailedByFault(*host)) {
    throw Crashed(host->node.name() + " ended: " + why);
  }
  // After a failed disk operation the process ends and the machine goes on, or not.
  const bool machine_goes_on = !by_power && rng_.Percent(50);
  const CrashKind kind = machine_goes_on ? CrashKind::kProcess : CrashKind::kPower;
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
      if (plan_.cuts_log && rng_.Percent(60)) host->node.CutLog();
      host->node.DeleteLeftovers();
      if (plan_.of(Fault::kLostTail) > 0 && rng_.Percent(30)) {
        host->copy = host->node.disk().CopyOf(SimNode::kDatabase);
      }
      Maintain(host);
    });
  }
}

void Cluster::GiveAnswer(Answer answer) {
  At(Latency(), [this, answer = std::move(answer)] {
    const auto it = requests_.find(answer.request);
    if (it == requests_.end()) return;
    const auto take = std::move(it->second);
    requests_.erase(it);
    take(answer);
  });
}

// What a node has left for others to do.
void Cluster::Collect(Host* host) {
  for (Packet& packet : host->node.TakeOutbox()) Send(std::move(packet));
  for (Answer& answer : host->node.TakeAnswers()) GiveAnswer(std::move(answer));
  for (WatchOutput& output : host->node.watches().TakeOutput()) {
    TakeWatchOutput(host, std::move(output));
  }
  for (const NodeId to : host->node.TakeSnapshotsWanted()) SendSnapshot(host, to);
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
  uint64_t disk_us = rng_.Percent(5) ? rng_.Below(50 * kMillisecond) : rng_.Below(2000);
  if (now_ < host->slow_until) disk_us = RngOf(Fault::kSlowDisk).Below(3000 * kMillisecond);
  schedule(node->HasLogWork(), &host->log_scheduled, disk_us, [this, host, node] {
    if (!node->HasLogWork()) return;
    // Such writes are seldom, so that the power must be made to go just then.
    if (plan_.of(Fault::kMidIo) > 0 && !calm_ && node->HasRemovalWork() &&
        RngOf(Fault::kMidIo).Percent(50)) {
      Happened(Fault::kMidIo);
      host->node.disk().KillAfter(RngOf(Fault::kMidIo).Below(10));
    }
    node->WriteLog();
  });
  schedule(node->HasApplyWork(), &host->apply_scheduled, rng_.Below(1000), [this, node] {
    if (!node->HasApplyWork()) return;
    node->ApplySome();
    if (node->disk().dead()) return;
    CheckEndedLeases();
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
}

}  // namespace raftkv::sim
