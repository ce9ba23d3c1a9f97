#include "bench/cpu_meter.h"

#include <sys/resource.h>

#include <algorithm>
#include <ctime>
#include <thread>

namespace raftkv::bench {
namespace {

double SecondsOf(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) * 1e-6;
}

// Returns 0 if there is no such process. More exact than /proc, which counts in hundredths of a
// second.
double CpuSecondsOf(int process) {
  clockid_t clock{};
  timespec used{};
  if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &used) != 0) return 0;
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) * 1e-9;
}

}  // namespace

CpuMeter::Sample CpuMeter::Read() const {
  Sample sample;
  sample.at = Clock::now();
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  sample.own_seconds = SecondsOf(usage.ru_utime) + SecondsOf(usage.ru_stime);
  for (const int process : others_) sample.others_seconds.push_back(CpuSecondsOf(process));
  return sample;
}

double CpuMeter::own_percent() const {
  const double wall = std::chrono::duration<double>(end_.at - begin_.at).count();
  const double processors = std::max(1U, std::thread::hardware_concurrency());
  return wall > 0 ? 100 * own_seconds() / (wall * processors) : 0;
}

std::vector<double> CpuMeter::others_seconds() const {
  std::vector<double> result;
  for (size_t i = 0; i < others_.size(); ++i) {
    // A process that ended meanwhile has nothing at the end.
    result.push_back(std::max(0.0, end_.others_seconds[i] - begin_.others_seconds[i]));
  }
  return result;
}

}  // namespace raftkv::bench
