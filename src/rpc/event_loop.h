// Runs the thread that waits for a node's clients and peers. Raft runs on this thread too.
//
// The thread repeats a round of four steps: handle the sockets that are ready, run what other
// threads have posted, let Raft take its turn, and send what all of this has left to be sent. So
// one system call sends the answers to many requests.
//
// The threads that accept connections and serve HTTP are such loops too, without a turn. So are those
// that serve gRPC clients on a machine with more than two processors.
#pragma once

#include <poll.h>
#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "common/machine/task_loop.h"

namespace raftkv::rpc {

// Converts poll's events, as a ByteStream names them, to epoll's.
inline uint32_t ToEpoll(int events) {
  return ((events & POLLIN) != 0 ? EPOLLIN : 0U) | ((events & POLLOUT) != 0 ? EPOLLOUT : 0U);
}

class EventLoop final : public TaskLoop {
 public:
  // Runs once a round, on the loop's thread. Returns the time by which it must run again.
  using Turn = std::function<Clock::time_point()>;

  // Receives the events of one socket from the loop. Its functions run on the loop's thread and
  // must not block.
  class Socket {
   public:
    virtual ~Socket() = default;
    // Handles `events`, which are epoll's, such as EPOLLIN.
    virtual void OnReady(uint32_t events) = 0;
    // Sends what waits; see FlushSoon.
    virtual void Flush() {}

   private:
    friend class EventLoop;
    size_t flush_place_ = 0;  // in to_flush_, if it is there
    bool is_favored_ = false;
  };

  EventLoop();
  ~EventLoop() override;  // Calls Stop.
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // `name` names the thread for top and debuggers; it is a literal of at most 15 characters.
  void Start(const char* name = "event-loop", bool is_for_clients = false);
  // Returns the loop of the calling thread if it was started for clients alone, or else null.
  static EventLoop* OfClients() { return of_clients_; }
  // Runs what was posted until now, and ends the thread. All sockets must have been removed.
  // Idempotent.
  void Stop();

  // Begins to report `events` of a socket, which the caller still owns. Returns false if the system
  // can't watch any more sockets. Thread-safe.
  bool Watch(int descriptor, uint32_t events, Socket* socket);
  // Changes which events of a watched socket are reported. Thread-safe.
  bool ChangeEvents(int descriptor, uint32_t events, Socket* socket);
  // Stops watching a socket. No function of `socket` is called after this. Call it on the loop's
  // thread, or before Start.
  void Remove(int descriptor, Socket* socket);
  // Lets a watched socket go first when there is more to do than one round has time for. Its
  // OnReady may then be called though nothing has arrived. Call it on the loop's thread.
  void Prefer(Socket* socket) { preferred_.push_back(socket); }
  // Like Prefer, but for any number of sockets, which need not be trusted: those with input take
  // turns in a short part of each round. Calling it again has no effect.
  void Favor(int descriptor, Socket* socket);
  // Makes the loop call socket->Flush once at the end of this round. Call it on the loop's thread.
  // Don't call it again before then.
  void FlushSoon(Socket* socket) {
    socket->flush_place_ = to_flush_.size();
    to_flush_.push_back(socket);
  }

  Clock::time_point Now() const override { return Clock::now(); }
  void Post(Task task) override;
  Timer SetTimer(Clock::time_point when, Task task) override;
  void CancelTimer(const Timer& timer) override { timers_.erase(timer); }

  // Sets the function to run in each round, and runs it soon. Null removes it, after a running call
  // has returned. Thread-safe.
  void SetTurn(Turn turn);
  // Makes the turn function run soon. Thread-safe.
  void Wake();

  bool IsThisThread() const {
    return running_on_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  // Returns whether the caller may do a few microseconds of non-blocking work right here instead of
  // waking another thread. Returns true only on the loop's thread, and only until that thread has
  // spent kAtOnceMax on the current events or turn, because Raft must run in time.
  bool HasTime() const override {
    return IsThisThread() && Clock::now() - busy_since_ < kAtOnceMax;
  }

 private:
  static constexpr auto kAtOnceMax = std::chrono::milliseconds(5);
  static constexpr size_t kEventsMax = 256;

  void Run();
  void WaitForEvents(Clock::time_point deadline);
  void HandleEvents(Clock::time_point deadline);
  void HandleFavored();
  void RunTasks();
  void RunTimers();
  Clock::time_point TakeTurn();
  void FlushAll();

  static inline thread_local EventLoop* of_clients_ = nullptr;

  const int epoll_;
  const int wake_;  // an eventfd

  std::atomic<bool> woken_{false};   // there is something to do: the loop must not wait
  std::atomic<bool> asleep_{false};  // the loop may be waiting: Wake must write to wake_
  std::atomic<std::thread::id> running_on_{};

  std::mutex tasks_mutex_;
  std::vector<Task> tasks_;
  std::mutex turn_mutex_;  // held during a turn
  Turn turn_;

  // Used by the loop's thread only.
  std::array<epoll_event, kEventsMax> events_;
  int events_count_ = 0;
  int next_event_ = 0;  // the first of events_ that was not handled yet
  std::vector<Socket*> preferred_;
  int favored_ = -1;  // an epoll that has only the favored sockets, once there is one
  std::vector<Task> running_tasks_;
  std::vector<Socket*> to_flush_;
  std::map<Timer, Task> timers_;
  uint64_t last_timer_ = 0;
  bool turn_taken_ = false;  // whether turn_ has run in this round
  Clock::time_point busy_since_;

  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace raftkv::rpc
