// Sorts more records than fit into memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/files/new_file.h"
#include "common/status.h"

namespace raftkv::etcd {

struct SortRoom {
  size_t memory_bytes = 32 << 20;
  // Says whether the disk can spare so many more bytes. Empty: it can spare none.
  std::function<bool(uint64_t bytes)> has_disk_for = nullptr;
  // Leaving the sorted runs in the page cache is quicker, but pushes other data out of it.
  bool uses_page_cache = true;
};

// An external merge sort. Whenever the memory is full, its records go to a file as one sorted run.
class RecordSorter {
 public:
  using Visitor = std::function<Status(std::string_view key, std::string_view value)>;
  struct Record {
    std::string_view key;
    std::string_view value;
  };
  class Reader;

  // The directory `path` is made if it is needed, and removed with this object.
  RecordSorter(std::string path, SortRoom room) : path_(std::move(path)), room_(std::move(room)) {}
  // Takes as much of the disk as it needs.
  explicit RecordSorter(std::string path, size_t memory_bytes = 16 << 20)
      : RecordSorter(std::move(path),
                     {memory_bytes, [](uint64_t) { return true; }, /*uses_page_cache=*/false}) {}
  ~RecordSorter();
  RecordSorter(const RecordSorter&) = delete;
  RecordSorter& operator=(const RecordSorter&) = delete;

  // Of records with the same key, only one is kept. No reader may be in use. After an error, the sorter
  // is of no use any more.
  Status Add(std::string_view key, std::string_view value);
  // Visits all records in ascending order. May be repeated.
  Status ForEach(const Visitor& visit);

 private:
  struct Held {
    uint64_t head;    // the key's first bytes, which decide most comparisons
    uint32_t offset;  // of the key in `bytes_`, where the value's length and the value follow it
    uint32_t key_bytes;
  };
  struct Block {
    uint64_t offset;
    uint32_t bytes;
    uint32_t crc;
    char last_letter;  // the first byte of its last key, so that a reader can skip the block
  };

  std::string_view KeyOf(const Held& held) const;
  Record RecordOf(const Held& held) const;
  void SortHeld();
  Status Spill();

  const std::string path_;
  const SortRoom room_;
  std::string bytes_;
  std::vector<Held> held_;
  bool is_sorted_ = true;
  NewFile file_;
  uint64_t file_bytes_ = 0;
  std::vector<std::vector<Block>> runs_;
};

// Reads the records from the key `from` on. It holds one block of each run in memory.
class RecordSorter::Reader {
 public:
  Reader(RecordSorter* sorter, std::string from) : sorter_(sorter), from_(std::move(from)) {}

  // Returns the next record, which is valid until the next call, or null at the end.
  StatusOr<const Record*> Next();

 private:
  // The place in one run, or in the records that are still in memory.
  struct Place {
    std::span<const Block> blocks;
    std::span<const Held> held;
    std::string block;
    std::string_view rest;
    Record record;
  };

  static bool IsLater(const Place* a, const Place* b) { return a->record.key > b->record.key; }
  Status Begin();
  // Puts `place` back into the heap, unless it is at its end.
  Status Advance(Place* place);

  RecordSorter* const sorter_;
  std::string from_;  // the lowest key that may come next
  std::vector<Place> places_;
  std::vector<Place*> heap_;
};

}  // namespace raftkv::etcd
