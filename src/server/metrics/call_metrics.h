// Counts and times the calls of clients, whichever protocol they came by.
//
// prometheus-cpp's own histograms take a lock for each sample, so this uses atomic counters.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <deque>
#include <string_view>

#include "common/status.h"

namespace raftkv::server {

struct Scrape;

// Holds the counts of one method.
struct MethodCounts {
  static constexpr size_t kGrpcCodes = 17;
  // Bucket N counts calls of up to 2^N times kFirstBucket. The last one counts all longer calls.
  static constexpr std::chrono::microseconds kFirstBucket{50};
  static constexpr size_t kBuckets = 20;

  std::string_view path;
  std::string_view type;
  std::atomic<uint64_t> started{0};
  std::array<std::atomic<uint64_t>, kGrpcCodes> by_code{};
  std::array<std::atomic<uint64_t>, kBuckets> by_duration{};
  std::atomic<uint64_t> microseconds{0};
};

// Measures one call. Does nothing unless it was started.
class CallTimer {
 public:
  // Starts timing a call, and counts it in `counts`, which must outlive the call.
  void Start(MethodCounts* counts);
  bool is_started() const { return counts_ != nullptr; }
  std::chrono::steady_clock::time_point start() const { return start_; }
  // Returns the present time, if it was started.
  std::chrono::steady_clock::time_point End(const Status& status) const;

 private:
  MethodCounts* counts_ = nullptr;
  std::chrono::steady_clock::time_point start_;
};

class CallMetrics {
 public:
  // Adds a method, and returns its counts, which live as long as this object. `path` is gRPC's name
  // for it, and `type` is "unary", "server_stream" or "bidi_stream"; both are literals. Not
  // thread-safe.
  MethodCounts* Add(std::string_view path, std::string_view type);

  // Sets the counts of all methods that were called, under etcd's names. Thread-safe.
  void Collect(Scrape* out) const;

 private:
  std::deque<MethodCounts> methods_;
};

}  // namespace raftkv::server
