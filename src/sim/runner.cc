#include "sim/runner.h"

#include <malloc.h>
#include <poll.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <type_traits>
#include <utility>
#include <vector>

#include <spdlog/spdlog.h>

#include "common/files/new_file.h"
#include "sim/simulation.h"

namespace raftkv::sim {
namespace {

static_assert(std::is_trivially_copyable_v<RunSummary>, "it goes through a pipe");

// A run that takes more processor time than this hangs, and is ended.
constexpr time_t kSecondsMax = 600;

struct Child {
  uint64_t seed = 0;
  int pipe = -1;
};

RunResult RunHere(const Plan& plan, bool trace) {
  spdlog::set_level(trace ? spdlog::level::info : spdlog::level::off);
  spdlog::set_pattern("             log: %v");
  RunResult result;
  result.seed = plan.seed;
  // Never destroyed: the process ends with the run, and after a failure no node can be closed tidily.
  auto cluster = std::make_unique<Simulation>(plan, trace);
  try {
    cluster->Run();
  } catch (const Violation& violation) {
    result.outcome = Outcome::kSafety;
    result.message = violation.what();
  } catch (const Stuck& stuck) {
    result.outcome = Outcome::kLiveness;
    result.message = stuck.what();
  } catch (const std::exception& crash) {
    result.outcome = Outcome::kCrash;
    result.message = crash.what();
  }
  result.summary = cluster.release()->summary();
  return result;
}

// The child's end: the summary, then the message.
[[noreturn]] void RunAndReport(const Plan& plan, bool trace, int fd) {
  // Only one thread runs at a time, and memory that is freed is soon needed again.
  mallopt(M_ARENA_MAX, 1);
  mallopt(M_TRIM_THRESHOLD, 256 << 20);
  mallopt(M_MMAP_THRESHOLD, 16 << 20);
  itimerval limit{};
  limit.it_value.tv_sec = kSecondsMax;
  setitimer(ITIMER_PROF, &limit, nullptr);
  if (!trace) alarm(3 * kSecondsMax);  // A deadlock takes no processor time.
  const RunResult result = RunHere(plan, trace);
  std::fflush(stdout);
  WriteAll(fd, {reinterpret_cast<const char*>(&result.summary), sizeof(result.summary)});
  WriteAll(fd, result.message);
  // Without destructors: what a failed run holds is in no state to be put away.
  _exit(static_cast<int>(result.outcome));
}

std::pair<pid_t, Child> Launch(const Plan& plan, bool trace) {
  int ends[2];
  std::fflush(stdout);
  if (pipe(ends) != 0) {
    std::perror("raftkv-sim: pipe");
    std::exit(1);
  }
  const pid_t pid = fork();
  if (pid < 0) {
    std::perror("raftkv-sim: fork");
    std::exit(1);
  }
  if (pid == 0) {
    close(ends[0]);
    RunAndReport(plan, trace, ends[1]);
  }
  close(ends[1]);
  return {pid, Child{plan.seed, ends[0]}};
}

// Reads what the child reported, up to the end of its pipe.
RunResult ReadReport(const Child& child) {
  RunResult result;
  result.seed = child.seed;
  std::string bytes;
  char buffer[4096];
  for (ssize_t n; (n = read(child.pipe, buffer, sizeof(buffer))) > 0;) {
    bytes.append(buffer, static_cast<size_t>(n));
  }
  close(child.pipe);
  if (bytes.size() >= sizeof(RunSummary)) {
    std::memcpy(&result.summary, bytes.data(), sizeof(RunSummary));
    result.message = bytes.substr(sizeof(RunSummary));
  }
  return result;
}

// Waits for the child's end. Reads its pipe first, because a child with much to say waits for that.
RunResult Collect(pid_t pid, const Child& child) {
  RunResult result = ReadReport(child);
  int status = 0;
  waitpid(pid, &status, 0);
  if (WIFEXITED(status)) {
    result.outcome = static_cast<Outcome>(WEXITSTATUS(status));
  } else {
    result.outcome = Outcome::kCrash;
    result.message = std::string("ended by signal ") + strsignal(WTERMSIG(status));
  }
  return result;
}

// Waits until one of the children reports or ends, and returns its id.
pid_t AwaitAny(const std::map<pid_t, Child>& running) {
  std::vector<pollfd> pipes;
  for (const auto& [pid, child] : running) pipes.push_back({child.pipe, POLLIN, 0});
  for (;;) {
    poll(pipes.data(), pipes.size(), -1);
    auto polled = pipes.begin();
    for (const auto& [pid, child] : running) {
      if (polled++->revents != 0) return pid;
    }
  }
}

}  // namespace

RunResult RunApart(const Plan& plan, bool trace) {
  const auto [pid, child] = Launch(plan, trace);
  return Collect(pid, child);
}

void RunMany(size_t processes, const std::function<std::optional<Plan>()>& next,
             const std::function<bool(const RunResult&)>& done) {
  std::map<pid_t, Child> running;
  bool go_on = true;
  for (;;) {
    while (go_on && running.size() < processes) {
      const std::optional<Plan> plan = next();
      if (!plan) {
        go_on = false;
        break;
      }
      running.insert(Launch(*plan, /*trace=*/false));
    }
    if (running.empty()) return;
    const pid_t pid = AwaitAny(running);
    const RunResult result = Collect(pid, running.extract(pid).mapped());
    if (!done(result)) go_on = false;
  }
}

PlanLimits Shrink(uint64_t seed, const PlanLimits& limits, Outcome outcome,
                  const std::function<RunResult(const Plan&)>& run) {
  PlanLimits best = limits;
  uint64_t steps = 0;
  // Keeps a change of the best limits so far, if the run still fails with it.
  const auto still_fails = [&](const auto& change) {
    PlanLimits tried = best;
    change(tried);
    const RunResult result = run(MakePlan(seed, tried));
    if (result.outcome != outcome) return false;
    steps = result.summary.steps;
    best = std::move(tried);
    return true;
  };
  const Plan plan = MakePlan(seed, limits);
  for (size_t i = 0; i < kFaultKinds; ++i) {
    if (plan.faults[i] > 0)
      still_fails([i](PlanLimits& fewer) { fewer.without.insert(static_cast<Fault>(i)); });
  }
  for (size_t clients = 1; clients < plan.clients; ++clients) {
    if (still_fails([clients](PlanLimits& fewer) { fewer.clients = clients; })) break;
  }
  // What breaks a promise breaks it at its last step; what gets stuck may need less of the trouble.
  if (outcome == Outcome::kLiveness) {
    for (uint64_t half = plan.steps / 2; half > 10; half /= 2) {
      if (!still_fails([half](PlanLimits& fewer) { fewer.steps = half; })) break;
    }
  } else if (still_fails([](PlanLimits&) {}) && steps > 0) {
    still_fails([steps](PlanLimits& fewer) { fewer.steps = steps; });
  }
  return best;
}

std::string ReplayArguments(uint64_t seed, const PlanLimits& limits) {
  std::string command = "--seed " + std::to_string(seed);
  if (limits.is_bad_day) command += " --bad-days";
  if (limits.has_sites) command += " --sites";
  if (limits.has_old_copies) command += " --old-copies";
  if (limits.has_sick_members) command += " --sick-members";
  if (limits.has_filling_disks) command += " --filling-disks";
  if (limits.steps) command += " --steps " + std::to_string(*limits.steps);
  if (limits.clients) command += " --clients " + std::to_string(*limits.clients);
  for (const Fault fault : limits.without) {
    command += " --without " + std::string(FaultName(fault));
  }
  for (const Fault fault : limits.with) command += " --with " + std::string(FaultName(fault));
  return command;
}

}  // namespace raftkv::sim
