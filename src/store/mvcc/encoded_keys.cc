#include "store/mvcc/encoded_keys.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "common/coding.h"
#include "common/files/spill_files.h"
#include "common/machine/buffer_pool.h"
#include "common/machine/thresholds.h"

namespace raftkv::store {
namespace {

// A piece of its own, in memory or in a file, costs about as much as this many bytes of keys.
constexpr size_t kSmallListBytes = 512;
// After SpillAtOnce, this is the size of a piece, and of what stays in memory.
constexpr size_t kSmallPieceBytes = 64 << 10;
constexpr size_t kPieceBytesMax = 1 << 20;
// The size of the pieces once a list is as large.
constexpr size_t kHugePieceBytes = 16 << 20;

bool IsUsualPiece(size_t capacity) {
  return capacity == kPieceBytesMax || capacity == kHugePieceBytes;
}

// A tag takes one byte for field numbers below 16.
constexpr char NumberTag(int field) { return static_cast<char>(field << 3); }
constexpr char BytesTag(int field) { return static_cast<char>(field << 3 | 2); }

// Fields that are 0 or empty are left out, as protobuf does it.
size_t NumberFieldBytes(uint64_t number) {
  return number == 0 ? 0 : 1 + google::protobuf::io::CodedOutputStream::VarintSize64(number);
}

size_t BytesFieldBytes(size_t size) { return NumberFieldBytes(size) + size; }

void AppendNumberField(std::string* out, int field, int64_t number) {
  if (number == 0) return;
  out->push_back(NumberTag(field));
  AppendVarint(out, static_cast<uint64_t>(number));
}

void AppendBytesField(std::string* out, int field, std::string_view bytes) {
  if (bytes.empty()) return;
  out->push_back(BytesTag(field));
  AppendLengthPrefixed(out, bytes);
}

// Gathers tags and numbers, because one append costs about as much as encoding all of them.
class ShortFields {
 public:
  void AddNumber(int field, int64_t number) {
    Add(NumberTag(field), static_cast<uint64_t>(number));
  }
  // Adds what comes before the bytes of a field.
  void AddLength(int field, size_t size) { Add(BytesTag(field), size); }
  void MoveTo(std::string* out) {
    out->append(reinterpret_cast<const char*>(bytes_.data()), std::exchange(size_, 0));
  }

 private:
  static constexpr size_t kFieldsMax = 4;

  void Add(char tag, uint64_t number) {
    if (number == 0) return;
    uint8_t* const begin = bytes_.data() + size_;
    *begin = static_cast<uint8_t>(tag);
    size_ += static_cast<size_t>(
        google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(number, begin + 1) - begin);
  }

  std::array<uint8_t, kFieldsMax * (1 + kVarintBytesMax)> bytes_;
  size_t size_ = 0;
};

// A page fault for each 4 KiB would take a third of the time of a huge answer. This is only advice:
// where the kernel has no huge pages, nothing changes.
void AskForHugePages(std::string* buffer) {
  constexpr size_t kHugePageBytes = 2 << 20;
  void* begin = buffer->data();
  size_t bytes = buffer->capacity();
  if (std::align(kHugePageBytes, kHugePageBytes, begin, bytes) == nullptr) return;
  madvise(begin, bytes - bytes % kHugePageBytes, MADV_HUGEPAGE);
}

// Puts the lists into the response's other fields, in the order in which protobuf would write them.
class ResponseAssembler {
 public:
  explicit ResponseAssembler(std::vector<EncodedMessage> lists) : lists_(std::move(lists)) {}

  EncodedMessage Range(const etcdserverpb::RangeResponse& rest) {
    using etcdserverpb::RangeResponse;
    if (!rest.kvs().empty()) return ListAfter(rest);  // they were not moved
    RangeResponse before_keys;
    if (rest.has_header()) *before_keys.mutable_header() = rest.header();
    std::string behind_keys;
    AppendNumberField(&behind_keys, RangeResponse::kMoreFieldNumber, rest.more() ? 1 : 0);
    AppendNumberField(&behind_keys, RangeResponse::kCountFieldNumber, rest.count());
    EncodedMessage message = ListAfter(before_keys);
    message.Append(std::move(behind_keys));
    return message;
  }

