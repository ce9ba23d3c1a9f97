#include "server/http/wire/clients.h"

#include <utility>

namespace raftkv::server {

void HttpClients::Add(std::shared_ptr<AnswerSink> client, rpc::Slot* slot) {
  if (client->is_connection()) ++connections_;
  AnswerSink* const key = client.get();
  std::lock_guard lock(mutex_);
  entries_.emplace(key, Entry{std::move(client), slot, idle_.end()});
}

void HttpClients::Remove(AnswerSink* client) {
  const auto entry = entries_.find(client);
  if (entry == entries_.end()) return;
  SetIdle(client, false);
  if (client->is_connection()) --connections_;
  // Destroyed after the lock is released, because that may let other requests go on.
  const std::shared_ptr<AnswerSink> removed = std::move(entry->second.client);
  std::lock_guard lock(mutex_);
  entries_.erase(entry);
  if (entries_.empty()) emptied_.notify_all();
}

void HttpClients::SetIdle(AnswerSink* client, bool is_idle) {
  Entry& entry = entries_.at(client);
  if (entry.slot != nullptr) {
    entry.slot->use.Set(is_idle ? ConnectionUse::kExpendable : ConnectionUse::kBusy);
    entry.slot->use.NoteCall();
  }
  auto& place = entry.idle_place;
  if (place != idle_.end()) idle_.erase(std::exchange(place, idle_.end()));
  if (is_idle && is_stopping_) {
    client->Abort();
  } else if (is_idle) {
    place = idle_.insert(idle_.end(), client);
  }
}

bool HttpClients::MakeRoom() {
  // A flood of new connections must not cost time for each of the old ones.
  constexpr size_t kComparedMax = 64;
  AnswerSink* chosen = nullptr;
  uint64_t most = 0;
  size_t compared = 0;
  for (AnswerSink* const client : idle_) {
    const uint64_t weight = rpc::WeightOf(entries_.at(client).slot);
    if (chosen == nullptr || weight > most) {
      chosen = client;
      most = weight;
    }
    if (++compared == kComparedMax || 2 * most > connections_) break;
  }
  if (chosen != nullptr) AbortIdle(chosen);
  return chosen != nullptr;
}

void HttpClients::AbortIdle(AnswerSink* client) {
  SetIdle(client, false);
  client->Abort();
}

void HttpClients::BeginStop() {
  is_stopping_ = true;
  while (!idle_.empty()) AbortIdle(idle_.front());
}

void HttpClients::AbortAll() {
  for (const auto& [client, entry] : entries_) client->Abort();
}

bool HttpClients::WaitUntilEmpty(std::chrono::system_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  return emptied_.wait_until(lock, deadline, [this] { return entries_.empty(); });
}

}  // namespace raftkv::server
