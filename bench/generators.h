// Generates the keys and values of a load from a seed, so that a repeated run sends the same
// requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/rng.h"

namespace raftkv::bench {

// Returns key number `n`. Keys have eight bytes, as in the figures of docs/reference/benchmarks.md, and are
// hexadecimal, so that they sort as numbers.
std::string KeyOf(uint64_t n);

// Permutes the numbers below `count`, so that neighbours end up far apart.
class Scatter {
 public:
  explicit Scatter(uint64_t count);
  uint64_t count() const { return count_; }
  // Returns the number at position `n`. Each number below `count` has exactly one such position.
  uint64_t At(uint64_t n) const { return n % count_ * stride_ % count_; }

 private:
  uint64_t count_;
  uint64_t stride_;
};

// Yields each key once, scattered over the whole range. Keys come like this in real life. It is
// harder on the store than keys in order, whose tables never overlap.
class LoadOrder {
 public:
  explicit LoadOrder(uint64_t keys) : scatter_(keys) {}
  bool done() const { return taken_ == scatter_.count(); }
  uint64_t Take() { return scatter_.At(taken_++); }

 private:
  Scatter scatter_;
  uint64_t taken_ = 0;
};

// Draws ranks below `count`; rank r has a probability in proportion to 1 / (r + 1)^theta. Uses the
// method of Gray et al. ("Quickly Generating Billion-Record Synthetic Databases", 1994), as YCSB
// does. It needs no table and one random number. It is exact for the first two ranks, and close
// enough for the others.
class Zipf {
 public:
  // Requires 0 < theta < 1.
  Zipf(uint64_t count, double theta);
  uint64_t Next(Rng* rng) const;

  // Returns the sum of 1 / i^theta for i in [1, count]. Adds the largest terms exactly. Estimates
  // the rest by the Euler-Maclaurin formula, because adding billions of terms would take minutes.
  static double Zeta(uint64_t count, double theta);

 private:
  uint64_t count_;
  double theta_;
  double zeta_count_;
  double alpha_;
  double eta_;
};

enum class Distribution { kUniform, kSequential, kZipf };

// Chooses the keys for the requests of all clients of a run.
class KeyChooser {
 public:
  KeyChooser(Distribution distribution, uint64_t keys, double theta, uint64_t seed)
      : distribution_(distribution), rng_(seed), scatter_(keys), zipf_(keys, theta) {}

  // Returns the number of the next key. The popular keys of a Zipf distribution are scattered,
  // because as neighbours they would share blocks and pages, which flatters every cache.
  uint64_t Next() {
    switch (distribution_) {
      case Distribution::kSequential:
        return sequence_++ % scatter_.count();
      case Distribution::kZipf:
        return scatter_.At(zipf_.Next(&rng_));
      case Distribution::kUniform:
        break;
    }
    return rng_.Below(scatter_.count());
  }

 private:
  const Distribution distribution_;
  Rng rng_;
  uint64_t sequence_ = 0;
  Scatter scatter_;
  Zipf zipf_;
};

// Generates values of one size: one letter repeated, or random bytes that do not compress. Random
// values are pieces of one block of random bytes, because making 64 KiB anew for each request would
// cost more than sending them. A block or page of a store hardly ever holds the same bytes twice.
class Values {
 public:
  Values(size_t value_bytes, bool random, uint64_t seed);
  // Returns the next value, which is valid as long as this object.
  std::string_view Next() {
    const std::string_view all = source_;
    return all.substr(random_ ? rng_.Below(source_.size() - value_bytes_ + 1) : 0, value_bytes_);
  }

 private:
  static constexpr size_t kSourceBytes = size_t{4} << 20;

  const size_t value_bytes_;
  const bool random_;
  Rng rng_;
  std::string source_;
};

}  // namespace raftkv::bench
