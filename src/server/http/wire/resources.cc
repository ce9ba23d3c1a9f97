#include "server/http/wire/resources.h"

#include <algorithm>
#include <limits>
#include <numeric>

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
      piece_threads(2, "http-pieces"),
      large_bodies_(std::clamp<size_t>(limits.large_bodies_bytes / limits.body_bytes, 2, 64)) {
  for (const size_t usual : kTurnsAtOnce) {
    const auto wait = static_cast<HttpWait>(turns_.size());
    const bool is_list = wait == HttpWait::kLists || wait == HttpWait::kPages;
    turns_.emplace_back(is_list ? std::min(usual, limits.lists_at_once) : usual);
  }
}

HttpResources::Count HttpResources::CountOf(HttpWait wait) {
  if (wait == HttpWait::kEvents) return kStreams;
  if (wait == HttpWait::kLeases) return kLeases;
  return wait <= HttpWait::kQuorum ? kProbes : kRequests;
}

bool HttpResources::Admit(HttpWait wait) {
  const Count count = CountOf(wait);
  const size_t busy = counts_[kRequests] + counts_[kLeases] + counts_[kStreams];
  if (count != kProbes && busy + kConnectionsForProbes >= limits.connections) return false;
  if (counts_[count] >= (count == kStreams ? limits.streams : limits.requests)) return false;
  ++counts_[count];
  return true;
}

void HttpResources::Dismiss(HttpWait wait) { --counts_[CountOf(wait)]; }

void HttpResources::AddUnsent(ptrdiff_t bytes) {
  const bool was_full = unsent_bytes_ > limits.unsent_bytes;
  unsent_bytes_ += bytes;
  if (was_full == (unsent_bytes_ > limits.unsent_bytes)) return;
  for (const HttpWait wait : kKindsWithData) turns(wait).Pause(unsent_bytes_ > limits.unsent_bytes);
}

bool HttpResources::has_waiting_for_memory() {
  return unsent_bytes_ > limits.unsent_bytes &&
         std::ranges::any_of(kKindsWithData,
                             [this](HttpWait wait) { return turns(wait).has_waiting(); });
}

HttpAnswer HttpResources::Refuse(const HttpRequest& head, const HttpRefusal& refusal) const {
  HttpAnswer answer = JsonAnswer(refusal.status, handler->RefusalBody(head, refusal));
  answer.head->fields += handler->HeadersFor(head);
  return answer;
}

}  // namespace raftkv::server
