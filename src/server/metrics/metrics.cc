#include "server/metrics/metrics.h"

#include <prometheus/text_serializer.h>
#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "server/config/options.h"
#include "server/metrics/etcd_names.h"
#include "server/process/logging.h"

namespace raftkv::server {
namespace {

// From 50 us (a fast disk's fsync) up by doubling to 1.6 s.
prometheus::Histogram::BucketBoundaries LatencyBuckets() {
  prometheus::Histogram::BucketBoundaries buckets;
  for (double bound = 50e-6; bound < 2; bound *= 2) buckets.push_back(bound);
  return buckets;
}

double Seconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) * 1e-6;
}

void CollectProcess(double start_seconds, Scrape* out) {
  out->SetGauge("process_start_time_seconds", "When this process started, since 1970",
                start_seconds);
  out->SetGauge("raftkv_version_info", "1, with the version of raftkv", 1,
                {{"version", Version()}});
  std::ifstream statm("/proc/self/statm");
  uint64_t pages_total = 0;
  uint64_t pages_resident = 0;
  statm >> pages_total >> pages_resident;
  const auto page = static_cast<double>(sysconf(_SC_PAGESIZE));
  out->SetGauge("process_resident_memory_bytes", "Resident memory",
                static_cast<double>(pages_resident) * page);
  out->SetGauge("process_virtual_memory_bytes", "Virtual memory",
                static_cast<double>(pages_total) * page);
  std::error_code ignored;
  const auto open = std::filesystem::directory_iterator("/proc/self/fd", ignored);
  out->SetGauge("process_open_fds", "Open files and connections",
                std::distance(begin(open), end(open)));
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  out->SetGauge("process_max_fds", "Most files and connections that may be open", limit.rlim_cur);
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  out->SetCounter("process_cpu_seconds_total", "User and system CPU time",
                  Seconds(usage.ru_utime) + Seconds(usage.ru_stime));
  out->SetCounter("raftkv_log_lines_dropped_total",
                  "Lines of this process's log that stderr did not take", LogLinesLost());
}

}  // namespace

double UnixSeconds(std::chrono::system_clock::time_point time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

Metrics::Metrics()
    : sources_{std::bind_front(CollectProcess, UnixSeconds(std::chrono::system_clock::now()))} {}

void Metrics::Add(Source source) {
  std::lock_guard lock(mutex_);
  sources_.push_back(std::move(source));
}

void Metrics::AddFromDisk(Source source) {
  std::lock_guard lock(disk_mutex_);
  disk_sources_.push_back(std::move(source));
}

prometheus::Histogram* Metrics::Durations(const std::string& name, const std::string& help,
                                          const prometheus::Labels& labels) {
  return &prometheus::BuildHistogram()
              .Name(name)
              .Help(help)
              .Register(histograms_)
              .Add(labels, LatencyBuckets());
}

std::vector<prometheus::MetricFamily> Metrics::Collect() {
  if (!disk_hangs_()) {
    std::lock_guard disk_lock(disk_mutex_);
    Scrape read;
    for (const Source& source : disk_sources_) source(&read);
    std::lock_guard lock(mutex_);
    from_disk_ = std::move(read);
  }
  std::lock_guard lock(mutex_);
  Scrape scrape = from_disk_;
  for (const Source& source : sources_) source(&scrape);
  std::vector<prometheus::MetricFamily> families = histograms_.Collect();
  for (auto& [name, metric] : scrape.metrics) families.push_back(std::move(metric));
  return families;
}

std::string Metrics::Text() {
  std::vector<prometheus::MetricFamily> families = Collect();
  AddEtcdNames(&families);
  return prometheus::TextSerializer().Serialize(families);
}

}  // namespace raftkv::server
