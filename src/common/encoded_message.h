// Holds a message that is ready to be sent. A large one need not be in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/status.h"

namespace raftkv {

using SharedBytes = std::shared_ptr<const std::string>;

// Stands for bytes of a message that are read, chunk by chunk, only when the client can take them.
// Each chunk consists of whole protobuf fields. Thread-safe.
class DeferredBytes {
 public:
  struct Chunk {
    SharedBytes bytes;
    uint64_t next = 0;  // the position of the next chunk; 0: this is the last
  };

  virtual ~DeferredBytes() = default;
  virtual size_t size() const = 0;
  // Reads the chunk at `position`, which is 0 for the first. May wait for the disk.
  virtual StatusOr<Chunk> Read(uint64_t position) const = 0;
};

// Holds an encoded message in pieces, so that many streams can send the same bytes without a copy
// each.
struct EncodedMessage {
  struct Deferred {
    size_t after = 0;  // how many pieces of `rest` come before it
    std::shared_ptr<const DeferredBytes> bytes;
  };

  std::string head;
  std::vector<SharedBytes> rest;  // follows `head`
  std::vector<Deferred> deferred = {};

  size_t size() const {
    size_t bytes = head.size();
    for (const SharedBytes& piece : rest) bytes += piece->size();
    for (const Deferred& piece : deferred) bytes += piece.bytes->size();
    return bytes;
  }
  void Append(std::string bytes) {
    if (!bytes.empty()) rest.push_back(std::make_shared<const std::string>(std::move(bytes)));
  }
  void Append(std::shared_ptr<const DeferredBytes> bytes) {
    deferred.push_back({rest.size(), std::move(bytes)});
  }
  void Append(EncodedMessage other) {
    Append(std::move(other.head));
    for (Deferred& piece : other.deferred)
      deferred.push_back({rest.size() + piece.after, std::move(piece.bytes)});
    for (SharedBytes& piece : other.rest) rest.push_back(std::move(piece));
  }
};

// Returns the whole message, which must be in memory.
inline std::string Join(EncodedMessage message) {
  RAFTKV_CHECK(message.deferred.empty(), "this message needs a MessageReader");
  for (const auto& bytes : message.rest) message.head += *bytes;
  return std::move(message.head);
}

}  // namespace raftkv
