// Estimates how much disk space values take, by compressing a few of them as the tables would.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace raftkv::server {

// Not thread-safe.
class Packing {
 public:
  // Returns whether another value of this size would improve the estimate.
  bool Wants(size_t value_bytes) const;
  void Add(std::string_view value);
  // Call it after the last Add.
  void Finish();
  // Without a sample of about this size, it assumes that nothing is saved.
  double StoredBytes(size_t value_bytes) const;

 private:
  struct Ratio {
    size_t values = 0;
    size_t raw = 0;
    size_t packed = 0;
  };

  // Small values share a block, which is compressed as a whole. Large ones are compressed one by one.
  std::string block_;
  Ratio small_;
  Ratio large_;
};

}  // namespace raftkv::server
