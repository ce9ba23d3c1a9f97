// What a process logs while nobody reads its stderr, or nobody can any more. Each test makes such a
// process, which has to end by itself.
#include "server/process/stderr_relay.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <sstream>
#include <string>
#include <thread>

#include "common/check.h"
#include "server/process/logging.h"

namespace raftkv::server {
namespace {

constexpr int kManyLines = 50'000;  // more than any pipe holds

class LoggingProcess {
 public:
  // Runs `work` in a process whose stderr is a pipe that is read by ReadAll alone.
  explicit LoggingProcess(const std::function<void()>& work) {
    std::array<int, 2> log{};
    std::array<int, 2> news{};
    EXPECT_EQ(pipe(log.data()), 0);
    EXPECT_EQ(pipe(news.data()), 0);
    pid_ = fork();
    if (pid_ == 0) {
      alarm(60);  // should it hang after all
      signal(SIGPIPE, SIG_IGN);
      close(log[0]);
      dup2(log[1], STDERR_FILENO);
      close(log[1]);
      if (!StartStderrRelay().ok()) _exit(3);
      SetUpLogging("info", "text");
      work();
      (void)!write(news[1], "x", 1);
      // Here it goes on once the test reads.
      EndStderrRelay(std::chrono::seconds(30));
      _exit(0);
    }
    close(log[1]);
    close(news[1]);
    log_ = log[0];
    news_ = news[0];
  }
  ~LoggingProcess() {
    if (log_ >= 0) close(log_);
    close(news_);
  }

  // Waits until `work` has returned. False when the process ended in it.
  bool IsDone() {
    char news = 0;
    return read(news_, &news, 1) == 1;
  }

  std::string ReadAll() {
    std::string text;
    std::array<char, 4096> buffer;
    for (ssize_t got; (got = read(log_, buffer.data(), buffer.size())) > 0;) {
      text.append(buffer.data(), static_cast<size_t>(got));
    }
    return text;
  }

  void CloseLog() {
    close(log_);
    log_ = -1;
  }

  // As waitpid gives it.
  int Wait() const {
    int status = 0;
    waitpid(pid_, &status, 0);
    return status;
  }

 private:
  pid_t pid_ = 0;
  int log_ = -1;
  int news_ = -1;
};

void LogLines(int lines) {
  for (int i = 0; i < lines; ++i) spdlog::info("line {} {}", i, std::string(100, '.'));
}

TEST(StderrRelay, AProcessThatNobodyReadsGoesOnAndSaysWhatItDropped) {
  LoggingProcess process([] { LogLines(kManyLines); });
  ASSERT_TRUE(process.IsDone());
  std::istringstream log(process.ReadAll());
  int lines = 0;
  int dropped = 0;
  for (std::string line; std::getline(log, line);) {
    const size_t says = line.find("lines of this log were dropped");
    if (says == std::string::npos) {
      EXPECT_NE(line.find("info line " + std::to_string(lines + dropped) + " ."), std::string::npos)
          << line;
      EXPECT_TRUE(line.ends_with(std::string(100, '.'))) << line;
      ++lines;
      continue;
    }
    const size_t number = line.rfind(' ', says - 2) + 1;
    int more = 0;
    std::from_chars(line.data() + number, line.data() + line.size(), more);
    dropped += more;
  }
  EXPECT_EQ(lines + dropped, kManyLines);
  EXPECT_GT(lines, 100);
  EXPECT_GT(dropped, 100);
  EXPECT_EQ(process.Wait(), 0);
}

TEST(StderrRelay, AReaderThatWentAwayIsNoMatter) {
  // Only then does it begin to log.
  std::array<int, 2> go{};
  ASSERT_EQ(pipe(go.data()), 0);
  LoggingProcess process([&go] {
    char byte = 0;
    (void)!read(go[0], &byte, 1);
    LogLines(kManyLines);
    if (LogLinesLost() == 0) _exit(4);
  });
  process.CloseLog();
  ASSERT_EQ(write(go[1], "x", 1), 1);
  EXPECT_TRUE(process.IsDone());
  EXPECT_EQ(process.Wait(), 0);
}

TEST(StderrRelay, ACrashSaysWhyAndWhatCameBefore) {
  LoggingProcess process([] {
    LogLines(10);
    RAFTKV_CHECK(false, "for a reason");
  });
  const std::string log = process.ReadAll();
  EXPECT_NE(log.find("line 9"), std::string::npos);
  EXPECT_NE(log.find("for a reason"), std::string::npos) << log;
  const int status = process.Wait();
  EXPECT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT) << status;
}

TEST(StderrRelay, ACrashEndsTheProcessThoughNobodyReads) {
  LoggingProcess process([] {
    LogLines(kManyLines);
    RAFTKV_CHECK(false, "for a reason");
  });
  const int status = process.Wait();
  EXPECT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT) << status;
}

// Aborts on two threads, while the relay has still to copy a line.
void AbortTwice() {
  if (!StartStderrRelay().ok()) return;
  std::atomic<bool> is_held{false};
  WatchStderrRelay(
      [&] {
        if (is_held.exchange(true)) return;
        // The first abort takes stderr away. The second comes while the relay is slow.
        while (write(STDERR_FILENO, "", 0) == 0) std::this_thread::yield();
        std::thread(std::abort).detach();
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
      },
      [](uint64_t) {});
  std::fputs("an earlier line\n", stderr);
  while (!is_held) std::this_thread::yield();
  std::fputs("the reason\n", stderr);
  std::abort();
}

// On a full disk, both the log writer and the apply thread abort.
TEST(StderrRelayTwoThreadsDeathTest, ASecondAbortDoesNotCutOffTheReason) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(AbortTwice(), testing::KilledBySignal(SIGABRT), "the reason");
}

}  // namespace
}  // namespace raftkv::server