  EncodedMessage Txn(const etcdserverpb::TxnResponse& rest) {
    using etcdserverpb::ResponseOp;
    etcdserverpb::TxnResponse before;
    if (rest.has_header()) *before.mutable_header() = rest.header();
    before.set_succeeded(rest.succeeded());
    // There can be 100,000 operations, so small ones share a piece.
    EncodedMessage message;
    std::string joined = before.SerializeAsString();
    for (const ResponseOp& op : rest.responses()) {
      EncodedMessage part =
          AsField(etcdserverpb::TxnResponse::kResponsesFieldNumber, Operation(op));
      if (part.deferred.empty() && part.size() < kSmallListBytes) {
        joined += Join(std::move(part));
      } else {
        message.Append(std::exchange(joined, {}));
        message.Append(std::move(part));
      }
    }
    message.Append(std::move(joined));
    return message;
  }

  EncodedMessage ListAfter(const google::protobuf::Message& fields) {
    EncodedMessage message = std::move(lists_.at(next_++));
    message.head = fields.SerializeAsString();
    return message;
  }

 private:
  EncodedMessage Operation(const etcdserverpb::ResponseOp& op) {
    const int field = op.response_case();
    if (op.has_response_txn()) return AsField(field, Txn(op.response_txn()));
    if (op.has_response_range()) return AsField(field, Range(op.response_range()));
    if (op.has_response_put()) return AsField(field, ListAfter(op.response_put()));
    return AsField(field, ListAfter(op.response_delete_range()));
  }

  static EncodedMessage AsField(int field, EncodedMessage message) {
    std::string prefix(1, BytesTag(field));
    AppendVarint(&prefix, message.size());
    message.head.insert(0, prefix);
    return message;
  }

