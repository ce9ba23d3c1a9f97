// Writes the keys of a range's answer straight in protobuf's wire format.
//
// Building the messages first would copy each value once more, and need the memory twice.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/encoded_message.h"
#include "rpc.pb.h"
#include "store/mvcc/overlay.h"

namespace raftkv::store {

class EncodedKeys {
 public:
  // Adds a version, whose value must be loaded.
  void Add(const KeyVersion& version);

  int64_t keys() const { return keys_; }
  size_t bytes() const { return bytes_; }
  const std::string& last_key() const { return last_key_; }

  // Returns the encoded RangeResponse with these keys and the other fields of `rest`, which has no
  // keys. Leaves this object empty.
  EncodedMessage TakeAnswer(const etcdserverpb::RangeResponse& rest);

 private:
  void MakeRoom(size_t bytes);

  std::vector<std::shared_ptr<const std::string>> full_;
  std::string last_;
  std::string last_key_;
  int64_t keys_ = 0;
  size_t bytes_ = 0;
};

}  // namespace raftkv::store
