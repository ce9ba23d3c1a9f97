#include "store/mvcc/live_hash.h"

#include <array>
#include <string_view>
#include <utility>

#include "common/coding.h"
#include "common/crc32c.h"

namespace raftkv::store {

namespace {

// Gathers short fields, because a checksum of many bytes at once is several times as fast.
class GatheredCrc {
 public:
  void AddVarint(uint64_t number) {
    if (buffer_.size() - size_ < kVarintBytesMax) Finish();
    size_t size = size_;
    for (; number >= 0x80; number >>= 7) buffer_[size++] = static_cast<char>(number | 0x80);
    buffer_[size] = static_cast<char>(number);
    size_ = size + 1;
  }
  void AddLengthPrefixed(std::string_view bytes) {
    AddVarint(bytes.size());
    if (bytes.size() <= buffer_.size() - size_) {
      size_ += bytes.copy(buffer_.data() + size_, bytes.size());
    } else {
      crc_ = ExtendCrc32c(Finish(), bytes);
    }
  }
  uint32_t Finish() { return crc_ = ExtendCrc32c(crc_, {buffer_.data(), std::exchange(size_, 0)}); }

 private:
  std::array<char, 4096> buffer_;
  size_t size_ = 0;
  uint32_t crc_ = 0;
};

}  // namespace

StatusOr<uint32_t> HashLiveKeys(MvccView* view, int64_t at, const std::function<bool()>& stop) {
  constexpr uint64_t kKeysBetweenStops = 1024;
  GatheredCrc crc;
  uint64_t keys = 0;
  bool stopped = stop && stop();
  KeyRange all;
  all.unbounded = true;
  RAFTKV_RETURN_IF_ERROR(view->Scan(all, at, Values::kLoad, [&](const KeyVersion& version) {
    if (!stopped && ++keys % kKeysBetweenStops == 0 && stop) stopped = stop();
    if (stopped) return false;
    crc.AddLengthPrefixed(version.key);
    for (const int64_t number :
         {version.create_revision, version.mod.main, version.version, version.lease})
      crc.AddVarint(static_cast<uint64_t>(number));
    crc.AddLengthPrefixed(version.value);
    return true;
  }));
  if (stopped) return Status(Code::kCancelled, "hashing the keys was stopped");
  return crc.Finish();
}

}  // namespace raftkv::store
