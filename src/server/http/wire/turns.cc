#include "server/http/wire/turns.h"

#include <utility>

namespace raftkv::server {

Turns::Ticket::~Ticket() {
  if (!has_turn_) {
    turns_->waiting_.erase(place_);
    return;
  }
  --turns_->taken_;
  turns_->GiveTurns();
}

std::shared_ptr<Turns::Ticket> Turns::Ask(std::function<void()> on_turn) {
  auto ticket = std::make_shared<Ticket>(this);
  if (taken_ < at_once_ && !is_paused_ && waiting_.empty()) {
    ++taken_;
    ticket->has_turn_ = true;
  } else {
    ticket->on_turn_ = std::move(on_turn);
    ticket->place_ = waiting_.insert(waiting_.end(), ticket.get());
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

void Turns::GiveTurns() {
  // A turn may end at once. A loop then does what would otherwise be a deep recursion.
  if (std::exchange(is_giving_, true)) return;
  while (taken_ < at_once_ && !is_paused_ && !waiting_.empty()) {
    Ticket* const next = waiting_.front();
    waiting_.pop_front();
    ++taken_;
    next->has_turn_ = true;
    std::exchange(next->on_turn_, nullptr)();
  }
  is_giving_ = false;
}

}  // namespace raftkv::server
