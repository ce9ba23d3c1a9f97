#include "server/http/wire/resources.h"

#include <algorithm>
#include <limits>
#include <numeric>
#include <utility>

namespace raftkv::server {
namespace {

constexpr size_t kUnlimited = std::numeric_limits<size_t>::max();
// How many requests go on at a time, in the order of HttpWait.
constexpr size_t kTurnsAtOnce[] = {2, 2, 4, 24, 12, 4, 256, kUnlimited, kUnlimited};
constexpr size_t kKindsWithThreads = static_cast<size_t>(HttpWait::kCalls);
static_assert(std::size(kTurnsAtOnce) == static_cast<size_t>(HttpWait::kEvents) + 1);

// The kinds whose answers may be large. Events have a limit of their own (watch/event_memory.h).
constexpr HttpWait kKindsWithData[] = {HttpWait::kKeys, HttpWait::kLists, HttpWait::kPages,
                                       HttpWait::kCalls};

constexpr size_t kConnectionsForProbes = 32;

}  // namespace

HttpResources::HttpResources(const HttpLimits& own_limits, const HttpHandler* own_handler)
    : limits(own_limits),
      handler(own_handler),
      threads(std::accumulate(kTurnsAtOnce, kTurnsAtOnce + kKindsWithThreads, size_t{0}), "http"),
      piece_threads(2, "http-pieces") {
  for (const size_t usual : kTurnsAtOnce)
    turns_.emplace_back(usual, [this](uint64_t client) { return MayUseReserve(client); });
  (void)limits.memory->HasChanged(&seen_budget_);
  FitToBudget();
}

void HttpResources::FitToBudget() {
  constexpr size_t kListBytes = 2 << 20;
  const MemoryBudget& memory = *limits.memory;
  large_bodies_.Resize(
      std::clamp<size_t>(memory.ForHttp(limits.large_bodies_bytes) / limits.body_bytes, 2, 64));
  const size_t lists = std::max<size_t>(memory.ForHttp(kUnlimited) / kListBytes, 2);
  for (const HttpWait wait : {HttpWait::kLists, HttpWait::kPages})
    turns(wait).Resize(
        std::min({kTurnsAtOnce[static_cast<size_t>(wait)], limits.lists_at_once, lists}));
  unsent_bytes_max_ = memory.ForHttp(limits.unsent_bytes);
  PauseIfFull();
}

HttpResources::Count HttpResources::CountOf(HttpWait wait) {
  if (wait == HttpWait::kEvents) return kStreams;
  if (wait == HttpWait::kLeases) return kLeases;
  return wait <= HttpWait::kQuorum ? kProbes : kRequests;
}

bool HttpResources::AddDelayed() {
  if (delayed_ >= limits.connections / 2) return false;
  ++delayed_;
  return true;
}

bool HttpResources::Admit(HttpWait wait, Holder holder) {
  const Count count = CountOf(wait);
  // Clients with few requests may take half of the probes' connections.
  const size_t wanted = busy_.total() + kConnectionsForProbes;
  if (count != kProbes && wanted >= limits.connections &&
      !busy_.MayUseReserve(holder, 1, kConnectionsForProbes / 2, wanted - limits.connections)) {
    return false;
  }
  ShareLedger& ledger = counts_[count];
  if (!ledger.Admits(holder, 1, count == kStreams ? limits.streams : limits.requests,
                     ledger.total()))
    return false;
  ledger.Add(holder, 1);
  if (count != kProbes) busy_.Add(holder, 1);
  return true;
}

void HttpResources::Dismiss(HttpWait wait, Holder holder) {
  counts_[CountOf(wait)].Remove(holder, 1);
  if (CountOf(wait) != kProbes) busy_.Remove(holder, 1);
}

void HttpResources::NoteRefusal(HttpWait wait) const {
  const Count count = CountOf(wait);
  limits.memory->refusals().Note(count == kStreams ? Limit::kHttpStreams : Limit::kHttpRequests,
                                 counts_[count].Culprit());
}

void HttpResources::ChangeUnsent(Holder holder, size_t before, size_t after, bool is_from_reserve) {
  if (before == after) return;
  unsent_.Add({holder.client}, after);
  unsent_.Remove({holder.client}, before);
  if (is_from_reserve) unsent_from_reserve_ += after - before;
  PauseIfFull();
}

bool HttpResources::MayUseReserve(uint64_t client) const {
  return unsent_.MayUseReserve({client}, kUnmadeAnswerBytes,
                               ShareLedger::ReserveFor(unsent_bytes_max_), unsent_from_reserve_);
}

void HttpResources::PauseIfFull() {
  const bool was_full = std::exchange(is_full_, unsent_.total() > unsent_bytes_max_);
  if (!was_full && !is_full_) return;
  for (const HttpWait wait : kKindsWithData) turns(wait).Pause(is_full_);
}

bool HttpResources::has_waiting_for_memory() {
  return is_full_ && std::ranges::any_of(kKindsWithData, [this](HttpWait wait) {
           return turns(wait).has_waiting();
         });
}

HttpAnswer HttpResources::Refuse(const HttpRequest& head, const HttpRefusal& refusal) const {
  HttpAnswer answer = JsonAnswer(refusal.status, handler->RefusalBody(head, refusal));
  answer.head->fields += handler->HeadersFor(head);
  return answer;
}

}  // namespace raftkv::server
