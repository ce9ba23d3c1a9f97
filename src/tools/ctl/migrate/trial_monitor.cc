#include "tools/ctl/migrate/trial_monitor.h"

#include <fmt/chrono.h>

#include <syncstream>
#include <utility>

#include "common/stop.h"

namespace raftkv::tools::ctl {
namespace {

constexpr std::chrono::milliseconds kProbeInterval(500);
// This outlasts an ordinary election, and a connection attempt to a dead machine.
constexpr std::chrono::seconds kProbeTimeout(3);

}  // namespace

void PrintDated(const std::string& line, std::ostream* out) {
  *out << fmt::format("{:%FT%TZ} {}", fmt::gmtime(std::time(nullptr)), line) << std::endl;
}

TrialMonitor::TrialMonitor(const Side& source, const Side& target, TrialReport report,
                           std::ostream* out)
    : source_(source.WithTimeout(kProbeTimeout)),
      target_(target.WithTimeout(kProbeTimeout)),
      report_(std::move(report)),
      out_(out),
      thread_([this](const std::stop_token& stop) { Run(stop); }) {}

void TrialMonitor::Note(const std::function<void(TrialFacts*)>& change) {
  const MutexLock lock(&mutex_);
  change(&facts_);
}

void TrialMonitor::Run(const std::stop_token& stop) {
  while (!WaitForStop(stop, kProbeInterval)) {
    Probe(&source_, &TrialFacts::source);
    Probe(&target_, &TrialFacts::target);
    std::osyncstream out(*out_);
    const MutexLock lock(&mutex_);
    for (const std::string& line : report_.Update(facts_, std::chrono::steady_clock::now())) {
      PrintDated(line, &out);
    }
  }
}

void TrialMonitor::Probe(Side* side, ClusterFacts TrialFacts::* cluster) {
  // This call comes first, so that the timed one finds an open connection.
  const auto status =
      side->Call(&etcdserverpb::Maintenance::Stub::Status, etcdserverpb::StatusRequest());
  const auto begin = std::chrono::steady_clock::now();
  const StatusOr<etcdserverpb::ResponseHeader> header =
      status.ok() ? side->Header() : status.status();
  const auto duration = std::chrono::steady_clock::now() - begin;
  const MutexLock lock(&mutex_);
  ClusterFacts& facts = facts_.*cluster;
  facts.status = header.status();
  if (!header.ok()) return;
  facts.revision = header->revision();
  facts.bytes = status->dbsize();
  facts.quota_bytes = status->dbsizequota();
  facts.probes.Add(duration);
}

}  // namespace raftkv::tools::ctl
