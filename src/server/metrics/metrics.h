// Collects the metrics that a node exports to Prometheus. docs/reference/metrics.md lists their names.
#pragma once

#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>

#include <chrono>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/metrics/call_metrics.h"

namespace raftkv::server {

// All functions are thread-safe. Histograms are updated as events happen; all other values are read
// when Collect is called.
class Metrics {
 public:
  // Sets the current values of one part of the node.
  using Source = std::function<void(Metrics* out)>;
  // Returns whole metrics, for a part whose series come and go or that counts in buckets itself.
  using Families = std::function<std::vector<prometheus::MetricFamily>()>;

  // Starts with the metrics of the process.
  Metrics();

  // Adds a source. What it reads must outlive the last call of Collect or Text.
  void Add(Source source);
  // Adds a source that may wait for the disk. Its values stay as they are while `disk_hangs` returns
  // true, so that the other metrics can still tell of it.
  void AddFromDisk(Source source);
  void SetDiskCheck(std::function<bool()> disk_hangs) { disk_hangs_ = std::move(disk_hangs); }
  // Adds the counts of clients' calls. They must outlive the last call of Collect or Text too.
  void Add(const CallMetrics* calls);
  void AddFamilies(Families families);
  // Returns the histogram of durations with this name and labels, and creates it if it is new.
  prometheus::Histogram* Durations(const std::string& name, const std::string& help,
                                   const prometheus::Labels& labels = {});

  void SetGauge(const std::string& name, const std::string& help, double value,
                const prometheus::Labels& labels = {});
  // Raises a counter to `total`, which is counted elsewhere.
  void SetCounter(const std::string& name, const std::string& help, double total,
                  const prometheus::Labels& labels = {});
  // Returns all gauges of one name, for a source that has to remove some of them.
  prometheus::Family<prometheus::Gauge>& Gauges(const std::string& name, const std::string& help);

  // Returns the current values. May wait for the disk.
  std::vector<prometheus::MetricFamily> Collect();
  // Returns the current values in the Prometheus text format, under etcd's names too.
  std::string Text();

 private:
  prometheus::Registry registry_;
  std::mutex mutex_;  // one scrape at a time; guards the next two
  std::vector<Source> sources_;
  std::vector<Families> families_;
  std::function<bool()> disk_hangs_ = [] { return false; };  // set before the first scrape
  std::mutex disk_mutex_;
  std::vector<Source> disk_sources_;
};

// Returns a time as metrics give it: in seconds since 1970.
double UnixSeconds(std::chrono::system_clock::time_point time);

}  // namespace raftkv::server
