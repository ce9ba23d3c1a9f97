// Adds up what keys take, by their prefixes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace raftkv {

// Sizes are those of keys and values, before compression.
struct Usage {
  uint64_t keys = 0;  // live ones
  uint64_t live_bytes = 0;
  uint64_t history_bytes = 0;
  uint64_t writes = 0;  // puts and deletes after the compact revision

  uint64_t bytes() const { return live_bytes + history_bytes; }
  void Add(const Usage& other);
};

struct PrefixUsage {
  std::string prefix;  // or a whole key
  Usage usage;
  // The largest first. They may add up to less than `usage`.
  std::vector<PrefixUsage> parts;
};

// Keeps only the largest and the most written parts of each prefix, so its memory does not grow with
// the number of keys.
class PrefixTree {
 public:
  struct Options {
    std::string prefix;  // of all keys
    std::string separator = "/";
    size_t depth = 3;
    size_t top = 10;
  };

  explicit PrefixTree(Options options);

  // Keys must not descend. One that comes again is added up.
  void Add(std::string_view key, const Usage& usage);
  PrefixUsage Finish();
  // Counts the prefixes that it holds now, by visiting them.
  size_t CountRows() const { return CountRows(open_); }

 private:
  static size_t CountRows(const std::vector<PrefixUsage>& parts);
  void CloseInnermost();
  void KeepTop(std::vector<PrefixUsage>* parts) const;

  const Options options_;
  std::vector<PrefixUsage> open_;  // the prefixes of the last key, outermost first
};

}  // namespace raftkv
