#include "server/http/wire/turns.h"

#include <utility>

namespace raftkv::server {

Turns::Ticket::~Ticket() {
  if (!has_turn_) {
    turns_->waiting_.erase(place_);
    return;
  }
  ++turns_->free_;
  turns_->GiveTurns();
}

std::shared_ptr<Turns::Ticket> Turns::Ask(std::function<void()> on_turn) {
  auto ticket = std::make_shared<Ticket>(this);
  if (free_ > 0 && !is_paused_ && waiting_.empty()) {
    --free_;
    ticket->has_turn_ = true;
  } else {
    ticket->on_turn_ = std::move(on_turn);
    ticket->place_ = waiting_.insert(waiting_.end(), ticket.get());
  }
  return ticket;
}

void Turns::Pause(bool is_paused) {
  is_paused_ = is_paused;
  GiveTurns();
}

void Turns::GiveTurns() {
  // A turn may end at once. A loop then does what would otherwise be a deep recursion.
  if (std::exchange(is_giving_, true)) return;
  while (free_ > 0 && !is_paused_ && !waiting_.empty()) {
    Ticket* const next = waiting_.front();
    waiting_.pop_front();
    --free_;
    next->has_turn_ = true;
    std::exchange(next->on_turn_, nullptr)();
  }
  is_giving_ = false;
}

}  // namespace raftkv::server
