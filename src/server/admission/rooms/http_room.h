// Admits the connections and requests of an HTTP server, and gives out the turns that limit their use
// of threads and memory.
#pragma once

#include <array>
#include <cstddef>
#include <deque>

#include "common/shares/share_ledger.h"
#include "server/admission/rooms/http_limits.h"
#include "server/admission/rooms/turns.h"

namespace raftkv::server {

// Says what an answer may have to wait for. Each kind takes turns by itself, so that no kind holds
// up the others.
enum class HttpWait {
  // These take a thread, and are answered by HttpHandler::Answer.
  kNothing,
  kOwnState,
  kQuorum,
  kKeys,
  kLists,
  kPages,  // the server's own kind, for the later pieces of such an answer
  // These take none, and are answered by HttpHandler::Open.
  kCalls,
  kLeases,
  kEvents,  // for as long as the client likes
};

// Not thread-safe.
class HttpRoom {
 public:
  explicit HttpRoom(const HttpLimits& limits);

  // Returns how many turns there are of the kinds that take a thread.
  static size_t Threads();

  // Counts a connection whose request waits for its rate, unless half of them do already.
  bool AddDelayed(HttpWait wait);
  void RemoveDelayed() { --delayed_; }
  // Counts a request, unless there are too many of its kind and `holder` has more than a few.
  bool Admit(HttpWait wait, Holder holder);
  void Dismiss(HttpWait wait, Holder holder);

  Turns& turns(HttpWait wait) { return turns_[static_cast<size_t>(wait)]; }
  // Notes that a request is refused, as when it has waited too long for its turn.
  void GiveUp(HttpWait wait) const;
  // Only so many large bodies are in memory at a time.
  Turns& large_bodies() { return large_bodies_; }
  // Notes that a body or a WebSocket's message has got none of those turns.
  void GiveUpBody() const { limits_.memory->refusals().Note(Limit::kBufferMemory, /*holder=*/0); }
  // Fits the turns to the memory budget, if that has changed. Waiting requests may go on meanwhile.
  void FollowBudget() {
    if (limits_.memory->HasChanged(&seen_budget_)) FitToBudget();
  }

  // Counts the bytes of an answer that its client has not taken. Too many pause the turns for keys.
  void ChangeUnsent(Holder holder, size_t before, size_t after, bool is_from_reserve);
  // An answer that is begun during such a pause counts as this much until it is made.
  static constexpr size_t kUnmadeAnswerBytes = 64 << 10;
  // Returns whether a response that its client does not read must end, because others wait for its
  // memory. If so, it notes a refusal.
  bool MustCutResponse(Holder holder);
  // Does the same for a large body that arrives slowly.
  bool MustCutBody(Holder holder) const;

 private:
  enum Count { kProbes, kRequests, kLeases, kStreams, kCounts };
  static Count CountOf(HttpWait wait);
  void FitToBudget();
  void PauseIfFull();
  bool MayUseReserve(uint64_t client) const;

  const HttpLimits limits_;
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
