// Holds the values that a node's metrics have at one moment. Each scrape begins empty, so a series that
// is no longer set, such as that of a removed member, is gone.
#pragma once

#include <prometheus/labels.h>
#include <prometheus/metric_family.h>

#include <chrono>
#include <cmath>
#include <map>
#include <string>

namespace raftkv::server {

// Holds the series of one name. Give each set of labels at most once.
struct Metric : prometheus::MetricFamily {
  using Seconds = std::chrono::duration<double>;

  void Set(double value, const prometheus::Labels& labels = {}) {
    prometheus::ClientMetric& series = AddSeries(labels);
    series.gauge.value = series.counter.value = value;
  }

  // Sets a histogram's series. Each bucket's bound is twice that of the one before, and the last has none.
  void SetDurations(Seconds first_bound, const auto& counts, Seconds sum,
                    const prometheus::Labels& labels) {
    prometheus::ClientMetric::Histogram& histogram = AddSeries(labels).histogram;
    for (double bound = first_bound.count(); const auto& count : counts) {
      histogram.sample_count += count;
      histogram.bucket.push_back({histogram.sample_count, bound});
      bound *= 2;
    }
    histogram.bucket.back().upper_bound = INFINITY;
    histogram.sample_sum = sum.count();
  }

 private:
  prometheus::ClientMetric& AddSeries(const prometheus::Labels& labels) {
    prometheus::ClientMetric& series = metric.emplace_back();
    for (const auto& [label, value] : labels) series.label.push_back({label, value});
    return series;
  }
};

struct Scrape {
  using Type = prometheus::MetricType;

  // Returns the metric with this name. From now on it is listed, even without a series.
  Metric& Declare(Type type, const std::string& name, const std::string& help) {
    return metrics.try_emplace(name, Metric{{name, help, type, {}}}).first->second;
  }
  void SetGauge(const std::string& name, const std::string& help, double value,
                const prometheus::Labels& labels = {}) {
    Declare(Type::Gauge, name, help).Set(value, labels);
  }
  // `total` must not fall, because Prometheus takes that for a restart.
  void SetCounter(const std::string& name, const std::string& help, double total,
                  const prometheus::Labels& labels = {}) {
    Declare(Type::Counter, name, help).Set(total, labels);
  }

  std::map<std::string, Metric> metrics;
};

}  // namespace raftkv::server
