#include "store/mvcc/encoded_keys.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "common/coding.h"

namespace raftkv::store {
namespace {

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

// A page fault for each 4 KiB would take a third of the time of a huge answer. This is only advice:
// where the kernel has no huge pages, nothing changes.
void AskForHugePages(std::string* buffer) {
  constexpr size_t kHugePageBytes = 2 << 20;
  void* begin = buffer->data();
  size_t bytes = buffer->capacity();
  if (std::align(kHugePageBytes, kHugePageBytes, begin, bytes) == nullptr) return;
  madvise(begin, bytes - bytes % kHugePageBytes, MADV_HUGEPAGE);
}

}  // namespace

void EncodedKeys::Add(const KeyVersion& version) {
  using mvccpb::KeyValue;
  size_t size = BytesFieldBytes(version.key.size()) + BytesFieldBytes(version.value.size());
  for (const int64_t number :
       {version.create_revision, version.mod.main, version.version, version.lease}) {
    size += NumberFieldBytes(static_cast<uint64_t>(number));
  }
  MakeRoom(BytesFieldBytes(size));
  last_.push_back(BytesTag(etcdserverpb::RangeResponse::kKvsFieldNumber));
  AppendVarint(&last_, size);
  AppendBytesField(&last_, KeyValue::kKeyFieldNumber, version.key);
  AppendNumberField(&last_, KeyValue::kCreateRevisionFieldNumber, version.create_revision);
  AppendNumberField(&last_, KeyValue::kModRevisionFieldNumber, version.mod.main);
  AppendNumberField(&last_, KeyValue::kVersionFieldNumber, version.version);
  AppendBytesField(&last_, KeyValue::kValueFieldNumber, version.value);
  AppendNumberField(&last_, KeyValue::kLeaseFieldNumber, version.lease);
  last_key_ = version.key;
  ++keys_;
}

// Pieces double in size, so that a small answer takes little memory, and are never copied.
void EncodedKeys::MakeRoom(size_t bytes) {
  constexpr size_t kPieceBytesMin = 1 << 10;
  constexpr size_t kPieceBytesMax = 1 << 20;
  constexpr size_t kHugeAnswerBytes = 16 << 20;
  constexpr size_t kHugePieceBytesMax = 32 << 20;
  bytes_ += bytes;
  if (last_.size() + bytes <= last_.capacity()) return;
  if (!last_.empty())
    full_.push_back(std::make_shared<const std::string>(std::exchange(last_, {})));
  // Smaller answers mostly reuse memory that the allocator has kept.
  const bool is_huge = bytes_ >= kHugeAnswerBytes;
  const size_t piece_bytes_max = is_huge ? kHugePieceBytesMax : kPieceBytesMax;
  last_.reserve(std::max(bytes, std::clamp(bytes_, kPieceBytesMin, piece_bytes_max)));
  if (is_huge) AskForHugePages(&last_);
}

EncodedMessage EncodedKeys::TakeAnswer(const etcdserverpb::RangeResponse& rest) {
  using etcdserverpb::RangeResponse;
  RangeResponse before_keys;
  if (rest.has_header()) *before_keys.mutable_header() = rest.header();
  std::string behind_keys;
  AppendNumberField(&behind_keys, RangeResponse::kMoreFieldNumber, rest.more() ? 1 : 0);
  AppendNumberField(&behind_keys, RangeResponse::kCountFieldNumber, rest.count());
  MakeRoom(behind_keys.size());
  full_.push_back(std::make_shared<const std::string>(std::move(last_ += behind_keys)));
  EncodedMessage answer{before_keys.SerializeAsString(), std::move(full_)};
  *this = {};
  return answer;
}

}  // namespace raftkv::store
