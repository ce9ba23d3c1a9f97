// Keeps the writes of one connection in the order in which they arrived.
//
// A write can be held up on its way to the log: by a rate limit, a check of its rights, a count of the
// keys that it deletes, or a quota. None of these knows of the others. So the front ends begin a
// connection's next write only when the one before it is on its way to Raft, or has failed. Usually
// that happens before the next one is read, and then nothing waits.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "common/machine/mutex.h"
#include "common/machine/task_loop.h"
#include "common/status.h"

namespace raftkv::server {

class WritePlace;

// Holds the queue of one connection. Only WritePlace uses it.
class WriteOrder {
 private:
  friend class WritePlace;

  struct Queued {
    TaskLoop* loop = nullptr;
    std::function<void()> then;  // null unless the write waits for nothing but its turn
    bool follows_timeout = false;
  };

  // Runs the writes that are next and belong to `loop`, on that loop's thread.
  static void Resume(const std::shared_ptr<WriteOrder>& order, TaskLoop* loop);
  void ResumeSoon(const std::shared_ptr<WriteOrder>& self)
      RAFTKV_LOCK_RULE(requires_capability(mutex_));
  // Returns what the first write waits to do, if that can be done here and now.
  std::function<void()> TakeNext(const std::shared_ptr<WriteOrder>& self, TaskLoop* loop,
                                 bool has_time);

  Mutex mutex_;
  std::list<Queued> queue_ RAFTKV_GUARDED_BY(mutex_);
  size_t unfinished_ RAFTKV_GUARDED_BY(mutex_) = 0;  // writes that are on their way to Raft
  bool is_resuming_ RAFTKV_GUARDED_BY(mutex_) = false;
};

// Holds one write's place in the order, from its arrival on. Thread-safe.
class WritePlace {
 public:
  using Time = std::chrono::steady_clock::time_point;

  WritePlace(std::shared_ptr<WriteOrder> order, const TaskLoop& clock);
  ~WritePlace() { End(); }
  WritePlace(const WritePlace&) = delete;
  WritePlace& operator=(const WritePlace&) = delete;

  // Returns when the write arrived, or nothing if no other write was before it.
  std::optional<Time> waiting_since() const { return waiting_since_; }
  // Returns whether the write must wait for earlier ones. If so, `then` runs on `loop` after them,
  // unless End is called on that loop first.
  bool Defer(TaskLoop* loop, std::function<void()> then);
  // Returns whether earlier writes are on their way to Raft, and may not be applied yet.
  bool follows_unfinished() const;

  // Returns the error for a write that must not be tried, because of TimeOut. Call it when its turn has come.
  Status CheckTurn() const;

  // Call this before End if the write has waited in vain. Those that are queued behind it then fail too,
  // because each would otherwise wait as long again, one after the other.
  void TimeOut();
  // Call this once nothing that begins later can overtake the write.
  void LetNextGo() { MoveOn(Stage::kOnItsWay); }
  // Call this when the write has its result, or turns out to be a read. Idempotent.
  void End() { MoveOn(Stage::kEnded); }

 private:
  enum class Stage { kQueued, kOnItsWay, kEnded };

  void MoveOn(Stage stage);

  const std::shared_ptr<WriteOrder> order_;
  std::optional<Time> waiting_since_;
  // The order's mutex guards these two.
  std::list<WriteOrder::Queued>::iterator queued_;
  Stage stage_ = Stage::kQueued;
};

}  // namespace raftkv::server
