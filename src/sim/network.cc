// The network of a simulated cluster: late, lossy, repeating, partitioned.
#include "sim/network.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "sim/units.h"

namespace raftkv::sim {
namespace {

// If `packet` brings the committed first entries of a term, returns a copy without them. A leader may
// send such an append, but seldom does while the follower still has other entries in their place.
std::optional<Packet> WithoutEntriesOfNewTerm(const Packet& packet) {
  const raft::AppendRequest* const append = packet.append();
  if (append == nullptr || append->entries.empty() || append->commit <= append->previous.index ||
      append->entries.front().term == append->previous.term) {
    return std::nullopt;
  }
  Packet copy = packet;
  std::get<raft::AppendRequest>(std::get<raft::Message>(copy.body).body).entries.clear();
  return copy;
}

}  // namespace

bool Network::Reaches(const Host* from, const Host* to) const {
  using Part = sickness::Illness::Part;
  return !from->is_cut_off && !to->is_cut_off && !cut_.contains({from, to}) &&
         !from->Suffers(Part::kOutgoing) && !to->Suffers(Part::kIncoming);
}

void Network::Split(const std::set<const Host*>& side) {
  cut_.clear();
  for (const auto& a : world_->hosts) {
    for (const auto& b : world_->hosts) {
      if (side.contains(a.get()) != side.contains(b.get())) Cut(a.get(), b.get());
    }
  }
}

void Network::ResetConnections(Host* host) {
  const NodeId id = host->node.id();
  for (const auto& each : world_->hosts) {
    Host* const other = each.get();
    if (other == host || !other->runs() || other->cluster() != host->cluster()) continue;
    other->Later(2 * kMillisecond + world_->Latency(), [this, host, other, id] {
      if (!other->node.OnStreamEnded(id)) return;
      other->Later(world_->rng.Below(60 * kMillisecond), [this, host, other, id] {
        if (host->runs() && Reaches(other, host)) return;
        world_->Trace(other->name() + " finds the port of " + host->name() + " closed");
        other->node.OnPeerGone(id);
      });
    });
  }
}

// Keeps some forwarded writes and refusals until they can do the most harm. A random delay would
// seldom hit that moment.
bool Network::HoldBack(const Letter& letter) {
  const Plan& plan = world_->plan();
  const bool is_refusal = std::holds_alternative<RefusedWrites>(letter.packet.body);
  if (!is_refusal && !std::holds_alternative<ForwardedWrites>(letter.packet.body)) return false;
  if (plan.of(Fault::kSlowMessage) == 0 && plan.of(Fault::kTransfer) == 0) return false;
  if (!world_->RngOf(Fault::kSlowMessage).Percent(is_refusal ? 50 : 3)) return false;
  held_.push_back(letter);
  return true;
}

// When writes are forwarded in a later term, their sender gets the old refusals, and the leader gets
// the old writes.
void Network::ReleaseHeld(const Letter& sent) {
  const auto* writes = std::get_if<ForwardedWrites>(&sent.packet.body);
  if (writes == nullptr) return;
  std::erase_if(held_, [&](const Letter& held) {
    const auto* refusal = std::get_if<RefusedWrites>(&held.packet.body);
    const Term term = refusal != nullptr ? refusal->bound_to
                                         : std::get<ForwardedWrites>(held.packet.body).bound_to;
    if (term >= writes->bound_to || held.to != (refusal != nullptr ? sent.from : sent.to))
      return false;
    Deliver(world_->Latency(), held);
    return true;
  });
}

uint64_t Network::DelayOf(const Letter& letter) {
  if (!round_trip_ms.empty()) {
    return static_cast<uint64_t>(std::ceil(
        round_trip_ms[letter.from->position()][letter.to->position()] * kMillisecond / 2));
  }
  // As between real members, only entries wait behind entries.
  const raft::AppendRequest* const append = letter.packet.append();
  if (append == nullptr || !letter.to->Suffers(sickness::Illness::Part::kBandwidth))
    return world_->Latency();
  uint64_t leaves_at = std::max(world_->now(), narrow_link_free_at_);
  for (const Entry& entry : append->entries)
    leaves_at += EntryBytes(entry) * kSecond / world_->illness.bytes_per_second;
  narrow_link_free_at_ = std::min(leaves_at, world_->illness.ends_at);
  return narrow_link_free_at_ - world_->now() + kMillisecond;
}

void Network::Send(Host* from, Host* to, Packet packet) {
  ++world_->summary.messages;
  const Plan& plan = world_->plan();
  const bool is_raft = std::holds_alternative<raft::Message>(packet.body);
  const bool is_forward = std::holds_alternative<ForwardedWrites>(packet.body);
  Letter letter{from, to, to->cluster(), std::move(packet)};
  uint64_t delay = DelayOf(letter);
  if (is_forward) {
    ForwardStream& stream = forwards_[{from, to}];
    letter.number = ++stream.sent;
    stream.arrives_at = std::max(stream.arrives_at, world_->now() + delay);
    delay = stream.arrives_at - world_->now();
  }
  if (world_->is_calm) return Deliver(delay, std::move(letter));
  ReleaseHeld(letter);
  if (HoldBack(letter)) return;
  // Leaders seldom change by chance while a write is on its way to them.
  if (is_forward && world_->Strikes(Fault::kTransfer, 10)) {
    to->Later(world_->Latency(), [to] { to->node.TransferLeadership(NodeId()); });
  }
  if (world_->Strikes(Fault::kMessageLoss, plan.of(Fault::kMessageLoss))) return;
  if (world_->now() < flaky_until_ && world_->RngOf(Fault::kFlaky).Percent(50)) return;
  if (world_->Strikes(Fault::kSlowMessage, plan.of(Fault::kSlowMessage))) {
    Rng& slow = world_->RngOf(Fault::kSlowMessage);
    delay += slow.Below(slow.Percent(10) ? 10'000'000 : 500'000);
  }
  if (auto empty = WithoutEntriesOfNewTerm(letter.packet);
      empty && plan.of(Fault::kDuplicate) > 0) {
    Deliver(delay / 2, {from, to, letter.cluster, *std::move(empty)});
  }
  // Raft's messages only: a real stream repeats nothing, and a write that was forwarded twice
  // would be applied twice.
  if (is_raft && world_->Strikes(Fault::kDuplicate, plan.of(Fault::kDuplicate))) {
    Deliver(delay + world_->RngOf(Fault::kDuplicate).Below(1'000'000), letter);
  }
  Deliver(delay, std::move(letter));
}

// A message may outlive the process that it was sent to, but reaches no other member.
void Network::Deliver(uint64_t delay_us, Letter letter) {
  world_->At(delay_us, [this, letter = std::move(letter)]() mutable {
    Host* const to = letter.to;
    if (to->cluster() != letter.cluster || to->node.id() != letter.packet.to ||
        !Reaches(letter.from, to))
      return;
    if (to->is_paused()) return Deliver(to->paused_until - world_->now(), std::move(letter));
    if (const auto* writes = std::get_if<ForwardedWrites>(&letter.packet.body)) {
      // PeerService drops late writes. Those of other terms pass here, to test that the replica refuses them.
      uint64_t& delivered = forwards_[{letter.from, to}].delivered[writes->bound_to];
      if (letter.number < delivered) return;
      delivered = letter.number;
    }
    Record(letter);
    to->Do([&] { to->scheduler().Receive(std::move(letter.packet)); });
  });
}

void Network::Record(const Letter& letter) const {
  const Packet& packet = letter.packet;
  world_->AddToHash(Mix(Mix(packet.from.value(), packet.to.value()), packet.body.index()));
  const auto* message = std::get_if<raft::Message>(&packet.body);
  if (message != nullptr) world_->AddToHash(Mix(message->term.value(), message->body.index()));
  if (!world_->is_traced()) return;
  constexpr std::array kKinds{"",       "forwarded writes", "a refusal of writes",
                              "leases", "health",           "notes"};
  world_->Trace(letter.from->name() + " -> " + letter.to->name() + ": " +
                (message != nullptr ? raft::ToString(*message) : kKinds.at(packet.body.index())));
}

}  // namespace raftkv::sim
