#include "server/admission/request_shares.h"

#include <utility>

namespace raftkv::server {

inline bool RequestShares::Take(Ticket* ticket) {
  if (ticket->claim.kind == Claim::kOwn) return true;
  Room& room = rooms_[ticket->claim.kind];
  // The ledgers cost time, and only matter near a limit. What they miss below half of it can't make
  // a client that has filled the room look modest.
  const bool is_near_limit = room.requests.in_use >= limits_.requests_max / 2 ||
                             room.bytes.in_use + ticket->bytes >= bytes_limit_ / 2;
  if (is_near_limit && !TakeNearLimit(ticket)) return false;
  ++room.requests.in_use;
  room.bytes.in_use += ticket->bytes;
  return true;
}

bool RequestShares::TakeNearLimit(Ticket* ticket) {
  const Holder holder = ticket->claim.holder;
  Room& room = rooms_[ticket->claim.kind];
  const auto refuse = [this](const Count& count) {
    memory_->refusals().Note(Limit::kRequests, count.ledger.Culprit());
    return false;
  };
  if (!room.requests.ledger.Admits(holder, 1, limits_.requests_max, room.requests.in_use))
    return refuse(room.requests);
  // Below the limit, a write of any size is admitted. What it exceeds the limit by must not count as
  // taken from the reserve.
  if (ticket->bytes > 0 && room.bytes.in_use >= bytes_limit_) {
    const uint64_t reserve = ShareLedger::ReserveFor(bytes_limit_);
    if (!room.bytes.ledger.MayUseReserve(holder, ticket->bytes, reserve, room.reserve_bytes))
      return refuse(room.bytes);
    ticket->uses_byte_reserve = true;
    room.reserve_bytes += ticket->bytes;
  }
  ticket->is_in_ledger = true;
  room.requests.ledger.Add(holder, 1);
  room.bytes.ledger.Add(holder, ticket->bytes);
  return true;
}

void RequestShares::Release(const Ticket& ticket) {
  if (ticket.claim.kind == Claim::kOwn) return;
  Room& room = rooms_[ticket.claim.kind];
  --room.requests.in_use;
  room.bytes.in_use -= ticket.bytes;
  if (!ticket.is_in_ledger) return;
  if (ticket.uses_byte_reserve) room.reserve_bytes -= ticket.bytes;
  room.requests.ledger.Remove(ticket.claim.holder, 1);
  room.bytes.ledger.Remove(ticket.claim.holder, ticket.bytes);
}

std::optional<RequestShares::Ticket> RequestShares::TakeMemory(MemoryBudget* memory,
                                                               const Claim& claim,
                                                               const ReplicaWrite& write) {
  constexpr size_t kTinyBytes = 256;
  Ticket ticket{claim, write.id, static_cast<uint32_t>(write.command.size())};
  if (memory->AddWrite(ticket.bytes) || claim.kind == Claim::kOwn) return ticket;
  // Their number is limited, so these take little.
  if (claim.kind == Claim::kVital && ticket.bytes <= kTinyBytes) return ticket;
  ticket.uses_memory_reserve =
      memory->TakeReserve(claim.holder, MemoryBudget::kCopiesOfAWrite * ticket.bytes);
  if (ticket.uses_memory_reserve) return ticket;
  memory->RemoveWrite(ticket.bytes);
  memory->CountRefusal(MemoryBudget::kWrites, claim.holder);
  return std::nullopt;
}

void RequestShares::ReleaseMemory(const Ticket& ticket) {
  memory_->RemoveWrite(ticket.bytes);
  if (ticket.uses_memory_reserve)
    memory_->ReturnReserve(ticket.claim.holder, MemoryBudget::kCopiesOfAWrite * ticket.bytes);
}

std::optional<RequestShares::Ticket> RequestShares::AdmitRead(const Claim& claim) {
  Ticket ticket{claim};
  if (Take(&ticket)) return ticket;
  ++refused_;
  return std::nullopt;
}

std::optional<RequestShares::Ticket> RequestShares::AdmitWrite(std::optional<Ticket> with_memory) {
  if (with_memory && Take(&*with_memory)) return with_memory;
  if (with_memory) ReleaseMemory(*with_memory);
  ++refused_;
  return std::nullopt;
}

void RequestShares::EndWrite(const Ticket& ticket, bool has_failed, Time now) {
  Release(ticket);
  ReleaseMemory(ticket);
  if (ticket.claim.kind == Claim::kOwn) return;
  Room& room = rooms_[ticket.claim.kind];
  if (!has_failed) room.last_success = now;
  room.window.OnEnd(ticket.write, room.window.CostOf(ticket.bytes), has_failed, now);
}

void RequestShares::Keep(const Ticket& ticket, ReplicaWrite write) {
  ++delayed_;
  Room& room = rooms_[ticket.claim.kind];
  Holder holder = ticket.claim.holder;
  if (write.connection != 0) {
    KeptOfConnection& kept = kept_[write.connection];
    if (kept.writes++ == 0) kept.holder = holder;
    holder = kept.holder;
  }
  room.waiting.Push(holder, room.window.CostOf(ticket.bytes), std::move(write));
}

void RequestShares::Unkeep(const ReplicaWrite& write) {
  const auto kept = kept_.find(write.connection);
  if (kept != kept_.end() && --kept->second.writes == 0) kept_.erase(kept);
}

std::optional<ReplicaWrite> RequestShares::NextWrite(Time now) {
  for (Room& room : rooms_) {
    if (room.waiting.empty()) continue;
    const uint64_t cost = room.waiting.front_cost();
    if (!room.window.HasRoomFor(cost)) continue;
    ReplicaWrite write = room.waiting.Pop();
    Unkeep(write);
    write.deadline = std::max(write.deadline, room.last_success + timeout_);
    room.window.OnBegin(write.id, cost, now);
    return write;
  }
  return std::nullopt;
}

std::vector<ReplicaWrite> RequestShares::TakeKept(bool takes_all, Time now) {
  std::vector<ReplicaWrite> taken;
  for (Room& room : rooms_) {
    const bool stands_still = room.last_success + timeout_ <= now;
    const auto is_over = [&](const ReplicaWrite& write) {
      const bool has_left = write.client_left != nullptr && *write.client_left;
      return takes_all || (write.deadline <= now && (stands_still || has_left));
    };
    for (ReplicaWrite& write : room.waiting.TakeIf(is_over)) {
      Unkeep(write);
      // It ends as all others do, with EndWrite.
      room.window.OnBegin(write.id, room.window.CostOf(write.command.size()), now);
      taken.push_back(std::move(write));
    }
  }
  return taken;
}

}  // namespace raftkv::server
