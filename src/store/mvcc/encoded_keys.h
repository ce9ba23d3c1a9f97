// Writes the keys of a response straight in protobuf's wire format.
//
// Building the messages first would copy each value once more, and need the memory twice. The keys
// of a large answer go on into a temporary file.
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
class BufferPool;
class SpillFile;
class SpillSpace;
}  // namespace raftkv

namespace raftkv::store {

// Returns the size of a version as a mvccpb.KeyValue.
size_t KeyValueBytes(const KeyVersion& version);
// Appends it as the field with this number, which is below 16. `size` is from KeyValueBytes.
void AppendKeyValue(int field, const KeyVersion& version, size_t size, std::string* out);

// Calls `visit` for each response of a range, put or delete in `response`, in order.
void ForEachOperation(auto* response, const auto& visit) { visit(response); }
void ForEachOperation(etcdserverpb::TxnResponse* response, const auto& visit) {
  for (etcdserverpb::ResponseOp& op : *response->mutable_responses()) {
    if (op.has_response_range()) visit(op.mutable_response_range());
    if (op.has_response_put()) visit(op.mutable_response_put());
    if (op.has_response_delete_range()) visit(op.mutable_response_delete_range());
    if (op.has_response_txn()) ForEachOperation(op.mutable_response_txn(), visit);
  }
}

// Holds one list for each operation of the request, in their order, or one for the keys of a lease.
class EncodedKeys {
 public:
  // Lets the keys beyond `memory_max` bytes go to a file. They stay in memory if `space` is full.
  void SpillTo(SpillSpace* space, size_t memory_max) {
    space_ = space;
    memory_max_ = memory_max;
  }
  // Lets nearly all further keys go to the file, in small pieces, so that an answer that is read
  // slowly takes little memory. It lasts until Clear, and needs SpillTo.
  void SpillAtOnce() { spills_at_once_ = true; }
  // Takes large pieces from `pool`, to which they return once they are sent.
  void UseBuffersOf(BufferPool* pool) { pool_ = pool; }
  // Drops all keys, for a read that begins again.
  void Clear();

  // Adds a version, whose value must be loaded.
  void Add(const KeyVersion& version);
  void AddLeaseKey(std::string_view key);
  void EndList();
  // These move the keys out of a part of a write's response, into a list. A few small keys stay.
  void MoveFrom(etcdserverpb::RangeResponse* range);
  void MoveFrom(etcdserverpb::PutResponse* put);
  void MoveFrom(etcdserverpb::DeleteRangeResponse* deletion);

  // These two are about the memory for keys that wait to be sorted.
  size_t sort_bytes_max() const { return 2 * memory_max_; }
  void SetSortBytes(size_t bytes) { sort_bytes_ = bytes; }

  int64_t keys() const { return keys_; }
  size_t bytes() const { return bytes_; }
  bool has_spilled() const { return spilled_bytes_ > 0; }
  // Includes the memory for reading a piece back from the file.
  size_t memory_bytes() const { return bytes_ - spilled_bytes_ + largest_spilled_ + sort_bytes_; }
  const std::string& last_key() const { return last_key_; }
  // Each piece of a list is a response of its operation's type, with nothing but keys.
  const std::vector<EncodedMessage>& lists() const { return lists_; }

  // Returns the encoded response with these keys and the other fields of `rest`, which has no keys.
  // It is that of a method of KV, or of LeaseTimeToLive. Leaves this object empty.
  EncodedMessage TakeAnswer(const google::protobuf::Message& rest);

 private:
  void AddMessage(int field, const mvccpb::KeyValue& kv);
  void MoveList(int field, google::protobuf::RepeatedPtrField<mvccpb::KeyValue>* kvs);
  void MakeRoom(size_t bytes);
  void EndPiece();

  SpillSpace* space_ = nullptr;
  BufferPool* pool_ = nullptr;
  size_t memory_max_ = SIZE_MAX / 2;
  bool spills_at_once_ = false;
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
