#include "server/http/wire/turns.h"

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
  if (taken_ < at_once_ && !is_paused_ && !has_waiting()) return TakeDespitePause();
  auto ticket = std::make_shared<Ticket>(this);
  ticket->on_turn_ = std::move(on_turn);
  ticket->place_ = std::make_shared<Ticket*>(ticket.get());
  queue_.Push(holder, /*cost=*/1, ticket->place_);
  ++waiting_;
  return ticket;
}

std::shared_ptr<Turns::Ticket> Turns::TakeDespitePause() {
  if (taken_ >= at_once_) return nullptr;
  auto ticket = std::make_shared<Ticket>(this);
  ++taken_;
  ticket->has_turn_ = true;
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

void Turns::GiveTurns() {
  // A turn may end at once. A loop then does what would otherwise be a deep recursion.
  if (std::exchange(is_giving_, true)) return;
  while (taken_ < at_once_ && !is_paused_ && has_waiting()) {
    Ticket* const next = *queue_.Pop();
    if (next == nullptr) continue;
    --waiting_;
    ++taken_;
    next->has_turn_ = true;
    std::exchange(next->on_turn_, nullptr)();
  }
  is_giving_ = false;
}

}  // namespace raftkv::server
