// Limits the memory that an answer may use for what was read for it: ranges and previous values.
//
// Every member applies every write, and applies it again after a crash. An answer that takes more
// memory than there is would crash all members, and would end each restart too. So an answer is
// built only where somebody wants it, and only up to a limit. The write itself is applied in any
// case.
#pragma once

#include <cstddef>
#include <cstdint>

#include "rpc.pb.h"
#include "store/mvcc/overlay.h"

namespace raftkv::store {

// Limits the memory that one write may use to build its answer: the keys and values it gathers, and
// kAnswerKeyBytes for each. Sorting gathers more than the answer contains; the excess counts as
// long as it is held.
//
// Where a session keeps the answer, this limit is part of the replicated state: an answer that was
// given up is stored as too large, whatever sorting would have left of it. Hence the limit is the
// same on every member, whether or not somebody waits for the answer, and is not an option. Members
// whose programs differ in the limit, or in how they count, would store different answers.
inline constexpr size_t kWriteAnswerBytesMax = 64 << 20;

// Limits the memory that one read may use to build its answer, counted in the same way. Only one
// member builds that answer, and only once, but a client that gets no answer asks the next member.
// An answer is in memory twice while it is sent, and gRPC can't send more than 2 GiB.
inline constexpr size_t kReadAnswerBytesMax = 512 << 20;
// The same for a range whose keys are encoded at once (encoded_keys.h), and so in memory only once.
inline constexpr size_t kEncodedAnswerBytesMax = size_t{2000} << 20;

// Tracks the memory budget of one request's answer.
class AnswerRoom {
 public:
  static AnswerRoom ForRead(size_t max = kReadAnswerBytesMax) { return {max, true}; }
  static AnswerRoom ForWrite(bool wanted) { return {kWriteAnswerBytesMax, wanted}; }

  // Returns whether what is read goes into the answer, which is so if the answer is wanted and was
  // not given up. Once this is false it stays false, and nothing more need be read.
  bool open() const { return open_; }
  // Returns whether the answer was given up because it was too large.
  bool given_up() const { return given_up_; }
  size_t used() const { return used_; }

  // Reserves `bytes` for something that is about to be gathered. Returns false, and gives up the
  // answer, if there is no room.
  bool Take(size_t bytes) {
    if (bytes > max_ - used_) {
      open_ = false;
      given_up_ = true;
      return false;
    }
    used_ += bytes;
    return true;
  }
  // Gives back bytes that were taken and are no longer held.
  void Return(size_t bytes) { used_ -= bytes; }

 private:
  AnswerRoom(size_t max, bool open) : max_(max), open_(open) {}

  size_t max_;
  size_t used_ = 0;
  bool open_;
  bool given_up_ = false;
};

// What a key takes in an answer besides its bytes: the message, two strings, and the allocator's
// overhead.
inline constexpr size_t kAnswerKeyBytes = 192;
inline size_t AnswerBytes(const KeyVersion& version) {
  return kAnswerKeyBytes + version.key.size() + version.value_bytes();
}
inline size_t AnswerBytes(const mvccpb::KeyValue& kv) {
  return kAnswerKeyBytes + kv.key().size() + kv.value().size();
}

}  // namespace raftkv::store
