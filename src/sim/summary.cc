#include "sim/summary.h"

#include <fmt/core.h>

#include "sim/units.h"

namespace raftkv::sim {

void ListCounts::Add(const ListCounts& other) {
  checked += other.checked;
  overtaken += other.overtaken;
  cancelled += other.cancelled;
}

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
  admission.Add(other.admission);
  leaders_named += other.leaders_named;
  leases_ended += other.leases_ended;
  lists.Add(other.lists);
  for (size_t i = 0; i < kFaultKinds; ++i) faults[i] += other.faults[i];
  for (size_t i = 0; i < bad_days.size(); ++i) bad_days[i] += other.bad_days[i];
  for (size_t i = 0; i < jobs.size(); ++i) jobs[i] += other.jobs[i];
}

std::string ToString(const RunSummary& summary) {
  std::string all = fmt::format(
      "simulated hours {:.3f}, steps {}, disk operations {}, messages {}\n"
      "entries committed {}, answers checked {}, leaders {}, state hashes compared {}\n"
      "restarts {}, starts refused after damage {}, healed after a loss {}, snapshots {}, "
      "configurations {}\n"
      "watches: events checked {}, resumed {}, compacted {}, reports of progress {}; "
      "leases ended {}\n"
      "lists: checked {}, overtaken by writes {}, begun again {}, cancelled {}; "
      "leaders of elections checked {}\n"
      "delayed: for their share {}, for their rate {}\nrefused:",
      static_cast<double>(summary.micros) / 3.6e9, summary.steps, summary.disk_operations,
      summary.messages, summary.committed, summary.acknowledged, summary.leaders,
      summary.hashes_compared, summary.restarts, summary.refused, summary.healed, summary.snapshots,
      summary.configs, summary.watches.events, summary.watches.resumed, summary.watches.compacted,
      summary.watches.progress, summary.leases_ended, summary.lists.checked,
      summary.lists.overtaken, summary.admission.scans_begun_again, summary.lists.cancelled,
      summary.leaders_named, summary.admission.writes_delayed, summary.admission.calls_delayed);
  for (size_t i = 0; i < kLimits; ++i) {
    if (const uint64_t count = summary.admission.refused[i]; count > 0)
      all += fmt::format(" {} {}", TextOf(static_cast<Limit>(i)).name, count);
  }
  all += "\nfaults:";
  for (size_t i = 0; i < kFaultKinds; ++i) {
    all += fmt::format(" {} {}", FaultName(static_cast<Fault>(i)), summary.faults[i]);
  }
  all += "\njobs:";
  for (size_t i = 0; i < kJobNames.size(); ++i)
    all += fmt::format(" {} {}", kJobNames[i], summary.jobs[i]);
  return all;
}

}  // namespace raftkv::sim
