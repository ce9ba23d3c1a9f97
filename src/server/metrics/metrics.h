// Collects the metrics that a node exports to Prometheus. docs/reference/metrics.md lists their names.
#pragma once

#include <prometheus/histogram.h>
#include <prometheus/registry.h>

#include <chrono>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/metrics/scrape.h"

namespace raftkv::server {

// All functions are thread-safe. Histograms are updated as events happen; all other values are read
// when Collect is called.
class Metrics {
 public:
  // Sets the current values of one part of the node.
  using Source = std::function<void(Scrape* out)>;

  // Starts with the metrics of the process.
  Metrics();

  // Adds a source. What it reads must outlive the last call of Collect or Text.
  void Add(Source source);
  // Adds a source that may wait for the disk. Its values stay as they are while `disk_hangs` returns
  // true, so that the other metrics can still tell of it.
  void AddFromDisk(Source source);
  void SetDiskCheck(std::function<bool()> disk_hangs) { disk_hangs_ = std::move(disk_hangs); }
  // Returns the histogram of durations with this name and labels, and creates it if it is new.
  prometheus::Histogram* Durations(const std::string& name, const std::string& help,
                                   const prometheus::Labels& labels = {});

  // Returns the current values. May wait for the disk.
  std::vector<prometheus::MetricFamily> Collect();
  // Returns the current values in the Prometheus text format, under etcd's names too.
  std::string Text();

 private:
  prometheus::Registry histograms_;
  std::mutex mutex_;  // one scrape at a time; guards the next two
  std::vector<Source> sources_;
  Scrape from_disk_;
  std::function<bool()> disk_hangs_ = [] { return false; };  // set before the first scrape
  std::mutex disk_mutex_;                                    // before the other
  std::vector<Source> disk_sources_;
};

// Returns a time as metrics give it: in seconds since 1970.
double UnixSeconds(std::chrono::system_clock::time_point time);

}  // namespace raftkv::server
