#include "rpc/event_loop.h"

#include <gtest/gtest.h>

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace raftkv::rpc {
namespace {

using Clock = EventLoop::Clock;
constexpr auto kPatience = std::chrono::seconds(30);

struct RunningLoop {
  RunningLoop() { loop.Start(); }
  EventLoop* get() { return &loop; }
  EventLoop loop;
};

// Counts turns; the n-th one, from when it is waited for, can be awaited.
struct Turns {
  std::mutex mutex;
  std::condition_variable changed;
  int taken = 0;
  Clock::time_point next = Clock::time_point::max();

  EventLoop::Turn Take() {
    return [this] {
      std::lock_guard lock(mutex);
      ++taken;
      changed.notify_all();
      return next;
    };
  }
  bool WaitFor(int n) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, kPatience, [&] { return taken >= n; });
  }
  int count() {
    std::lock_guard lock(mutex);
    return taken;
  }
};

TEST(EventLoopTest, ATurnFollowsEachWakeFromAnyThread) {
  Turns turns;
  RunningLoop loop;
  loop.get()->SetTurn(turns.Take());
  ASSERT_TRUE(turns.WaitFor(1));
  for (int i = 0; i < 1000; ++i) {
    const int before = turns.count();
    std::thread other([&] { loop.get()->Wake(); });
    ASSERT_TRUE(turns.WaitFor(before + 1)) << i;
    other.join();
  }
}

// What many threads have put somewhere before they woke the loop is seen by some turn.
TEST(EventLoopTest, NoWakeIsLost) {
  constexpr int kThreads = 4;
  constexpr int kEach = 20'000;
  std::atomic<int> put{0};
  std::promise<void> all_seen;
  RunningLoop loop;
  int seen = 0;
  loop.get()->SetTurn([&] {
    seen += put.exchange(0);
    if (seen == kThreads * kEach) all_seen.set_value();
    if (seen >= kThreads * kEach) seen = -1;
    return Clock::time_point::max();
  });
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      for (int n = 0; n < kEach; ++n) {
        put.fetch_add(1);
        loop.get()->Wake();
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(all_seen.get_future().wait_for(kPatience), std::future_status::ready);
  loop.get()->SetTurn(nullptr);
}

TEST(EventLoopTest, TurnsAreTakenByTheTimeThatWasAskedFor) {
  Turns turns;
  turns.next = Clock::time_point();  // at once, always
  RunningLoop loop;
  loop.get()->SetTurn(turns.Take());
  EXPECT_TRUE(turns.WaitFor(100));
}

TEST(EventLoopTest, WhatIsDoneAtOnceLeavesTheNextTurnItsTime) {
  RunningLoop loop;
  EXPECT_FALSE(loop.get()->HasTime()) << "not on the loop's thread";
  std::promise<bool> ended;
  int turn = 0;
  bool at_first = true;  // of each turn
  loop.get()->SetTurn([&] {
    if (turn == 10) return Clock::time_point::max();
    at_first = at_first && loop.get()->HasTime();
    const auto until = Clock::now() + kPatience;
    while (loop.get()->HasTime() && Clock::now() < until) {
    }
    if (loop.get()->HasTime() || ++turn == 10) ended.set_value(!loop.get()->HasTime());
    return Clock::time_point();  // the next at once
  });
  EXPECT_TRUE(ended.get_future().get()) << "the time has no end";
  loop.get()->SetTurn(nullptr);
  EXPECT_TRUE(at_first);
}

TEST(EventLoopTest, NoTurnIsTakenAfterItWasRemoved) {
  auto turns = std::make_unique<Turns>();
  turns->next = Clock::time_point();
  RunningLoop loop;
  loop.get()->SetTurn(turns->Take());
  ASSERT_TRUE(turns->WaitFor(1));
  loop.get()->SetTurn(nullptr);
  turns = nullptr;  // a sanitizer would notice
  loop.get()->Wake();
}

TEST(EventLoopTest, OneThatWasNeverStartedStops) {
  EventLoop loop;
  loop.Wake();
  loop.Stop();
  loop.Stop();
}

TEST(EventLoopTest, TasksRunInOrderAndAllOfThemBeforeTheEnd) {
  std::vector<int> ran;
  {
    RunningLoop loop;
    for (int i = 0; i < 1000; ++i) {
      loop.get()->Post([&, i] {
        ran.push_back(i);
        if (i == 999) loop.get()->Post([&] { ran.push_back(1000); });
      });
    }
    std::promise<void> last;
    loop.get()->Post([&] { loop.get()->Post([&] { last.set_value(); }); });
    ASSERT_EQ(last.get_future().wait_for(kPatience), std::future_status::ready);
    loop.get()->Post([&] { ran.push_back(1001); });
  }
  ASSERT_EQ(ran.size(), 1002u);
  EXPECT_TRUE(std::is_sorted(ran.begin(), ran.end()));
}

TEST(EventLoopTest, TimersRunWhenTheyAreDueUnlessCancelled) {
  RunningLoop loop;
  std::promise<std::vector<int>> done;
  std::vector<int> ran;
  loop.get()->Post([&] {
    const auto now = Clock::now();
    loop.get()->SetTimer(now + std::chrono::milliseconds(20), [&] { done.set_value(ran); });
    loop.get()->SetTimer(now + std::chrono::milliseconds(10), [&] { ran.push_back(2); });
    loop.get()->SetTimer(now, [&] { ran.push_back(1); });
    const EventLoop::Timer cancelled = loop.get()->SetTimer(now, [&] { ran.push_back(3); });
    loop.get()->CancelTimer(cancelled);
  });
  EXPECT_EQ(done.get_future().get(), (std::vector<int>{1, 2}));
}

// Nothing else wakes the loop here.
TEST(EventLoopTest, ATaskThatATimerPostsRunsAtOnce) {
  RunningLoop loop;
  std::promise<void> done;
  loop.get()->Post([&] {
    loop.get()->SetTimer(Clock::now() + std::chrono::milliseconds(1),
                         [&] { loop.get()->Post([&] { done.set_value(); }); });
  });
  EXPECT_EQ(done.get_future().wait_for(kPatience), std::future_status::ready);
}

// Two sockets with news in one round: the first to be told removes the other.
TEST(EventLoopTest, NoSocketHearsOfAnythingAfterItWasRemoved) {
  struct Socket final : EventLoop::Socket {
    void OnReady(uint32_t) override {
      char byte = 0;
      EXPECT_EQ(read(ends[0], &byte, 1), 1);
      ++told;
      loop->Remove(other->ends[0], other);
      done->set_value();
    }
    EventLoop* loop = nullptr;
    Socket* other = nullptr;
    std::promise<void>* done = nullptr;
    int ends[2];
    int told = 0;
  };
  std::promise<void> done;
  Socket sockets[2];
  {
    RunningLoop loop;
    for (int i = 0; i < 2; ++i) {
      ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets[i].ends), 0);
      sockets[i].loop = loop.get();
      sockets[i].other = &sockets[1 - i];
      sockets[i].done = &done;
      ASSERT_EQ(write(sockets[i].ends[1], "x", 1), 1);
    }
    loop.get()->Post([&] {
      for (Socket& socket : sockets) {
        EXPECT_TRUE(loop.get()->Watch(socket.ends[0], EPOLLIN, &socket));
      }
    });
    ASSERT_EQ(done.get_future().wait_for(kPatience), std::future_status::ready);
  }
  EXPECT_EQ(sockets[0].told + sockets[1].told, 1);
  for (const Socket& socket : sockets) {
    close(socket.ends[0]);
    close(socket.ends[1]);
  }
}

