// What a link to a peer has measured since it was opened.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace raftkv::server {

struct LinkStats {
  // The buckets are etcd's: each is twice as wide as the one before, up to 3.3 s. The last has no
  // upper bound.
  static constexpr std::chrono::microseconds kFirstBucket{100};
  static constexpr size_t kBuckets = 17;

  // Messages that were refused, or were written to a connection that the peer never accepted.
  uint64_t send_failures = 0;
  uint64_t sent_bytes = 0;
  std::array<uint64_t, kBuckets> round_trips{};  // by duration
  std::chrono::nanoseconds round_trip_sum{0};
  // When the peer last confirmed that bytes reach it, also within a message. While they do, it
  // confirms that twice a second.
  std::chrono::steady_clock::time_point last_confirmed;

  void AddRoundTrip(std::chrono::nanoseconds took) {
    const size_t bucket = std::bit_width(static_cast<uint64_t>(took / kFirstBucket));
    ++round_trips[std::min(bucket, kBuckets - 1)];
    round_trip_sum += took;
  }
};

}  // namespace raftkv::server
