// The network of a simulated cluster: late, lossy, repeating, partitioned.
#include "sim/network.h"

#include <memory>
#include <optional>
#include <utility>

#include "sim/units.h"

namespace raftkv::sim {
namespace {

// If `packet` brings the committed first entries of a term, returns a copy without them. A leader may
// send such an append, but seldom does while the follower still has other entries in their place.
std::optional<Packet> WithoutEntriesOfNewTerm(const Packet& packet) {
  const auto* message = std::get_if<raft::Message>(&packet.body);
  const auto* append =
      message != nullptr ? std::get_if<raft::AppendRequest>(&message->body) : nullptr;
  if (append == nullptr || append->entries.empty() || append->commit <= append->previous.index ||
      append->entries.front().term == append->previous.term) {
    return std::nullopt;
  }
  Packet copy = packet;
  std::get<raft::AppendRequest>(std::get<raft::Message>(copy.body).body).entries.clear();
  return copy;
}

}  // namespace

uint64_t Network::Latency() { return rng_->Between(100, 2000); }

void Network::Split(const std::set<NodeId>& side) {
  cut_.clear();
  for (const auto& a : hosts_) {
    for (const auto& b : hosts_) {
      if (side.contains(a->node.id()) != side.contains(b->node.id())) {
        cut_.insert({a->node.id(), b->node.id()});
      }
    }
  }
}

void Network::ResetConnections(Host* host) {
  const NodeId id = host->node.id();
  for (const auto& each : hosts_) {
    Host* const other = each.get();
    if (other == host) continue;
    world_->On(other, 2 * kMillisecond + Latency(), [this, host, other, id] {
      if (!other->node.OnStreamEnded(id)) return;
      world_->On(other, rng_->Below(60 * kMillisecond), [this, host, other, id] {
        if (host->node.up() && Reaches(other->node.id(), id)) return;
        world_->Trace(other->node.name() + " finds the port of " + host->node.name() + " closed");
        other->node.OnPeerGone(id);
      });
    });
  }
}

// Keeps some forwarded writes and refusals until they can do the most harm. A random delay would
// seldom hit that moment.
bool Network::HoldBack(const Packet& packet) {
  const bool is_refusal = std::holds_alternative<RefusedWrites>(packet.body);
  if (!is_refusal && !std::holds_alternative<ForwardedWrites>(packet.body)) return false;
  if (plan_.of(Fault::kSlowMessage) == 0 && plan_.of(Fault::kTransfer) == 0) return false;
  if (!dice_->RngOf(Fault::kSlowMessage).Percent(is_refusal ? 50 : 3)) return false;
  held_.push_back(packet);
  return true;
}

// When writes are forwarded in a later term, their sender gets the old refusals, and the leader gets
// the old writes.
void Network::ReleaseHeld(const Packet& sent) {
  const auto* writes = std::get_if<ForwardedWrites>(&sent.body);
  if (writes == nullptr) return;
  std::erase_if(held_, [&](const Packet& held) {
    const auto* refusal = std::get_if<RefusedWrites>(&held.body);
    const Term term =
        refusal != nullptr ? refusal->bound_to : std::get<ForwardedWrites>(held.body).bound_to;
    if (term >= writes->bound_to || held.to != (refusal != nullptr ? sent.from : sent.to))
      return false;
    world_->At(Latency(), [this, held] { Deliver(held); });
    return true;
  });
}

void Network::Send(Packet packet) {
  ++messages_sent_;
  const std::pair<NodeId, NodeId> link{packet.from, packet.to};
  uint64_t delay = Latency();
  if (!world_->is_calm()) {
    if (!Reaches(link.first, link.second)) return;
    ReleaseHeld(packet);
    if (HoldBack(packet)) return;
    // Leaders seldom change by chance while a write is on its way to them.
    if (plan_.of(Fault::kTransfer) > 0 && std::holds_alternative<ForwardedWrites>(packet.body) &&
        dice_->RngOf(Fault::kTransfer).Percent(10)) {
      dice_->Happened(Fault::kTransfer);
      Host* const leader = hosts_.Find(packet.to);
      world_->On(leader, Latency(), [leader] { leader->node.TransferLeadership(NodeId()); });
    }
    if (dice_->RngOf(Fault::kMessageLoss).Percent(plan_.of(Fault::kMessageLoss))) {
      dice_->Happened(Fault::kMessageLoss);
      return;
    }
    if (world_->now() < flaky_until_ && dice_->RngOf(Fault::kFlaky).Percent(50)) return;
    Rng& slow = dice_->RngOf(Fault::kSlowMessage);
    if (slow.Percent(plan_.of(Fault::kSlowMessage))) {
      dice_->Happened(Fault::kSlowMessage);
      delay += slow.Below(slow.Percent(10) ? 10'000'000 : 500'000);
    }
    if (auto empty = WithoutEntriesOfNewTerm(packet); empty && plan_.of(Fault::kDuplicate) > 0) {
      world_->At(delay / 2,
                 [this, copy = *std::move(empty)]() mutable { Deliver(std::move(copy)); });
    }
    // Raft's messages only: a real stream repeats nothing, and a write that was forwarded twice
    // would be applied twice.
    if (std::holds_alternative<raft::Message>(packet.body) &&
        dice_->RngOf(Fault::kDuplicate).Percent(plan_.of(Fault::kDuplicate))) {
      dice_->Happened(Fault::kDuplicate);
      world_->At(delay + dice_->RngOf(Fault::kDuplicate).Below(1'000'000),
                 [this, copy = packet]() mutable { Deliver(std::move(copy)); });
    }
  }
  world_->At(delay, [this, packet = std::move(packet)]() mutable { Deliver(std::move(packet)); });
}

void Network::Deliver(Packet packet) {
  Host* const to = hosts_.Find(packet.to);
  if (to == nullptr || !to->node.up() || !Reaches(packet.from, packet.to)) return;
  if (to->paused_until > world_->now()) {
    world_->On(to, to->paused_until - world_->now(),
               [to, packet = std::move(packet)] { to->node.Receive(packet); });
    return;
  }
  world_->AddToHash(packet.from.value());
  world_->AddToHash(packet.to.value());
  world_->AddToHash(packet.body.index());
  if (const auto* message = std::get_if<raft::Message>(&packet.body)) {
    world_->AddToHash(message->term.value());
    world_->AddToHash(message->body.index());
    if (world_->is_traced()) world_->Trace(raft::ToString(*message));
  } else if (const auto* note = std::get_if<server::HealthNote>(&packet.body)) {
    world_->Trace(std::to_string(packet.from.value()) + "->" + std::to_string(packet.to.value()) +
                  " says that it is " + std::string(NameOf(note->state)));
  } else if (world_->is_traced()) {
    const char* const what =
        std::holds_alternative<RefusedWrites>(packet.body) ? " refuses forwarded writes"
        : std::holds_alternative<LeaseFrame>(packet.body)  ? " asks or answers about leases"
                                                           : " forwards writes";
    world_->Trace(std::to_string(packet.from.value()) + "->" + std::to_string(packet.to.value()) +
                  what);
  }
  world_->Do(to, [to, &packet] { to->node.Receive(std::move(packet)); });
}

// Made after a while, on its way for a while, and answered to the sender, all of which may fail.
void Network::SendSnapshot(Host* from, NodeId to) {
  const auto report = [this, from, to](Index last) {
    world_->On(from, Latency(), [from, to, last] { from->node.OnSnapshotSent(to, last); });
  };
  world_->On(from, rng_->Between(1000, 100'000), [this, from, to, report] {
    StatusOr<SnapshotData> data = from->node.MakeSnapshot(++last_snapshot_);
    if (!data.ok()) {
      if (data.status().code() != Code::kFailedPrecondition) {
        throw DiskFailed(data.status().message());
      }
      report(Index());
      return;
    }
    const bool lost = !Reaches(from->node.id(), to) ||
                      (!world_->is_calm() &&
                       dice_->RngOf(Fault::kMessageLoss).Percent(plan_.of(Fault::kMessageLoss)));
    Host* const receiver = hosts_.Find(to);
    if (lost || receiver == nullptr || !receiver->node.up()) {
      report(Index());
      return;
    }
    world_->Trace("snapshot to " + std::to_string(data->last.value()) + " for node " +
                  std::to_string(to.value()));
    const auto snapshot = std::make_shared<SnapshotData>(*std::move(data));
    const uint64_t delay = rng_->Between(1000, 500'000);
    // Should the receiver crash meanwhile, the sender must hear that it failed.
    world_->At(delay, [this, from, receiver, epoch = receiver->epoch, report, snapshot] {
      if (receiver->epoch != epoch || !receiver->node.up()) {
        report(Index());
        return;
      }
      world_->Do(receiver, [this, from, receiver, report, snapshot] {
        const Status taken = receiver->node.TakeSnapshot(from->node.id(), *snapshot);
        if (!taken.ok()) {
          report(Index());
          throw DiskFailed("taking a snapshot in: " + taken.message());
        }
        ++snapshots_delivered_;
        report(snapshot->last);
      });
    });
  });
}

}  // namespace raftkv::sim
