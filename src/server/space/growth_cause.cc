#include "server/space/growth_cause.h"

#include <algorithm>

#include "server/space/change_tally.h"

namespace raftkv::server {

void GrowthCauses::Add(std::string_view key, double bytes) {
  constexpr size_t kDepthMax = 6;
  key = key.substr(0, ChangeTally::kKeyBytesMax);
  all_.bytes += bytes;
  Part* part = &all_;
  for (size_t length = 0, depth = 0; length < key.size() && depth < kDepthMax; ++depth) {
    length = NextFolderEnd(key, length);
    part = &part->parts[std::string(key.substr(0, length))];
    part->bytes += bytes;
    ++part->samples;
  }
}

raftkvpb::GrowthCause GrowthCauses::Largest() const {
  raftkvpb::GrowthCause cause;
  for (const Part* part = &all_; !part->parts.empty() && all_.bytes > 0;) {
    const auto& [prefix, largest] = *std::ranges::max_element(
        part->parts, {}, [](const auto& each) { return each.second.bytes; });
    // A single sample may stand for many other keys.
    const double share_min = part == &all_ ? 0.1 : 2.0 / 3;
    if (largest.samples < 2 || largest.bytes < part->bytes * share_min) break;
    cause.set_prefix(prefix);
    cause.set_share(largest.bytes / all_.bytes);
    part = &largest;
  }
  return cause;
}

}  // namespace raftkv::server
