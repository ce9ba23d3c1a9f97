// Lets a limited number of requests go on at a time, and lets the clients of the others take turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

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
    bool has_passed_pause() const { return has_passed_pause_; }

   private:
    friend class Turns;

    Turns* const turns_;
    bool has_turn_ = false;
    bool has_passed_pause_ = false;
    std::function<void()> on_turn_;
    std::shared_ptr<Ticket*> place_;  // in the queue, which it leaves by setting this to null
  };

  // Says whether a client gets a turn even during a pause.
  using MayPass = std::function<bool(uint64_t client)>;

  // `may_pass` is needed only for Pause.
  explicit Turns(size_t at_once, MayPass may_pass = nullptr)
      : at_once_(at_once), may_pass_(std::move(may_pass)) {}

  // Returns a ticket. If that has no turn yet, `on_turn` is called when it gets one.
  std::shared_ptr<Ticket> Ask(std::function<void()> on_turn, Holder holder = {});

  // Changes how many turns there are. Those that were given out go on.
  void Resize(size_t at_once);
  // Gives out turns only to clients that may pass, or to all again. Call it again when more may pass.
  void Pause(bool is_paused);
  bool has_waiting() const { return waiting_ > 0; }

 private:
  void GiveTurns();
  void Give(Ticket* ticket);

  size_t at_once_;
  const MayPass may_pass_;
  size_t taken_ = 0;
  bool is_paused_ = false;
  bool is_giving_ = false;
  size_t waiting_ = 0;
  FairQueue<std::shared_ptr<Ticket*>> queue_;
};

}  // namespace raftkv::server
