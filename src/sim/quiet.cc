// The end of a run: the faults stop, and everyone must come to agree.
#include <fmt/core.h>

#include "sim/cluster.h"
#include "sim/units.h"

namespace raftkv::sim {
void Cluster::Heal() {
  Trace("the faults stop");
  calm_ = true;
  faults_.Heal();
  for (const auto& host : hosts_) {
    if (host->node.up() || host->lost) continue;
    ++host->epoch;  // in place of the start that was planned
    At(0, [this, host = host.get()] { Start(host); });
  }
}

// Everyone who is a member, and up, has applied all there is, under one leader.
bool Cluster::HasConverged() {
  const Host* const leader = hosts_.Leader();
  if (leader == nullptr) return false;
  const raft::Core& core = leader->node.core();
  if (core.commit() != core.last_index() || core.commit() < checker_.committed()) return false;
  for (const auto& host : hosts_) {
    if (host->lost || !core.membership().Contains(host->node.id())) continue;
    if (!host->node.up()) return false;
    const raft::Core& other = host->node.core();
    if (other.term() != core.term() || other.applied() != core.last_index()) return false;
    // Whoever lost what it had acknowledged has it again, and knows that.
    if (other.acknowledged().lost()) return false;
  }
  return true;
}

// First with the clients at work, who must get answers; then without, to come to rest.
void Cluster::Converge() {
  // The longest election takes two timeouts; lost votes and split ones cost a few more, and a node
  // whose disk failed comes back within seconds.
  const uint64_t elections = 20;
  const uint64_t patience =
      now_ + 30 * kSecond + elections * 2 * plan_.node.raft.election_ticks * 2 * plan_.tick_us;
  const uint64_t answered = checker_.acknowledged();
  while (checker_.acknowledged() < answered + 3) {
    if (now_ > patience) throw Stuck("no client was answered after the faults had stopped");
    StepOnce();
  }
  kv_clients_.Stop();
  watch_clients_.Stop();
  lease_clients_.Stop();
  list_clients_.Stop();
  while (kv_clients_.AreBusy() || list_clients_.AreBusy() || !HasConverged() ||
         !watch_clients_.AreServed() || checker_.history().leases() > 0 || backups_.IsBehind() ||
         IsHealing()) {
    if (now_ > patience + 120 * kSecond) {
      std::string state;
      for (const auto& host : hosts_) {
        state += " " + host->node.name();
        if (!host->node.up()) {
          state += host->lost ? " lost;" : " down;";
          continue;
        }
        const raft::Core& core = host->node.core();
        state +=
            fmt::format(" {} term {} last {} commit {} applied {}", raft::RoleName(core.role()),
                        core.term().value(), core.last_index().value(), core.commit().value(),
                        core.applied().value());
        state += core.acknowledged().lost() ? " lacking entries;" : ";";
      }
      state += " " + std::to_string(checker_.history().leases()) + " leases;";
      if (list_clients_.AreBusy()) state += " a scan never ends;";
      if (backups_.IsBehind()) state += " the backup is behind;";
      if (IsHealing()) state += " a healed node does not vote;";
      state += watch_clients_.ToString();
      throw Stuck("the nodes did not come to agree after the faults had stopped:" + state);
    }
    StepOnce();
  }
}

void Cluster::CheckQuiet() {
  const Membership members = hosts_.Leader()->node.core().membership();
  for (const auto& host : hosts_) {
    if (!host->node.up() || !members.Contains(host->node.id())) continue;
    summary_.healed += host->was_short;
    // What rotted where nobody has looked yet is found now.
    Do(host.get(), [&] {
      checker_.CheckState(host->node);
      checker_.CompareHash(host->node);
    });
  }
  RestartAll(members);
}

// What is on the disks once more, without what is in memory: the power goes everywhere at once.
void Cluster::RestartAll(const Membership& members) {
  for (const auto& host : hosts_) {
    if (host->node.up()) Crash(host.get(), CrashKind::kPower, 0);
  }
  for (const auto& host : hosts_) {
    if (host->lost) continue;
    Start(host.get());
    // Who is no member may have entries that nobody has told it are void.
    if (!host->node.up() || !members.Contains(host->node.id())) continue;
    Do(host.get(), [&] { checker_.CheckLog(host->node); });
  }
}

}  // namespace raftkv::sim
