#include "server/admission/rooms/turns.h"

#include <utility>

namespace raftkv::server {

Turns::Ticket::~Ticket() {
  if (!has_turn_) {
    *place_ = nullptr;
    if (turns_->queue_.size() > 2 * --turns_->waiting_)
      turns_->queue_.TakeIf([](const auto& place) { return *place == nullptr; });
    return;
  }
  --turns_->taken_;
  turns_->GiveTurns();
}

std::shared_ptr<Turns::Ticket> Turns::Ask(std::function<void()> on_turn, Holder holder) {
  auto ticket = std::make_shared<Ticket>(this);
  if (taken_ < at_once_ && (is_paused_ ? may_pass_(holder.client) : !has_waiting())) {
    Give(ticket.get());
  } else {
    ticket->on_turn_ = std::move(on_turn);
    ticket->place_ = std::make_shared<Ticket*>(ticket.get());
    queue_.Push(holder, /*cost=*/1, ticket->place_);
    ++waiting_;
  }
  return ticket;
}

void Turns::Resize(size_t at_once) {
  at_once_ = at_once;
  GiveTurns();
}

void Turns::Pause(bool is_paused) {
  is_paused_ = is_paused;
  GiveTurns();
}

void Turns::Give(Ticket* ticket) {
  ++taken_;
  ticket->has_turn_ = true;
  ticket->has_passed_pause_ = is_paused_;
}

void Turns::GiveTurns() {
  // A turn may end at once. A loop then does what would otherwise be a deep recursion.
  if (std::exchange(is_giving_, true)) return;
  while (taken_ < at_once_ && has_waiting()) {
    const auto place = is_paused_ ? queue_.PopOfClients(may_pass_) : queue_.Pop();
    if (!place) break;
    Ticket* const next = **place;
    if (next == nullptr) continue;
    --waiting_;
    Give(next);
    std::exchange(next->on_turn_, nullptr)();
  }
  is_giving_ = false;
}

}  // namespace raftkv::server
