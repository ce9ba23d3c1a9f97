// Writes the keys of a range's answer straight in protobuf's wire format.
//
// Building the messages first would copy each value once more, and need the memory twice. For a large
// answer, getting that memory from the system costs more than reading the values.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "store/mvcc/overlay.h"

namespace raftkv::store {

class EncodedKeys {
 public:
  using Pieces = std::vector<std::shared_ptr<const std::string>>;

  // Adds a version, whose value must be loaded.
  void Add(const KeyVersion& version);
  // Returns the bytes, and leaves none. Appended to an encoded RangeResponse, they are its `kvs`.
  Pieces Take();

 private:
  void MakeRoom(size_t bytes);

  Pieces full_;
  std::string last_;
  size_t bytes_ = 0;
};

}  // namespace raftkv::store
