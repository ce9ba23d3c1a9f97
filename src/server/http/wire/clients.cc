#include "server/http/wire/clients.h"

#include <utility>

namespace raftkv::server {

void HttpClients::Add(std::shared_ptr<AnswerSink> client, bool is_connection) {
  if (is_connection) ++connections_;
  AnswerSink* const key = client.get();
  std::lock_guard lock(mutex_);
  entries_.emplace(key, Entry{std::move(client), is_connection, idle_.end()});
}

void HttpClients::Remove(AnswerSink* client) {
  const auto entry = entries_.find(client);
  if (entry == entries_.end()) return;
  SetIdle(client, false);
  if (entry->second.is_connection) --connections_;
  // Destroyed after the lock is released, because that may let other requests go on.
  const std::shared_ptr<AnswerSink> removed = std::move(entry->second.client);
  std::lock_guard lock(mutex_);
  entries_.erase(entry);
  if (entries_.empty()) emptied_.notify_all();
}

void HttpClients::SetIdle(AnswerSink* client, bool is_idle) {
  auto& place = entries_.at(client).idle_place;
  if (place != idle_.end()) idle_.erase(std::exchange(place, idle_.end()));
  if (is_idle && is_stopping_) {
    client->Abort();
  } else if (is_idle) {
    place = idle_.insert(idle_.end(), client);
  }
}

bool HttpClients::AbortLongestIdle() {
  if (idle_.empty()) return false;
  AnswerSink* const client = idle_.front();
  SetIdle(client, false);
  client->Abort();
  return true;
}

void HttpClients::BeginStop() {
  is_stopping_ = true;
  while (AbortLongestIdle()) {
  }
}

void HttpClients::AbortAll() {
  for (const auto& [client, entry] : entries_) client->Abort();
}

bool HttpClients::WaitUntilEmpty(std::chrono::system_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  return emptied_.wait_until(lock, deadline, [this] { return entries_.empty(); });
}

}  // namespace raftkv::server
