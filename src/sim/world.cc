#include "sim/world.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/host/threads.h"
#include "sim/judges/backup_judge.h"
#include "sim/judges/history_judge.h"
#include "sim/judges/loss_judge.h"
#include "sim/machine/seams.h"
#include "sim/network.h"

namespace raftkv::sim {

World::World(const Plan& plan, bool trace)
    : rng(Mix(plan.seed, 1)),
      make_scheduler([this](Host* host) { return std::make_unique<Threads>(this, host); }),
      network(std::make_unique<Network>(this)),
      histories(std::make_unique<HistoryJudge>(this)),
      losses(std::make_unique<LossJudge>(this)),
      backups(std::make_unique<BackupJudge>(this)),
      plan_(plan),
      trace_(trace) {
  SeedRocksDb(static_cast<uint32_t>(rng.Next()));
  // A scan of a checkpoint makes RocksDB start the idle threads of its default environment. That must
  // not happen within a node, where a new thread is run to its end (machine/seams.cc).
  for (const auto pool : {rocksdb::Env::LOW, rocksdb::Env::HIGH}) {
    rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(4, pool);
  }
  while (fault_rngs_.size() < kFaultKinds) fault_rngs_.emplace_back(rng.Next());
}

World::~World() { hosts.clear(); }  // Their processes use the rest while they end.

void World::RunFor(uint64_t span_us) {
  const uint64_t end = now() + span_us;
  while (!events_.empty() && events_.begin()->first <= end) {
    const auto event = events_.extract(events_.begin());
    summary.micros = event.key();
    ++summary.steps;
    AddToHash(event.key());
    event.mapped()();
  }
  summary.micros = end;
}

bool World::RunUntil(const std::function<bool()>& is_done, uint64_t patience_us) {
  for (const uint64_t begin = now(); !is_done(); RunFor(50 * kMillisecond)) {
    if (now() - begin >= patience_us) return false;
  }
  return true;
}

bool World::Strikes(Fault fault, uint64_t percent) {
  if (is_calm || plan_.of(fault) == 0 || !RngOf(fault).Percent(percent)) return false;
  Count(fault);
  return true;
}

RunSummary World::Summarize() const {
  RunSummary all = summary;
  for (const auto& host : hosts) all.admission.Add(host->node.admission_counts());
  for (const auto& [id, cluster] : histories->clusters()) {
    all.committed += cluster->checker.committed().value();
    all.acknowledged += cluster->checker.acknowledged();
    all.hashes_compared += cluster->checker.hashes_compared();
    all.leaders += cluster->checker.leaders();
  }
  for (const auto& host : hosts) {
    all.disk_operations += host->node.disk().trace().operations;
    all.hash = Mix(all.hash, host->node.disk().trace().hash);
  }
  return all;
}

void World::Trace(const std::string& event) const {
  if (trace_) fmt::print("{:12.6f} {}\n", static_cast<double>(now()) / 1e6, event);
}

std::vector<Host*> World::AddSite(int site) {
  start::Flags flags = plan_.start;
  flags.data_dir = SimNode::kDirectory;
  flags.cluster = SimNode::kCluster;
  for (size_t i = 1; i <= plan_.nodes; ++i) {
    flags.members.push_back(
        {NodeId(i), fmt::format("n{}", i), {fmt::format("http://n{}.site{}:2380", i, site)}});
  }
  std::vector<Host*> added;
  for (const start::ClusterMember& member : flags.members) {
    flags.id = member.id;
    flags.name = member.name;
    flags.peer_urls = member.peer_urls;
    added.push_back(hosts.emplace_back(std::make_unique<Host>(this, site, flags)).get());
    added.back()->SwitchOn();
  }
  return added;
}

Host* World::HostAt(const std::string& peer_url) const {
  const auto found = std::ranges::find(hosts, peer_url, &Host::url);
  return found == hosts.end() ? nullptr : found->get();
}

}  // namespace raftkv::sim
