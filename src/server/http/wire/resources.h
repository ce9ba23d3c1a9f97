// Holds what all requests of an HTTP server share: its threads, and the turns that limit their use.
#pragma once

#include <array>
#include <cstddef>
#include <deque>

#include "common/shares/share_ledger.h"
#include "common/worker_pool.h"
#include "rpc/event_loop.h"
#include "server/http/http_handler.h"
#include "server/http/wire/limits.h"
#include "server/http/wire/turns.h"

namespace raftkv::server {

// Apart from the threads and the constants, only the loop's thread may use it.
class HttpResources {
 public:
  // `own_handler` must outlive this object.
  HttpResources(const HttpLimits& own_limits, const HttpHandler* own_handler);

  // Counts a connection whose request waits for its rate. Returns false if half of them do already.
  bool AddDelayed();
  void RemoveDelayed() { --delayed_; }
  // Counts a request. Returns false if there are too many of its kind, unless `holder` has few.
  bool Admit(HttpWait wait, Holder holder);
  void Dismiss(HttpWait wait, Holder holder);
  // Is for a request that was not admitted, or has waited too long for its turn.
  void NoteRefusal(HttpWait wait) const;

  Turns& turns(HttpWait wait) { return turns_[static_cast<size_t>(wait)]; }
  // Only so many large bodies are in memory at a time.
  Turns& large_bodies() { return large_bodies_; }
  // Is for a body or a WebSocket's message that has got none of those turns.
  void NoteRefusedBody() const {
    limits.memory->refusals().Note(Limit::kBufferMemory, /*holder=*/0);
  }
  // Fits the turns to the memory budget, if that has changed. Waiting requests may go on meanwhile.
  void FollowBudget() {
    if (limits.memory->HasChanged(&seen_budget_)) FitToBudget();
  }

  // Counts the bytes of an answer that its client has not taken. Too many pause the turns for keys.
  void ChangeUnsent(Holder holder, size_t before, size_t after, bool is_from_reserve);
  // An answer that is begun during such a pause counts as this much until it is made.
  static constexpr size_t kUnmadeAnswerBytes = 64 << 10;
  bool has_waiting_for_memory();

  // Returns the whole answer for a refused request.
  HttpAnswer Refuse(const HttpRequest& head, const HttpRefusal& refusal) const;

  const HttpLimits limits;
  const HttpHandler* const handler;
  rpc::EventLoop loop;
  WorkerPool threads;        // one for each turn of the kinds that wait
  WorkerPool piece_threads;  // make the pieces of streams

 private:
  enum Count { kProbes, kRequests, kLeases, kStreams, kCounts };
  static Count CountOf(HttpWait wait);
  void FitToBudget();
  void PauseIfFull();
  bool MayUseReserve(uint64_t client) const;

  std::deque<Turns> turns_;
  Turns large_bodies_{0};
  std::array<ShareLedger, kCounts> counts_;
  ShareLedger busy_;    // all but the probes
  ShareLedger unsent_;  // by client alone, because the size of a new connection's answer is unknown
  size_t delayed_ = 0;
  size_t unsent_from_reserve_ = 0;
  size_t unsent_bytes_max_ = 0;
  bool is_full_ = false;  // of unsent bytes
  uint64_t seen_budget_ = 0;
};

}  // namespace raftkv::server
