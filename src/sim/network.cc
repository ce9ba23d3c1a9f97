// The network of a simulated cluster: late, lossy, repeating, partitioned.
#include <memory>
#include <utility>

#include "sim/host.h"
#include "sim/units.h"

namespace raftkv::sim {
uint64_t Cluster::Latency() { return rng_.Between(100, 2000); }

void Cluster::Send(Packet packet) {
  ++summary_.messages;
  const std::pair<NodeId, NodeId> link{packet.from, packet.to};
  uint64_t delay = Latency();
  if (!calm_) {
    if (!Reaches(link.first, link.second)) return;
    if (RngOf(Fault::kMessageLoss).Percent(plan_.of(Fault::kMessageLoss))) {
      Happened(Fault::kMessageLoss);
      return;
    }
    if (now_ < flaky_until_ && RngOf(Fault::kFlaky).Percent(50)) return;
    Rng& slow = RngOf(Fault::kSlowMessage);
    if (slow.Percent(plan_.of(Fault::kSlowMessage))) {
      Happened(Fault::kSlowMessage);
      delay += slow.Below(slow.Percent(10) ? 10'000'000 : 500'000);
    }
    // Raft's messages only: a real stream repeats nothing, and a write that was forwarded twice
    // would be applied twice.
    if (std::holds_alternative<raft::Message>(packet.body) &&
        RngOf(Fault::kDuplicate).Percent(plan_.of(Fault::kDuplicate))) {
      Happened(Fault::kDuplicate);
      At(delay + RngOf(Fault::kDuplicate).Below(1'000'000),
         [this, copy = packet]() mutable { Deliver(std::move(copy)); });
    }
  }
  At(delay, [this, packet = std::move(packet)]() mutable { Deliver(std::move(packet)); });
}

void Cluster::Deliver(Packet packet) {
  Host* const to = HostOf(packet.to);
  if (to == nullptr || !to->node.up() || !Reaches(packet.from, packet.to)) return;
  if (to->paused_until > now_) {
    On(to, to->paused_until - now_, [to, packet = std::move(packet)] { to->node.Receive(packet); });
    return;
  }
  summary_.hash = Mix(Mix(summary_.hash, packet.from.value()), packet.to.value());
  summary_.hash = Mix(summary_.hash, packet.body.index());
  if (const auto* message = std::get_if<raft::Message>(&packet.body)) {
    summary_.hash = Mix(Mix(summary_.hash, message->term.value()), message->body.index());
    if (trace_) Trace(raft::ToString(*message));
  } else if (trace_) {
    const char* const what =
        std::holds_alternative<RefusedWrites>(packet.body) ? " refuses forwarded writes"
        : std::holds_alternative<LeaseFrame>(packet.body)  ? " asks or answers about leases"
                                                           : " forwards writes";
    Trace(std::to_string(packet.from.value()) + "->" + std::to_string(packet.to.value()) + what);
  }
  Do(to, [to, &packet] { to->node.Receive(std::move(packet)); });
}

// Made after a while, on its way for a while, and answered to the sender, all of which may fail.
void Cluster::SendSnapshot(Host* from, NodeId to) {
  const auto report = [this, from, to](Index last) {
    On(from, Latency(), [from, to, last] { from->node.OnSnapshotSent(to, last); });
  };
  On(from, rng_.Between(1000, 100'000), [this, from, to, report] {
    StatusOr<SnapshotData> data = from->node.MakeSnapshot(++last_snapshot_);
    if (!data.ok()) {
      if (data.status().code() != Code::kFailedPrecondition) {
        throw DiskFailed(data.status().message());
      }
      report(Index());
      return;
    }
    const bool lost = !Reaches(from->node.id(), to) ||
                      (!calm_ && RngOf(Fault::kMessageLoss).Percent(plan_.of(Fault::kMessageLoss)));
    Host* const receiver = HostOf(to);
    if (lost || receiver == nullptr || !receiver->node.up()) {
      report(Index());
      return;
    }
    Trace("snapshot to " + std::to_string(data->last.value()) + " for node " +
          std::to_string(to.value()));
    // Should the receiver crash meanwhile, the sender must hear that it failed.
    At(rng_.Between(1000, 500'000), [this, from, receiver, epoch = receiver->epoch, report,
                                     snapshot = std::make_shared<SnapshotData>(*std::move(data))] {
      if (receiver->epoch != epoch || !receiver->node.up()) {
        report(Index());
        return;
      }
      Do(receiver, [this, from, receiver, report, snapshot] {
        const Status taken = receiver->node.TakeSnapshot(from->node.id(), *snapshot);
        if (!taken.ok()) {
          report(Index());
          throw DiskFailed("taking a snapshot in: " + taken.message());
        }
        ++summary_.snapshots;
        report(snapshot->last);
      });
    });
  });
}

}  // namespace raftkv::sim
