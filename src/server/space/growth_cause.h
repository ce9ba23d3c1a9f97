// Finds the prefix, or the single key, that causes most of some growth.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "monitor.pb.h"

namespace raftkv::server {

// Not thread-safe.
class GrowthCauses {
 public:
  // Adds a sampled change of `key`, which stands for so many bytes.
  void Add(std::string_view key, double bytes);
  // Follows the largest first folder down, for as long as one part has two thirds of it. The prefix is
  // empty if nothing stands out.
  raftkvpb::GrowthCause Largest() const;

 private:
  struct Part {
    double bytes = 0;
    size_t samples = 0;
    std::map<std::string, Part> parts;  // by whole prefix or key
  };

  Part all_;
};

}  // namespace raftkv::server
