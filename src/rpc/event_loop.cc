#include "rpc/event_loop.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>

#include "common/check.h"

namespace raftkv::rpc {
namespace {

// Rounds up: a task that is due in half a millisecond must not make the loop spin.
int MillisecondsUntil(EventLoop::Clock::time_point when) {
  if (when == EventLoop::Clock::time_point::max()) return -1;
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(when - EventLoop::Clock::now()).count();
  return static_cast<int>(std::clamp<int64_t>(left, 0, 60'000));
}

}  // namespace

EventLoop::EventLoop()
    : epoll_(epoll_create1(EPOLL_CLOEXEC)), wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  RAFTKV_CHECK(epoll_ >= 0 && wake_ >= 0, "the system has no descriptors left");
  // Edge-triggered, so that nobody needs to read it.
  RAFTKV_CHECK(Watch(wake_, EPOLLIN | EPOLLET, nullptr), "can't wait for an eventfd");
}

EventLoop::~EventLoop() {
  Stop();
  close(wake_);
  close(epoll_);
  if (favored_ >= 0) close(favored_);
}

void EventLoop::Start(const char* name, bool is_for_clients) {
  thread_ = std::thread([this, name, is_for_clients] {
    if (is_for_clients) of_clients_ = this;
    pthread_setname_np(pthread_self(), name);
    Run();
  });
}

void EventLoop::Stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  Wake();
  thread_.join();
}

// --- Sockets ----------------------------------------------------------------------------------

bool EventLoop::Watch(int descriptor, uint32_t events, Socket* socket) {
  epoll_event event{events, {socket}};
  return epoll_ctl(epoll_, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

bool EventLoop::ChangeEvents(int descriptor, uint32_t events, Socket* socket) {
  epoll_event event{events, {socket}};
  return epoll_ctl(epoll_, EPOLL_CTL_MOD, descriptor, &event) == 0;
}

// If the system refuses, the socket is still served with all the others.
void EventLoop::Favor(int descriptor, Socket* socket) {
  if (socket->is_favored_) return;
  if (favored_ < 0) favored_ = epoll_create1(EPOLL_CLOEXEC);
  epoll_event event{EPOLLIN, {socket}};
  socket->is_favored_ = epoll_ctl(favored_, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

void EventLoop::Remove(int descriptor, Socket* socket) {
  epoll_ctl(epoll_, EPOLL_CTL_DEL, descriptor, nullptr);
  if (std::exchange(socket->is_favored_, false))
    epoll_ctl(favored_, EPOLL_CTL_DEL, descriptor, nullptr);
  // It may have news that are still to be handled.
  for (int i = next_event_; i < events_count_; ++i) {
    if (events_[i].data.ptr == socket) events_[i].data.ptr = nullptr;
  }
  const size_t place = socket->flush_place_;
  if (place < to_flush_.size() && to_flush_[place] == socket) to_flush_[place] = nullptr;
  std::erase(preferred_, socket);
}

void EventLoop::WaitForEvents(Clock::time_point deadline) {
  asleep_ = true;
  // Whoever calls Wake from here on sees asleep_; whoever did before is seen here.
  const int wait_ms = woken_ ? 0 : MillisecondsUntil(deadline);
  events_count_ = std::max(epoll_wait(epoll_, events_.data(), kEventsMax, wait_ms), 0);
  next_event_ = 0;
  asleep_ = false;
}

void EventLoop::HandleEvents(Clock::time_point deadline) {
  // Finish the last list first: epoll would report the same busy sockets at its front again.
  const bool is_behind = next_event_ < events_count_;
  if (!is_behind) WaitForEvents(deadline);
  woken_ = false;  // everything that was posted until now is handled in this round
  busy_since_ = Clock::now();
  turn_taken_ = false;
  if (is_behind || events_count_ == kEventsMax) {
    for (size_t i = 0; i < preferred_.size(); ++i) preferred_[i]->OnReady(EPOLLIN);
    if (favored_ >= 0) HandleFavored();
  }
  while (next_event_ < events_count_) {
    const epoll_event& event = events_[next_event_++];
    if (auto* const socket = static_cast<Socket*>(event.data.ptr)) socket->OnReady(event.events);
    if (!HasTime()) break;  // Raft must take its turn in time
  }
}

// Asks for one socket at a time, which epoll then moves to the end of its queue.
void EventLoop::HandleFavored() {
  constexpr auto kShare = std::chrono::milliseconds(1);
  const Clock::time_point begin = Clock::now();
  epoll_event event;
  while (epoll_wait(favored_, &event, 1, 0) == 1) {
    static_cast<Socket*>(event.data.ptr)->OnReady(event.events);
    if (Clock::now() - begin >= kShare) break;
  }
  busy_since_ += Clock::now() - begin;  // The other sockets keep their time.
}

void EventLoop::FlushAll() {
  // Flush may add others.
  for (size_t i = 0; i < to_flush_.size(); ++i) {
    if (Socket* const socket = to_flush_[i]) socket->Flush();
  }
  to_flush_.clear();
}

// --- Tasks ------------------------------------------------------------------------------------

void EventLoop::Post(Task task) {
  {
    std::lock_guard lock(tasks_mutex_);
    tasks_.push_back(std::move(task));
    if (tasks_.size() > 1) return;  // the first has woken the loop
  }
  Wake();
}

void EventLoop::RunTasks() {
  {
    std::lock_guard lock(tasks_mutex_);
    running_tasks_.swap(tasks_);
  }
  for (Task& task : running_tasks_) task();
  running_tasks_.clear();
  std::lock_guard lock(tasks_mutex_);
  if (!tasks_.empty()) woken_ = true;  // posted by those just now: run in the next round
}

EventLoop::Timer EventLoop::SetTimer(Clock::time_point when, Task task) {
  const Timer timer{when, ++last_timer_};
  timers_[timer] = std::move(task);
  return timer;
}

void EventLoop::RunTimers() {
  while (!timers_.empty() && timers_.begin()->first.first <= busy_since_) {
    timers_.extract(timers_.begin()).mapped()();
  }
}

// --- Turns ------------------------------------------------------------------------------------

void EventLoop::SetTurn(Turn turn) {
  {
    std::lock_guard lock(turn_mutex_);
    turn_ = std::move(turn);
  }
  Wake();
}

void EventLoop::Wake() {
  // A turn follows in this round anyway.
  if (IsThisThread() && !turn_taken_) return;
  woken_ = true;
  if (asleep_.exchange(false)) eventfd_write(wake_, 1);
}

EventLoop::Clock::time_point EventLoop::TakeTurn() {
  std::lock_guard lock(turn_mutex_);
  busy_since_ = Clock::now();
  turn_taken_ = true;
  return turn_ ? turn_() : Clock::time_point::max();
}

void EventLoop::Run() {
  running_on_ = std::this_thread::get_id();
  Clock::time_point deadline = TakeTurn();
  bool last_round = false;
  while (!last_round) {
    last_round = stopping_;
    if (!timers_.empty()) deadline = std::min(deadline, timers_.begin()->first.first);
    HandleEvents(last_round ? Clock::time_point() : deadline);
    RunTimers();
    RunTasks();  // last: timers may post some
    deadline = TakeTurn();
    FlushAll();
  }
  running_on_ = std::thread::id();
}

}  // namespace raftkv::rpc
