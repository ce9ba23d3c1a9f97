// Writes the keys of a read's answer straight in protobuf's wire format.
//
// Building the messages first would copy each value once more, and need the memory twice. Under a
// memory limit, the keys of a large answer go on into a temporary file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/encoded_message.h"
#include "rpc.pb.h"
#include "store/mvcc/overlay.h"

namespace raftkv {
class SpillFile;
class SpillSpace;
}  // namespace raftkv

namespace raftkv::store {

// Holds one list for each range of the request, in their order, or one for the keys of a lease.
class EncodedKeys {
 public:
  // Lets the keys beyond `memory_max` bytes go to a file. They stay in memory if `space` is full.
  void SpillTo(SpillSpace* space, size_t memory_max) {
    space_ = space;
    memory_max_ = memory_max;
  }
  bool may_spill() const { return space_ != nullptr; }
  // Drops all keys, for a read that begins again.
  void Clear();

  // Adds a version, whose value must be loaded.
  void Add(const KeyVersion& version);
  void AddLeaseKey(std::string_view key);
  void EndList();

  // These two are about the memory for keys that wait to be sorted.
  size_t sort_bytes_max() const { return 2 * memory_max_; }
  void SetSortBytes(size_t bytes) { sort_bytes_ = bytes; }

  int64_t keys() const { return keys_; }
  size_t bytes() const { return bytes_; }
  bool has_spilled() const { return spilled_bytes_ > 0; }
  // Includes the memory for reading a piece back from the file.
  size_t memory_bytes() const { return bytes_ - spilled_bytes_ + largest_spilled_ + sort_bytes_; }
  const std::string& last_key() const { return last_key_; }
  // Each piece of a list is a RangeResponse or LeaseTimeToLiveResponse with nothing but keys.
  const std::vector<EncodedMessage>& lists() const { return lists_; }

  // Returns the encoded response with these keys and the other fields of `rest`, which has no keys.
  // It is that of Range, Txn or LeaseTimeToLive. Leaves this object empty.
  EncodedMessage TakeAnswer(const google::protobuf::Message& rest);

 private:
  void MakeRoom(size_t bytes);
  void EndPiece();

  SpillSpace* space_ = nullptr;
  size_t memory_max_ = SIZE_MAX / 2;
  std::shared_ptr<SpillFile> file_;
  std::vector<EncodedMessage> lists_;
  EncodedMessage list_;  // the full pieces of the list that is being written
  std::string last_;
  std::string last_key_;
  int64_t keys_ = 0;
  size_t bytes_ = 0;
  size_t list_bytes_ = 0;
  size_t spilled_bytes_ = 0;
  size_t largest_spilled_ = 0;
  size_t sort_bytes_ = 0;
};

}  // namespace raftkv::store