// Returns the order in which a loop serves sockets with these names. P is preferred, and digits are
// favored.
std::string ServeBusySockets(std::string_view names) {
  // It always has news, and uses up the time of a whole round.
  struct Busy final : EventLoop::Socket {
    void OnReady(uint32_t) override {
      *order += name;
      while (loop->HasTime()) {
      }
      std::this_thread::sleep_for(
          std::chrono::milliseconds(1));  // and the share of favored sockets
    }
    EventLoop* loop = nullptr;
    std::string* order = nullptr;
    char name = 0;
  };
  EventLoop loop;
  std::string order;
  std::vector<Busy> sockets(names.size());
  std::vector<int> descriptors;
  for (Busy& socket : sockets) {
    socket.loop = &loop;
    socket.order = &order;
    socket.name = names[descriptors.size()];
    descriptors.push_back(eventfd(1, 0));
    EXPECT_TRUE(loop.Watch(descriptors.back(), EPOLLIN, &socket));
    if (socket.name == 'P') loop.Prefer(&socket);
    if (socket.name <= '9') loop.Favor(descriptors.back(), &socket);
  }
  Turns turns;
  loop.SetTurn(turns.Take());
  loop.Start();
  EXPECT_TRUE(turns.WaitFor(6));
  loop.Stop();
  for (const int descriptor : descriptors) close(descriptor);
  return order;
}

TEST(EventLoopTest, BusySocketsTakeTurnsAndAPreferredOneGoesFirst) {
  EXPECT_EQ(ServeBusySockets("abcP").substr(0, 5), "aPbPc");
}

TEST(EventLoopTest, FavoredSocketsTakeTurnsInGoingFirst) {
  EXPECT_EQ(ServeBusySockets("abcd12").substr(0, 7), "a1b2c1d");
}

}  // namespace
}  // namespace raftkv::rpc