  std::vector<EncodedMessage> lists_;
  size_t next_ = 0;
};

}  // namespace

void EncodedKeys::Clear() {
  EncodedKeys empty;
  empty.SpillTo(space_, memory_max_);
  empty.pool_ = pool_;
  *this = std::move(empty);
  last_.shrink_to_fit();  // the assignment has kept its buffer
}

size_t KeyValueBytes(const KeyVersion& version) {
  size_t size = BytesFieldBytes(version.key.size()) + BytesFieldBytes(version.value.size());
  for (const int64_t number :
       {version.create_revision, version.mod.main, version.version, version.lease}) {
    size += NumberFieldBytes(static_cast<uint64_t>(number));
  }
  return size;
}

void AppendKeyValue(int field, const KeyVersion& version, size_t size, std::string* out) {
  using mvccpb::KeyValue;
  ShortFields fields;
  fields.AddLength(field, size);
  fields.AddLength(KeyValue::kKeyFieldNumber, version.key.size());
  fields.MoveTo(out);
  *out += version.key;
  fields.AddNumber(KeyValue::kCreateRevisionFieldNumber, version.create_revision);
  fields.AddNumber(KeyValue::kModRevisionFieldNumber, version.mod.main);
  fields.AddNumber(KeyValue::kVersionFieldNumber, version.version);
  fields.AddLength(KeyValue::kValueFieldNumber, version.value.size());
  fields.MoveTo(out);
  *out += version.value;
  AppendNumberField(out, KeyValue::kLeaseFieldNumber, version.lease);
}

void EncodedKeys::Add(const KeyVersion& version) {
  const size_t size = KeyValueBytes(version);
  MakeRoom(BytesFieldBytes(size));
  AppendKeyValue(etcdserverpb::RangeResponse::kKvsFieldNumber, version, size, &last_);
  last_key_ = version.key;
  ++keys_;
}

void EncodedKeys::AddLeaseKey(std::string_view key) {
  MakeRoom(BytesFieldBytes(key.size()));
  AppendBytesField(&last_, etcdserverpb::LeaseTimeToLiveResponse::kKeysFieldNumber, key);
  ++keys_;
}

void EncodedKeys::AddMessage(int field, const mvccpb::KeyValue& kv) {
  const size_t size = kv.ByteSizeLong();
  MakeRoom(BytesFieldBytes(size));
  last_.push_back(BytesTag(field));
  AppendVarint(&last_, size);
  (void)kv.AppendToString(&last_);
  ++keys_;
}

void EncodedKeys::MoveList(int field, google::protobuf::RepeatedPtrField<mvccpb::KeyValue>* kvs) {
  size_t bytes = 0;
  for (const mvccpb::KeyValue& kv : *kvs) bytes += kv.ByteSizeLong();
  if (bytes >= Threshold(kSmallListBytes, 32)) {
    for (mvccpb::KeyValue& kv : *kvs) {
      const mvccpb::KeyValue freed_soon = std::move(kv);
      AddMessage(field, freed_soon);
    }
    kvs->DeleteSubrange(0, kvs->size());
  }
  EndList();
}

void EncodedKeys::MoveFrom(etcdserverpb::RangeResponse* range) {
  MoveList(etcdserverpb::RangeResponse::kKvsFieldNumber, range->mutable_kvs());
}

void EncodedKeys::MoveFrom(etcdserverpb::DeleteRangeResponse* deletion) {
  MoveList(etcdserverpb::DeleteRangeResponse::kPrevKvsFieldNumber, deletion->mutable_prev_kvs());
}

void EncodedKeys::MoveFrom(etcdserverpb::PutResponse* put) {
  if (put->has_prev_kv() && put->prev_kv().ByteSizeLong() >= Threshold(kSmallListBytes, 32)) {
    AddMessage(etcdserverpb::PutResponse::kPrevKvFieldNumber, put->prev_kv());
    put->clear_prev_kv();
  }
  EndList();
}

// Pieces double in size, so that a small answer takes little memory, and are never copied.
void EncodedKeys::MakeRoom(size_t bytes) {
  constexpr size_t kPieceBytesMin = 1 << 10;
  const bool fits = last_.size() + bytes <= last_.capacity();
  if (!fits) EndPiece();
  bytes_ += bytes;
  list_bytes_ += bytes;
  if (fits) return;
  const bool is_huge = list_bytes_ >= kHugePieceBytes &&
                       bytes_ + 2 * kHugePieceBytes <= memory_max_ && !spills_at_once_;
  size_t piece_bytes_max = is_huge ? kHugePieceBytes : kPieceBytesMax;
  if (spills_at_once_) piece_bytes_max = kSmallPieceBytes;
  const size_t capacity = std::max(bytes, std::clamp(list_bytes_, kPieceBytesMin, piece_bytes_max));
  if (pool_ != nullptr && IsUsualPiece(capacity)) last_ = pool_->Take(capacity);
  last_.reserve(capacity);
  if (is_huge) AskForHugePages(&last_);
}

void EncodedKeys::EndPiece() {
  if (bytes_ > (spills_at_once_ ? kSmallPieceBytes : memory_max_) && !last_.empty()) {
    if (file_ == nullptr) file_ = std::make_shared<SpillFile>(space_);
    if (std::shared_ptr<const DeferredBytes> spilled = file_->Write(last_)) {
      list_.Append(std::move(spilled));
      spilled_bytes_ += last_.size();
      largest_spilled_ = std::max(largest_spilled_, last_.size());
      last_.clear();
      return;
    }
  }
  if (pool_ != nullptr && !last_.empty() && IsUsualPiece(last_.capacity()))
    return list_.rest.push_back(pool_->Share(std::exchange(last_, {})));
  list_.Append(std::exchange(last_, {}));
}

void EncodedKeys::EndList() {
  if (!lists_.empty() && last_.size() < last_.capacity() / 2) last_.shrink_to_fit();
  EndPiece();
  lists_.push_back(std::exchange(list_, {}));
  list_bytes_ = 0;
  sort_bytes_ = 0;
}

EncodedMessage EncodedKeys::TakeAnswer(const google::protobuf::Message& rest) {
  ResponseAssembler assembler(std::move(lists_));
  Clear();
  if (const auto* range = dynamic_cast<const etcdserverpb::RangeResponse*>(&rest))
    return assembler.Range(*range);
  if (const auto* txn = dynamic_cast<const etcdserverpb::TxnResponse*>(&rest))
    return assembler.Txn(*txn);
  return assembler.ListAfter(rest);
}

}  // namespace raftkv::store
