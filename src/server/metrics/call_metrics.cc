#include "server/metrics/call_metrics.h"

#include <algorithm>
#include <bit>
#include <string>

#include "server/metrics/scrape.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

// etcd's alerts select codes by Go's names for them.
constexpr const char* kGrpcCodeNames[MethodCounts::kGrpcCodes] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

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
  ++counts_->by_code[ToGrpcCode(status)];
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

void CallMetrics::Collect(Scrape* out) const {
  using enum Scrape::Type;
  Metric& started = out->Declare(Counter, "grpc_server_started_total", "Calls that clients began");
  Metric& handled =
      out->Declare(Counter, "grpc_server_handled_total", "Calls that ended, by result");
  Metric& seconds =
      out->Declare(Histogram, "grpc_server_handling_seconds", "Time from a request to its answer");
  for (const MethodCounts& method : methods_) {
    if (method.started == 0) continue;
    const size_t slash = method.path.rfind('/');
    prometheus::Labels labels{{"grpc_method", std::string(method.path.substr(slash + 1))},
                              {"grpc_service", std::string(method.path.substr(1, slash - 1))},
                              {"grpc_type", std::string(method.type)}};
    started.Set(static_cast<double>(method.started), labels);
    if (method.type == "unary") {
      seconds.SetDurations(MethodCounts::kFirstBucket, method.by_duration,
                           std::chrono::microseconds(method.microseconds.load()), labels);
    }
    for (size_t code = 0; code < MethodCounts::kGrpcCodes; ++code) {
      // Dashboards count open streams as started minus handled, so one series must always exist.
      if (code != 0 && method.by_code[code] == 0) continue;
      labels["grpc_code"] = kGrpcCodeNames[code];
      handled.Set(static_cast<double>(method.by_code[code]), labels);
    }
  }
}

}  // namespace raftkv::server
