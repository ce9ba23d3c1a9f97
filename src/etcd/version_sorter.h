// Brings versions from the order of their keys into that of their revisions, in bounded memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"
#include "store/records/mvcc.h"

namespace raftkv::etcd {

struct SortRoom {
  size_t memory_bytes = 32 << 20;
  // Says whether the disk can spare so many more bytes. Empty: it can spare none.
  std::function<bool(uint64_t bytes)> has_disk_for;
};

// An external merge sort. What exceeds the memory goes to a file without a name.
class VersionSorter {
 public:
  using Visitor = std::function<Status(store::Revision, std::string_view bytes)>;

  VersionSorter(std::string directory, SortRoom room)
      : directory_(std::move(directory)), room_(std::move(room)) {}
  ~VersionSorter();
  VersionSorter(const VersionSorter&) = delete;
  VersionSorter& operator=(const VersionSorter&) = delete;

  // Returns false if the disk has no room. The sorter is then of no use any more.
  bool Add(store::Revision revision, std::string_view bytes);
  // Visits all versions in order. May be repeated.
  Status ForEach(const Visitor& visit);

 private:
  struct Held {
    int64_t main;
    uint32_t sub;
    uint32_t offset;  // in `bytes_`
  };
  struct Block {
    uint64_t offset;
    uint32_t bytes;
    uint32_t crc;
  };
  class RunReader;

  void SortHeld();
  std::string_view BytesOf(const Held& held) const;
  bool Spill();

  const std::string directory_;
  const SortRoom room_;
  std::string bytes_;
  std::vector<Held> held_;
  int file_ = -1;
  uint64_t file_bytes_ = 0;
  std::vector<std::vector<Block>> runs_;
};

}  // namespace raftkv::etcd
