#include "server/admission/rooms/connection_shares.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace raftkv::server {
namespace {

// A flood of new connections must not cost time for each of the old ones.
constexpr size_t kConnectionsComparedMax = 1024;

// This plus kClosingMax must stay below the number of descriptors that are kept for other members.
constexpr size_t kDescriptorGuestsMax = 24;

size_t MemoryGuestsMax(const MemoryBudget& budget) {
  return std::clamp<size_t>(budget.limit_bytes() / 64 / kHandshakeBytes, 8, 256);
}

}  // namespace

void ConnectionShares::AddResident(Entry* entry) {
  Remove(entry);
  std::list<Entry*>& list = lists_[entry->client_key];
  entry->place = list.insert(list.end(), entry);
  entry->standing = Entry::Standing::kResident;
  by_client_.Add({.client = entry->client_key}, 1);
  by_port_[entry->port].Add({.client = entry->client_key}, 1);
  by_host_.Add({entry->host_key, entry->client_key}, 1);
}

void ConnectionShares::AddGuest(Entry* entry) {
  Remove(entry);
  entry->place = guests_.insert(guests_.end(), entry);
  entry->standing = Entry::Standing::kGuest;
}

void ConnectionShares::Remove(Entry* entry) {
  const Entry::Standing standing = std::exchange(entry->standing, Entry::Standing::kNone);
  if (standing == Entry::Standing::kGuest) guests_.erase(entry->place);
  if (standing != Entry::Standing::kResident) return;
  const auto list = lists_.find(entry->client_key);
  list->second.erase(entry->place);
  if (list->second.empty()) lists_.erase(list);
  by_client_.Remove({.client = entry->client_key}, 1);
  by_port_[entry->port].Remove({.client = entry->client_key}, 1);
  by_host_.Remove({entry->host_key, entry->client_key}, 1);
}

void ConnectionShares::Rename(Entry* entry, uint64_t client_key) {
  if (entry->client_key == client_key) return;
  const bool is_resident = entry->standing == Entry::Standing::kResident;
  if (is_resident) Remove(entry);
  entry->client_key = client_key;
  if (is_resident) AddResident(entry);
}

ConnectionShares::Losers ConnectionShares::Place(Entry* entry, bool lacks_descriptor,
                                                 size_t closing, const MemoryBudget& budget) {
  Losers losers;
  const bool may_close = !lacks_descriptor || closing < kClosingMax;
  if (may_close) losers.residents = MakeRoomFor(entry, entry->missing_bytes());
  if (entry->standing == Entry::Standing::kResident) return losers;
  if (!may_close || (lacks_descriptor && !takes_used_)) {
    NoteRefusal(budget);
    return losers;
  }
  size_t guests_max = lacks_descriptor ? kDescriptorGuestsMax : SIZE_MAX;
  if (entry->lacked_memory) guests_max = std::min(guests_max, MemoryGuestsMax(budget));
  if (guests_.size() >= guests_max) {
    losers.guest = FirstGuestToGo();
    Remove(losers.guest);
    NoteRefusal(budget);
  }
  AddGuest(entry);
  return losers;
}

void ConnectionShares::NoteRefusal(const MemoryBudget& budget) const {
  budget.refusals().Note(Limit::kConnections, by_client_.Culprit());
}

void ConnectionShares::NoteFullPort(const Entry& entry, const MemoryBudget& budget) {
  budget.refusals().Note(Limit::kConnections, by_port_[entry.port].Culprit());
}

std::vector<ConnectionShares::Entry*> ConnectionShares::MakeRoomFor(Entry* entry, uint64_t bytes) {
  std::vector<Entry*> closed;
  uint64_t freed = 0;
  while (Entry* const chosen = ChooseFor(*entry)) {
    Remove(chosen);
    closed.push_back(chosen);
    freed += chosen->bytes;
    if (freed < bytes) continue;
    AddResident(entry);
    break;
  }
  return closed;
}

ConnectionShares::Entry* ConnectionShares::ChooseFor(const Entry& entry) {
  const std::optional<uint64_t> largest = by_client_.LargestClient();
  if (!largest) return nullptr;
  const uint64_t most = by_client_.OfClient(*largest);
  if (most <= kFew) return LongestExpendable();
  // A connection without a name may belong to any client at its address. Otherwise each new
  // connection of a user who leaks would close one that this user still needs.
  uint64_t held = HeldBy(entry);
  if (entry.client_key == entry.host_key) {
    const bool may_be_largest = by_host_.OfConnection({entry.host_key, *largest}) > 0;
    held = may_be_largest ? most : by_host_.OfClient(entry.host_key);
  }
  Entry* const first = FirstToGoOf(*largest);
  if (IsExpendable(*first) || (takes_used_ && most > held + 1)) return first;
  Entry* const own = *largest == entry.client_key ? nullptr : FirstToGoOf(entry.client_key);
  return own != nullptr && IsExpendable(*own) ? own : nullptr;
}

ConnectionShares::Entry* ConnectionShares::FirstToGoOf(uint64_t client_key) {
  const auto found = lists_.find(client_key);
  if (found == lists_.end()) return nullptr;
  std::list<Entry*>& list = found->second;
  const auto end = std::next(
      list.begin(), static_cast<ptrdiff_t>(std::min(list.size(), kConnectionsComparedMax)));
  Entry* const first = *std::ranges::min_element(list.begin(), end, {}, [](const Entry* each) {
    return std::pair(each->usage->state(), each->usage->last_call());
  });
  // The next search looks at the others.
  if (end != list.end()) list.splice(list.end(), list, list.begin(), end);
  return first;
}

ConnectionShares::Entry* ConnectionShares::LongestExpendable() const {
  Entry* longest = nullptr;
  size_t compared = 0;
  for (const auto& [client_key, list] : lists_) {
    for (Entry* const each : list) {
      if (!IsExpendable(*each)) continue;
      if (longest == nullptr || each->usage->last_call() < longest->usage->last_call())
        longest = each;
      if (++compared == kConnectionsComparedMax) return longest;
    }
  }
  return longest;
}

bool ConnectionShares::IsExpendable(const Entry& entry) const {
  // New connections must not replace each other before they have been served.
  constexpr uint64_t kArrivalsSinceMin = 8;
  return entry.usage->state() == ConnectionUse::kExpendable &&
         entry.usage->last_call() + kArrivalsSinceMin <= arrivals_.load(std::memory_order_relaxed);
}

ConnectionShares::Entry* ConnectionShares::FirstGuestToGo() const {
  // Operators keep only half of the places. If a leak of probes had all, a new guest would be closed
  // before its first call.
  const auto is_operator = [](const Entry* each) { return each->usage->is_operator(); };
  const bool has_many =
      2 * static_cast<size_t>(std::ranges::count_if(guests_, is_operator)) > guests_.size();
  const auto first = std::ranges::find(guests_, has_many, is_operator);
  return first == guests_.end() ? guests_.front() : *first;
}

const ConnectionShares::Entry* ConnectionShares::OfLargestClient() const {
  const std::optional<uint64_t> largest = by_client_.LargestClient();
  return largest ? lists_.at(*largest).back() : nullptr;
}

}  // namespace raftkv::server
