// Counts reads and writes by prefix, in bounded memory. It has no threads and no clock.
//
// A prefix for which there is no room counts towards its parent, so that sums stay exact.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

namespace raftkv::server {

struct Traffic {
  uint64_t reads = 0;
  uint64_t read_bytes = 0;
  uint64_t writes = 0;
  uint64_t written_bytes = 0;

  void Add(const Traffic& other) {
    reads += other.reads;
    read_bytes += other.read_bytes;
    writes += other.writes;
    written_bytes += other.written_bytes;
  }
};

inline constexpr size_t kTrafficDepth = 3;  // as in /registry/pods/default/
inline constexpr size_t kTrafficPrefixBytesMax = 128;

// Returns the longest prefix within those limits that ends with a slash and covers the whole range.
std::string_view TrafficPrefix(std::string_view key, std::string_view range_end);

// Not thread-safe.
class TrafficTable {
 public:
  static constexpr size_t kRowsMax = 256;
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using Rows = std::unordered_map<std::string, Traffic, Hash, std::equal_to<>>;

  // Is quick, but gives the room to whichever prefixes come first. So use a table only for a moment.
  void Add(std::string_view prefix, const Traffic& traffic);
  // Gives the room to the busiest prefixes.
  void Merge(const TrafficTable& other);

  const Rows& rows() const { return rows_; }

 private:
  Rows rows_;
};

// Holds the last hour. Not thread-safe.
class TrafficHistory {
 public:
  static constexpr int64_t kMinuteMs = 60'000;

  void Add(int64_t now_ms, const TrafficTable& table);
  const std::map<int64_t, TrafficTable>& minutes() const { return minutes_; }

 private:
  std::map<int64_t, TrafficTable> minutes_;  // by their beginnings
};

}  // namespace raftkv::server
