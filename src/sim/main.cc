// raftkv-sim: whole clusters in one thread, each from a seed (docs/internals/testing.md).
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <random>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>

#include "common/cli/parse.h"
#include "common/formats/terminal.h"
#include "common/mutation.h"
#include "common/standard_streams.h"
#include "sim/runner.h"
#include "sim/timed/timed_run.h"

namespace raftkv::sim {
namespace {

using Clock = std::chrono::steady_clock;

struct CommandLine {
  std::string program;
  std::string mutation;
  std::optional<uint64_t> seed;
  uint64_t seeds = 1;
  double seconds = 0;
  size_t jobs = 1;
  bool trace = false;
  bool shrink = false;
  bool keeps_going = false;
  PlanLimits limits;
};

// Returns the commit of the checkout in which this program was built, if it is still there.
std::string Commit() {
  std::FILE* const git = popen(
      "git -C \"$(dirname \"$(readlink /proc/$PPID/exe)\")\" describe --always --dirty --abbrev=12 "
      "2>/dev/null",
      "r");
  if (git == nullptr) return "unknown";
  char text[100] = {};
  const bool got = std::fgets(text, sizeof(text), git) != nullptr;
  pclose(git);
  std::string commit = got ? text : "unknown";
  while (!commit.empty() && commit.back() == '\n') commit.pop_back();
  return commit;
}

std::string ReplayCommand(uint64_t seed, const PlanLimits& limits, const CommandLine& line) {
  const std::string mutation = line.mutation.empty() ? "" : " --mutation " + line.mutation;
  return line.program + " " + ReplayArguments(seed, limits) + mutation;
}

const char* Name(Outcome outcome) {
  switch (outcome) {
    case Outcome::kOk:
      return "ok";
    case Outcome::kSafety:
      return "SAFETY";
    case Outcome::kLiveness:
      return "LIVENESS";
    case Outcome::kCrash:
      return "CRASH";
  }
  return "?";
}

void PrintFailure(const RunResult& result, const CommandLine& line) {
  // The message may quote a value, and large values are random bytes.
  const std::string message = EscapeControls(result.message);
  std::printf(
      "%s: seed %llu: %s\n  after %llu steps, %.1f simulated seconds\n  plan: %s\n"
      "  commit: %s\n  replay: %s\n",
      Name(result.outcome), static_cast<unsigned long long>(result.seed), message.c_str(),
      static_cast<unsigned long long>(result.summary.steps),
      static_cast<double>(result.summary.micros) / 1e6,
      ToString(MakePlan(result.seed, line.limits)).c_str(), Commit().c_str(),
      ReplayCommand(result.seed, line.limits, line).c_str());
  if (line.shrink) {
    const PlanLimits small = Shrink(result.seed, line.limits, result.outcome, [](const Plan& plan) {
      return RunApart(plan, /*trace=*/false);
    });
    std::printf("  shrunk: %s\n", ReplayCommand(result.seed, small, line).c_str());
  }
  std::fflush(stdout);
}

std::string DescribeBadDays(const RunSummary& total) {
  std::string text = "simulated seconds " + std::to_string(total.micros / 1'000'000) + ", starts " +
                     std::to_string(total.restarts) + ", writes acknowledged " +
                     std::to_string(total.acknowledged) + "\nevents:";
  for (size_t i = 0; i < total.bad_days.size(); ++i) {
    text += " " + std::string(kEventNames[i]) + " " + std::to_string(total.bad_days[i]);
  }
  return text;
}

std::string Describe(const RunSummary& total, const PlanLimits& limits) {
  if (limits.is_bad_day) return DescribeBadDays(total);
  if (limits.has_filling_disks) {
    return "entries " + std::to_string(total.committed) + ", restarts " +
           std::to_string(total.restarts);
  }
  if (!limits.has_sick_members) return ToString(total);
  return "simulated seconds " + std::to_string(total.micros / 1'000'000) + ", answers checked " +
         std::to_string(total.acknowledged) + ", leaders " + std::to_string(total.leaders);
}

int Run(const CommandLine& line) {
  std::random_device device;
  const uint64_t first = line.seed ? *line.seed : device();
  if (line.trace) {
    const RunResult result = RunApart(MakePlan(first, line.limits), /*trace=*/true);
    if (result.outcome != Outcome::kOk) PrintFailure(result, line);
    return static_cast<int>(result.outcome);
  }
  const auto start = Clock::now();
  uint64_t begun = 0;
  uint64_t passed = 0;
  RunSummary total;
  Outcome outcome = Outcome::kOk;
  RunMany(
      line.jobs,
      [&]() -> std::optional<Plan> {
        const double elapsed = std::chrono::duration<double>(Clock::now() - start).count();
        if (line.seconds > 0 ? elapsed > line.seconds : begun >= line.seeds) return std::nullopt;
        return MakePlan(first + begun++, line.limits);
      },
      [&](const RunResult& result) {
        if (result.outcome == Outcome::kOk) {
          total.Add(result.summary);
          ++passed;
          return true;
        }
        if (outcome == Outcome::kOk || line.keeps_going) PrintFailure(result, line);
        if (outcome == Outcome::kOk) outcome = result.outcome;
        return line.keeps_going;
      });
  const double elapsed = std::chrono::duration<double>(Clock::now() - start).count();
  std::printf("seeds from %llu: %llu passed, in %.1f s\n%s\n",
              static_cast<unsigned long long>(first), static_cast<unsigned long long>(passed),
              elapsed, Describe(total, line.limits).c_str());
  if (line.seeds == 1) {
    std::printf("trace hash %016llx\n", static_cast<unsigned long long>(total.hash));
  }
  return static_cast<int>(outcome);
}

// Returns false, and says why, if a name is unknown.
bool ParseFaults(const std::vector<std::string>& names, std::set<Fault>* faults) {
  for (const std::string& name : names) {
    const std::optional<Fault> fault = ParseFault(name);
    if (!fault) {
      std::string known;
      for (size_t i = 0; i < kFaultKinds; ++i)
        known += " " + std::string(FaultName(static_cast<Fault>(i)));
      std::fprintf(stderr, "raftkv-sim: there is no fault %s; there are:%s\n", name.c_str(),
                   known.c_str());
      return false;
    }
    faults->insert(*fault);
  }
  return true;
}

Status PrintSpeed() {
  RAFTKV_ASSIGN_OR_RETURN(const Scenario scenario, ReadScenario(std::cin));
  RAFTKV_ASSIGN_OR_RETURN(const auto results, RunTimed(scenario));
  std::puts(ResultsAsJson(results, scenario.seconds).c_str());
  return Status::Ok();
}

}  // namespace

int Main(int argc, char** argv) {
  CLI::App app("Simulates a whole raftkv cluster in one thread, with faults, from a seed.",
               "raftkv-sim");
  CommandLine line;
  line.program = argv[0];
  std::vector<std::string> without;
  std::vector<std::string> with;
  double hours = 0;
  bool is_timed = false;
  app.add_option("--seed", line.seed, "The first seed; a random one if not given");
  app.add_option("--seeds", line.seeds, "How many seeds, one after the other");
  app.add_option("--seconds", line.seconds, "Go on for so long instead");
  app.add_option("--hours", hours, "Go on for so long instead");
  app.add_option("--steps", line.limits.steps, "Events of a run before the faults stop");
  app.add_option("--clients", line.limits.clients, "No more clients than this");
  app.add_option("--without", without, "Leave out a kind of fault (may be repeated)");
  app.add_option("--with", with, "Add a kind of fault to every run (may be repeated)");
  app.add_option("--jobs", line.jobs, "Processes at a time; 0: one a processor");
#ifdef RAFTKV_MUTATIONS
  app.add_option("--mutation", line.mutation, "Put a known bug back (src/common/mutation.h)");
#endif
  app.add_flag("--trace", line.trace, "Print every event of one run");
  app.add_flag("--keep-going", line.keeps_going, "Go on with the other seeds after a failure");
  app.add_flag("--shrink", line.shrink, "Make a failure smaller");
  app.add_flag(
      "--timed", is_timed,
      "Simulate the speed of the cluster that standard input describes; bench/regions uses it");
  app.add_flag("--bad-days", line.limits.is_bad_day,
               "Simulate an operator's mishaps with volumes, twin clusters and recoveries")
      ->excludes("--timed");
  app.add_flag("--sites", line.limits.has_sites,
               "With --bad-days: six members at two sites, which are also switched and lost")
      ->needs("--bad-days");
  app.add_flag("--sick-members", line.limits.has_sick_members,
               "Simulate slow and hanging disks and bad links, and judge availability")
      ->excludes("--timed");
  app.add_flag("--filling-disks", line.limits.has_filling_disks,
               "Simulate merges on disks that fill up, one of them sooner than the others")
      ->excludes("--timed");
  app.add_flag("--old-copies", line.limits.has_old_copies,
               "Simulate rollbacks of any members, clones, half-copied backups and wrong clocks")
      ->excludes("--timed", "--bad-days", "--sick-members", "--filling-disks", "--with");
  if (const auto code = cli::Parse(&app, argc, argv)) return *code == 0 ? 0 : 2;
  if (is_timed) {
    const Status status = PrintSpeed();
    if (!status.ok()) std::fprintf(stderr, "raftkv-sim: %s\n", status.message().c_str());
    return status.ok() ? 0 : 2;
  }
#ifdef RAFTKV_MUTATIONS
  if (!line.mutation.empty()) {
    const auto it = std::find(kMutationNames.begin(), kMutationNames.end(), line.mutation);
    if (it == kMutationNames.end()) {
      std::fprintf(stderr, "raftkv-sim: there is no mutation %s\n", line.mutation.c_str());
      return 2;
    }
    active_mutation = static_cast<Mutation>(it - kMutationNames.begin());
  }
#endif
  if (!ParseFaults(without, &line.limits.without) || !ParseFaults(with, &line.limits.with))
    return 2;
  if (hours > 0) line.seconds = hours * 3600;
  if (line.jobs == 0) line.jobs = static_cast<size_t>(sysconf(_SC_NPROCESSORS_ONLN));
  return Run(line);
}

}  // namespace raftkv::sim

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
  return raftkv::sim::Main(argc, argv);
}
