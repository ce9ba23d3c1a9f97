// Goes through an encoded message piece by piece, and lets go of what it has passed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "common/encoded_message.h"
#include "common/status.h"

namespace raftkv {

// Says that deferred bytes are gone. Clients call again after this code.
Status ErrCompactedWhileSent();

// A copy goes on from the same place by itself. Not thread-safe.
class MessageReader {
 public:
  explicit MessageReader(EncodedMessage message) { message_.Append(std::move(message)); }

  bool is_done() const { return piece_ == message_.rest.size() && !needs_disk(); }
  // Returns whether Next may wait for the disk, and fail.
  bool needs_disk() const {
    return deferred_ < message_.deferred.size() && message_.deferred[deferred_].after == piece_;
  }
  // Returns the next bytes. If deferred bytes turn out to have another size than they announced, it
  // fails before their end, so a receiver can never take them for whole.
  StatusOr<SharedBytes> Next();
  StatusOr<std::string> ReadRest();

 private:
  EncodedMessage message_;
  size_t piece_ = 0;
  size_t deferred_ = 0;
  // These two are about the current deferred bytes.
  uint64_t position_ = 0;
  size_t bytes_read_ = 0;
};

}  // namespace raftkv
