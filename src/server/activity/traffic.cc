#include "server/activity/traffic.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

std::string_view ParentPrefix(std::string_view prefix) {
  return TrafficPrefix(prefix.substr(0, prefix.size() - 1), "");
}

bool EndsWithin(std::string_view range_end, std::string_view prefix) {
  if (range_end.starts_with(prefix)) return true;
  // '0' follows '/'.
  return range_end.size() == prefix.size() && range_end.ends_with('0') &&
         range_end.starts_with(prefix.substr(0, prefix.size() - 1));
}

// One large value matters as much as many small ones.
uint64_t WeightOf(const Traffic& traffic) {
  return traffic.reads + traffic.writes + (traffic.read_bytes + traffic.written_bytes) / 4096;
}

}  // namespace

std::string_view TrafficPrefix(std::string_view key, std::string_view range_end) {
  key = key.substr(0, kTrafficPrefixBytesMax);
  size_t size = 0;
  for (size_t depth = 0; depth < kTrafficDepth; ++depth) {
    const size_t slash = key.find('/', size + 1);
    if (slash == std::string_view::npos) break;
    if (!range_end.empty() && !EndsWithin(range_end, key.substr(0, slash + 1))) break;
    size = slash + 1;
  }
  return key.substr(0, size);
}

void TrafficTable::Add(std::string_view prefix, const Traffic& traffic) {
  // Each step towards the root may use more of the room, so that leaves can't crowd out parents.
  for (size_t room = kRowsMax / 2;; room += (kRowsMax - room) / 2) {
    if (const auto row = rows_.find(prefix); row != rows_.end()) return row->second.Add(traffic);
    if (rows_.size() < room || prefix.empty()) break;
    prefix = ParentPrefix(prefix);
  }
  rows_.emplace(prefix, traffic);
}

void TrafficTable::Merge(const TrafficTable& other) {
  for (const auto& [prefix, traffic] : other.rows_) rows_[prefix].Add(traffic);
  while (rows_.size() > kRowsMax) {
    // A parent weighs as much as all below it, so that the total of a busy prefix stays whole.
    std::unordered_map<std::string_view, uint64_t> weights;
    for (const auto& [prefix, traffic] : rows_) {
      for (std::string_view above = prefix; !above.empty(); above = ParentPrefix(above))
        weights[above] += WeightOf(traffic);
    }
    std::vector<std::pair<uint64_t, std::string>> lightest;
    for (const auto& [prefix, traffic] : rows_) {
      if (!prefix.empty()) lightest.emplace_back(weights[prefix], prefix);
    }
    std::ranges::sort(lightest);
    lightest.resize(rows_.size() - kRowsMax * 3 / 4);
    // Parents first, so that what a child hands up is not handed further in the same round.
    std::ranges::sort(lightest, {}, [](const auto& row) { return row.second.size(); });
    for (const auto& [weight, prefix] : lightest) {
      const Traffic folded = rows_.extract(prefix).mapped();
      rows_[std::string(ParentPrefix(prefix))].Add(folded);
    }
  }
}

void TrafficHistory::Add(int64_t now_ms, const TrafficTable& table) {
  const int64_t minute = now_ms - now_ms % kMinuteMs;
  minutes_.erase(minutes_.begin(), minutes_.upper_bound(minute - 60 * kMinuteMs));
  // The clock may have been set back.
  minutes_.erase(minutes_.upper_bound(minute + kMinuteMs), minutes_.end());
  if (!table.rows().empty()) minutes_[minute].Merge(table);
}

}  // namespace raftkv::server
