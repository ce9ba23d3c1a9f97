// Lets a limited number of requests go on at a time, and lets the clients of the others take turns.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "common/shares/fair_queue.h"

namespace raftkv::server {

// Not thread-safe. It must outlive its tickets.
class Turns {
 public:
  // Stands for a turn, or for a place in the queue. Destroying it gives that up.
  class Ticket {
   public:
    explicit Ticket(Turns* turns) : turns_(turns) {}
    ~Ticket();
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    bool has_turn() const { return has_turn_; }

   private:
    friend class Turns;

    Turns* const turns_;
    bool has_turn_ = false;
    std::function<void()> on_turn_;
    std::shared_ptr<Ticket*> place_;  // in the queue, which it leaves by setting this to null
  };

  explicit Turns(size_t at_once) : at_once_(at_once) {}

  // Returns a ticket. If that has no turn yet, `on_turn` is called when it gets one.
  std::shared_ptr<Ticket> Ask(std::function<void()> on_turn, Holder holder = {});

  // Changes how many turns there are. Those that were given out go on.
  void Resize(size_t at_once);
  // Gives out no more turns, or does so again.
  void Pause(bool is_paused);
  bool is_paused() const { return is_paused_; }
  // Returns a ticket with a turn, or null if all turns are taken.
  std::shared_ptr<Ticket> TakeDespitePause();
  bool has_waiting() const { return waiting_ > 0; }

 private:
  void GiveTurns();

  size_t at_once_;
  size_t taken_ = 0;
  bool is_paused_ = false;
  bool is_giving_ = false;
  size_t waiting_ = 0;
  FairQueue<std::shared_ptr<Ticket*>> queue_;
};

}  // namespace raftkv::server
