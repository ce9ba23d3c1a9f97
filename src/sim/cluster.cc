#include "sim/cluster.h"

#include <utility>

#include "sim/judges/history_judge.h"

namespace raftkv::sim {
namespace {

std::vector<Host*> HostsAt(const World& world, int site) {
  std::vector<Host*> found;
  for (const auto& host : world.hosts) {
    if (host->site() == site) found.push_back(host.get());
  }
  return found;
}

}  // namespace

Cluster::Cluster(World* world, int home, const Membership& first)
    : site(home),
      checker(first),
      hosts(HostsAt(*world, home), this),
      requests(world),
      keys(world, hosts, &requests, &checker),
      watches(world, hosts, &checker.history()),
      leases(world, hosts, &requests),
      lists(world, hosts, &requests, &checker.history()),
      limited(world, hosts, &requests),
      world_(world) {
  if (site != 0) return;  // A twin gets only the writes of its Site.
  keys.Start();
  watches.Start();
  leases.Start();
  lists.Start();
  limited.Start();
}

void Cluster::TakeOutput(Host* host) {
  for (Answer& answer : host->node.TakeAnswers()) {
    if (answer.status.ok()) world_->histories->OnAcknowledged(answer.request);
    requests.GiveAnswer(std::move(answer));
  }
  for (WatchOutput& output : host->node.services().front().TakeWatchOutput())
    watches.TakeOutput(host, std::move(output));
}

void Cluster::AfterApply(const SimNode& node) {
  leases.CheckEnded(checker.TakeEndedLeases());
  if (node.store().applied().position.index.value() % 64 != 0) return;
  // Damage that only this check meets must not end the node.
  if (!world_->running->truth()->is_rotten && !world_->plan().has_old_copies)
    checker.CompareHash(node);
}

void Cluster::StopClients() {
  keys.Stop();
  watches.Stop();
  leases.Stop();
  lists.Stop();
  limited.Stop();
}

std::string Cluster::Unfinished() const {
  if (keys.AreBusy()) return "a client waits";
  if (lists.AreBusy()) return "a scan never ends";
  if (checker.history().leases() > 0) return "a lease never ends";
  return watches.AreServed() ? "" : "a watch waits:" + watches.ToString();
}

}  // namespace raftkv::sim
