// Writes a bbolt file from sorted records, page by page.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"

namespace raftkv::etcd {

// Writes everything but the first two pages, which are known last. Holds two nodes for each level of
// a tree in memory.
class BoltWriter {
 public:
  static constexpr uint64_t kPageBytes = 4096;

  struct Layout {
    uint64_t root = 0;
    uint64_t pages = 0;

    bool operator==(const Layout&) const = default;
  };

  // If `only_measures`, `write` gets an empty piece for each node.
  explicit BoltWriter(std::function<Status(std::string_view)> write, bool only_measures = false)
      : write_(std::move(write)), only_measures_(only_measures) {}

  // Adds a record to the current bucket. Keys must ascend.
  Status Add(std::string_view key, std::string_view value);
  // Makes a bucket of the records added since the last call. Names must ascend.
  Status EndBucket(std::string_view name);
  StatusOr<Layout> Finish();

  // Returns the first two pages of the file.
  static std::string MetaPages(const Layout& layout);

 private:
  struct Element {
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
    uint64_t child = 0;
  };
  // Level 0 has leaves.
  struct Level {
    std::vector<Element> waiting;
    std::string contents;  // their keys and values

    void Add(std::string_view key, std::string_view value, uint64_t child = 0);
    uint64_t bytes() const;
  };

  // Writes the first `count` elements of a level as one node, and adds that to the next level.
  Status Emit(size_t level, size_t count);
  // Takes the first `count` elements out of `level`.
  StatusOr<uint64_t> WriteNode(uint16_t type, Level* level, size_t count, uint32_t flags);

  const std::function<Status(std::string_view)> write_;
  const bool only_measures_;
  std::vector<Level> levels_{1};
  Level buckets_;
  uint64_t next_page_ = 2;
  std::string node_;  // scratch
};

}  // namespace raftkv::etcd
