// Decodes the blocks of RocksDB's tables. Any input is safe.
//
// A block has records, then the u32 offset of each record that shares nothing with the key before it,
// and the u32 number of these. A record has three varints (the bytes shared with the key before, the
// other bytes of its key, the bytes of its value), and then those bytes. Source: RocksDB's
// table/block_based/block_builder.cc.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/files/table_format.h"

namespace raftkv::tools::dump {

// No block or value of raftkv is larger.
inline constexpr uint64_t kBlockBytesMax = 256 << 20;

// Decompresses a block or a value of a blob file. `compression` is RocksDB's number for the method.
bool Decompress(uint8_t compression, std::string_view stored, std::string* out);

// `stored` is a block with its trailer.
bool IsIntactBlock(std::string_view stored);
bool UnpackBlock(std::string_view stored, std::string* block);

// Returns the size, without the trailer, of the intact block with which `bytes` begin, or 0.
uint64_t FindBlockEnd(std::string_view bytes);

// Returns the blocks that a block of an index lists.
std::vector<store::BlockHandle> HandlesIn(std::string_view block);

class BlockReader {
 public:
  explicit BlockReader(std::string_view block = {});

  // Returns false at the end, and at a malformed record.
  bool Next();
  bool is_at_end() const { return rest_.empty(); }
  const std::string& key() const { return key_; }
  std::string_view value() const { return value_; }

 private:
  std::string_view rest_;
  std::string key_;
  std::string_view value_;
};

// A key as it is in tables and in the MANIFEST (RocksDB's db/dbformat.h).
struct InternalKey {
  enum Type : uint8_t { kDeletion = 0, kValue = 1, kBlobReference = 0x11 };

  std::string_view key;  // empty if it is malformed
  uint64_t sequence = 0;
  uint8_t type = kDeletion;

  static InternalKey Of(std::string_view bytes);
  bool IsRecord() const {
    return !key.empty() && (type == kDeletion || type == kValue || type == kBlobReference);
  }
};

}  // namespace raftkv::tools::dump
