#include "server/admission/rooms/http_room.h"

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

size_t HttpRoom::Threads() {
  return std::accumulate(kTurnsAtOnce, kTurnsAtOnce + kKindsWithThreads, size_t{0});
}

HttpRoom::HttpRoom(const HttpLimits& limits) : limits_(limits) {
  for (const size_t usual : kTurnsAtOnce)
    turns_.emplace_back(usual, [this](uint64_t client) { return MayUseReserve(client); });
  (void)limits_.memory->HasChanged(&seen_budget_);
  FitToBudget();
}

void HttpRoom::FitToBudget() {
  constexpr size_t kListBytes = 2 << 20;
  const MemoryBudget& memory = *limits_.memory;
  large_bodies_.Resize(
      std::clamp<size_t>(memory.ForHttp(limits_.large_bodies_bytes) / limits_.body_bytes, 2, 64));
  const size_t lists = std::max<size_t>(memory.ForHttp(kUnlimited) / kListBytes, 2);
  for (const HttpWait wait : {HttpWait::kLists, HttpWait::kPages})
    turns(wait).Resize(
        std::min({kTurnsAtOnce[static_cast<size_t>(wait)], limits_.lists_at_once, lists}));
  unsent_bytes_max_ = memory.ForHttp(limits_.unsent_bytes);
  PauseIfFull();
}

HttpRoom::Count HttpRoom::CountOf(HttpWait wait) {
  if (wait == HttpWait::kEvents) return kStreams;
  if (wait == HttpWait::kLeases) return kLeases;
  return wait <= HttpWait::kQuorum ? kProbes : kRequests;
}

bool HttpRoom::AddDelayed(HttpWait wait) {
  if (delayed_ >= limits_.connections / 2) {
    GiveUp(wait);
    return false;
  }
  ++delayed_;
  return true;
}

bool HttpRoom::Admit(HttpWait wait, Holder holder) {
  const Count count = CountOf(wait);
  // Clients with few requests may take half of the probes' connections.
  const size_t wanted = busy_.total() + kConnectionsForProbes;
  const bool has_connection =
      count == kProbes || wanted < limits_.connections ||
      busy_.MayUseReserve(holder, 1, kConnectionsForProbes / 2, wanted - limits_.connections);
  ShareLedger& ledger = counts_[count];
  const size_t capacity = count == kStreams ? limits_.streams : limits_.requests;
  if (!has_connection || !ledger.Admits(holder, 1, capacity, ledger.total())) {
    GiveUp(wait);
    return false;
  }
  ledger.Add(holder, 1);
  if (count != kProbes) busy_.Add(holder, 1);
  return true;
}

void HttpRoom::Dismiss(HttpWait wait, Holder holder) {
  counts_[CountOf(wait)].Remove(holder, 1);
  if (CountOf(wait) != kProbes) busy_.Remove(holder, 1);
}

void HttpRoom::GiveUp(HttpWait wait) const {
  const Count count = CountOf(wait);
  limits_.memory->refusals().Note(count == kStreams ? Limit::kHttpStreams : Limit::kHttpRequests,
                                  counts_[count].Culprit());
}

void HttpRoom::ChangeUnsent(Holder holder, size_t before, size_t after, bool is_from_reserve) {
  if (before == after) return;
  unsent_.Add({holder.client}, after);
  unsent_.Remove({holder.client}, before);
  if (is_from_reserve) unsent_from_reserve_ += after - before;
  PauseIfFull();
}

bool HttpRoom::MayUseReserve(uint64_t client) const {
  return unsent_.MayUseReserve({client}, kUnmadeAnswerBytes,
                               ShareLedger::ReserveFor(unsent_bytes_max_), unsent_from_reserve_);
}

void HttpRoom::PauseIfFull() {
  const bool was_full = std::exchange(is_full_, unsent_.total() > unsent_bytes_max_);
  if (!was_full && !is_full_) return;
  for (const HttpWait wait : kKindsWithData) turns(wait).Pause(is_full_);
}

bool HttpRoom::MustCutResponse(Holder holder) {
  const auto has_waiting = [this](HttpWait wait) { return turns(wait).has_waiting(); };
  if (!is_full_ || std::ranges::none_of(kKindsWithData, has_waiting)) return false;
  limits_.memory->refusals().Note(Limit::kBufferMemory, holder.client);
  return true;
}

bool HttpRoom::MustCutBody(Holder holder) const {
  if (!large_bodies_.has_waiting()) return false;
  limits_.memory->refusals().Note(Limit::kBufferMemory, holder.client);
  return true;
}

}  // namespace raftkv::server
