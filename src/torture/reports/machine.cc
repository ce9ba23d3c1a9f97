#include "torture/reports/machine.h"

#include <sched.h>

#include <cmath>
#include <fstream>
#include <iterator>
#include <sstream>

namespace raftkv::torture {
namespace {

constexpr double kLinksLateMax = 0.05;
// With less to spare, a node may wait for a processor longer than for anything else.
constexpr double kProcessorsBusyMax = 0.95;

constexpr char kTakeLess[] =
    ", as this machine is too slow for this run: take fewer --nodes or --clients, or a lower "
    "--rate";

ProcessorTimes TimesNow() {
  cpu_set_t set;
  CPU_ZERO(&set);
  sched_getaffinity(0, sizeof set, &set);
  std::string allowed;
  for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu) allowed += CPU_ISSET(cpu, &set) ? '1' : '0';
  std::ifstream file("/proc/stat");
  return ReadProcessorTimes({std::istreambuf_iterator<char>(file), {}}, allowed);
}

std::string Percent(double share) { return std::to_string(std::lround(share * 100)) + "%"; }

}  // namespace

ProcessorTimes ReadProcessorTimes(const std::string& stat, const std::string& allowed) {
  ProcessorTimes times;
  std::istringstream lines(stat);
  std::string line;
  while (std::getline(lines, line)) {
    std::istringstream words(line);
    std::string name;
    words >> name;
    // The first line, without a number, is of all processors.
    if (!name.starts_with("cpu") || name.size() == 3) continue;
    const size_t cpu = std::stoul(name.substr(3));
    if (cpu >= allowed.size() || allowed[cpu] != '1') continue;
    // user nice system idle iowait irq softirq steal; what follows is contained in these.
    double time = 0;
    for (int field = 0; field < 8 && words >> time; ++field) {
      times.all += time;
      if (field != 3 && field != 4) times.busy += time;
    }
  }
  return times;
}

std::string WhyLess(const MachineUse& use) {
  if (!use.trouble.empty()) return use.trouble;
  if (use.links_late <= kLinksLateMax) return "";
  return "this program carried the links between the nodes late for " + Percent(use.links_late) +
         " of the time" + kTakeLess;
}

std::string WhyLate(const MachineUse& use) {
  const std::string less = WhyLess(use);
  if (!less.empty() || use.processors_busy <= kProcessorsBusyMax) return less;
  return "the processors were busy for " + Percent(use.processors_busy) + " of the time" +
         kTakeLess;
}

MachineMeter::MachineMeter(const Network* network)
    : network_(network),
      begin_(Clock::now()),
      late_before_(network == nullptr ? Clock::duration::zero()
                                      : network->punctuality().Late(begin_)),
      times_before_(TimesNow()) {}

MachineUse MachineMeter::Use() const {
  MachineUse use;
  const Clock::time_point now = Clock::now();
  const ProcessorTimes times = TimesNow();
  if (times.all > times_before_.all) {
    use.processors_busy = (times.busy - times_before_.busy) / (times.all - times_before_.all);
  }
  if (network_ == nullptr || now <= begin_) return use;
  const std::chrono::duration<double> late = network_->punctuality().Late(now) - late_before_;
  use.links_late = late / std::chrono::duration<double>(now - begin_);
  use.trouble = network_->trouble();
  return use;
}

}  // namespace raftkv::torture
