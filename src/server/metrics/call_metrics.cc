#include "server/metrics/call_metrics.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <string>

#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

// etcd's alerts select codes by Go's names for them.
constexpr const char* kGrpcCodeNames[MethodCounts::kGrpcCodes] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

prometheus::ClientMetric& AddSeries(const MethodCounts& method, prometheus::MetricFamily* family) {
  const size_t slash = method.path.rfind('/');
  prometheus::ClientMetric& series = family->metric.emplace_back();
  series.label = {{"grpc_method", std::string(method.path.substr(slash + 1))},
                  {"grpc_service", std::string(method.path.substr(1, slash - 1))},
                  {"grpc_type", std::string(method.type)}};
  return series;
}

prometheus::ClientMetric::Histogram DurationsOf(const MethodCounts& method) {
  prometheus::ClientMetric::Histogram histogram;
  double bound = std::chrono::duration<double>(MethodCounts::kFirstBucket).count();
  for (const std::atomic<uint64_t>& count : method.by_duration) {
    histogram.sample_count += count;
    histogram.bucket.push_back({histogram.sample_count, bound});
    bound *= 2;
  }
  histogram.bucket.back().upper_bound = INFINITY;
  histogram.sample_sum = static_cast<double>(method.microseconds) * 1e-6;
  return histogram;
}

}  // namespace

void CallTimer::Start(MethodCounts* counts) {
  counts_ = counts;
  start_ = std::chrono::steady_clock::now();
  ++counts_->started;
}

std::chrono::steady_clock::time_point CallTimer::End(const Status& status) const {
  if (counts_ == nullptr) return {};
  const auto took = std::chrono::steady_clock::now() - start_;
  const size_t bucket = std::bit_width(static_cast<uint64_t>(took / MethodCounts::kFirstBucket));
  ++counts_->by_code[ToGrpcCode(status.code())];
  ++counts_->by_duration[std::min(bucket, MethodCounts::kBuckets - 1)];
  counts_->microseconds += took / std::chrono::microseconds(1);
  return start_ + took;
}

MethodCounts* CallMetrics::Add(std::string_view path, std::string_view type) {
  MethodCounts& counts = methods_.emplace_back();
  counts.path = path;
  counts.type = type;
  return &counts;
}

std::vector<prometheus::MetricFamily> CallMetrics::Collect() const {
  using prometheus::MetricType;
  prometheus::MetricFamily started{"grpc_server_started_total", "Calls that clients began",
                                   MetricType::Counter};
  prometheus::MetricFamily handled{"grpc_server_handled_total", "Calls that ended, by result",
                                   MetricType::Counter};
  prometheus::MetricFamily seconds{"grpc_server_handling_seconds",
                                   "Time from a request to its answer", MetricType::Histogram};
  for (const MethodCounts& method : methods_) {
    if (method.started == 0) continue;
    AddSeries(method, &started).counter.value = static_cast<double>(method.started);
    for (size_t code = 0; code < MethodCounts::kGrpcCodes; ++code) {
      // Dashboards count open streams as started minus handled, so one series must always exist.
      if (code != 0 && method.by_code[code] == 0) continue;
      prometheus::ClientMetric& series = AddSeries(method, &handled);
      series.label.insert(series.label.begin(), {"grpc_code", kGrpcCodeNames[code]});
      series.counter.value = static_cast<double>(method.by_code[code]);
    }
    if (method.type == "unary") AddSeries(method, &seconds).histogram = DurationsOf(method);
  }
  return {started, handled, seconds};
}

}  // namespace raftkv::server
