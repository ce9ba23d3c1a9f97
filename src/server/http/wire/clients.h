// Keeps the list of what an HTTP server serves: connections of HTTP/1, and requests of HTTP/2.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "rpc/slot.h"
#include "server/http/wire/exchange.h"

namespace raftkv::server {

// Only the loop's thread may use it, except for WaitUntilEmpty.
class HttpClients {
 public:
  // Keeps a client alive until Remove. `slot` is that of a connection, which keeps it alive.
  void Add(std::shared_ptr<AnswerSink> client, rpc::Slot* slot = nullptr);
  void Remove(AnswerSink* client);

  // Says whether the server waits for a client's request. If so, it is the last one to give way.
  void SetIdle(AnswerSink* client, bool is_idle);
  // Aborts the longest idle connection of the client that holds the most. Returns false if none is
  // idle.
  bool MakeRoom();
  // Aborts those that are idle, now and from now on.
  void BeginStop();
  void AbortAll();

  size_t connections() const { return connections_; }
  bool is_stopping() const { return is_stopping_; }
  // Returns false if there are still clients at `deadline`.
  bool WaitUntilEmpty(std::chrono::system_clock::time_point deadline);

 private:
  struct Entry {
    std::shared_ptr<AnswerSink> client;
    rpc::Slot* slot;
    std::list<AnswerSink*>::iterator idle_place;
  };

  void AbortIdle(AnswerSink* client);

  std::mutex mutex_;  // for changes of entries_
  std::condition_variable emptied_;
  std::unordered_map<AnswerSink*, Entry> entries_;
  std::list<AnswerSink*> idle_;
  size_t connections_ = 0;
  bool is_stopping_ = false;
};

}  // namespace raftkv::server
