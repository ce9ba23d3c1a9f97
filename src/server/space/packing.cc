#include "server/space/packing.h"

#include <zstd.h>

#include <algorithm>

#include "store/engine/engine_options.h"

namespace raftkv::server {
namespace {

constexpr size_t kPackedBlockBytes = 8 << 10;
constexpr size_t kPackedLargeValues = 4;
constexpr size_t kPackedValueBytesMax = 64 << 10;

size_t PackedSize(std::string_view bytes) {
  std::string packed(ZSTD_compressBound(bytes.size()), '\0');
  const size_t size = ZSTD_compress(packed.data(), packed.size(), bytes.data(), bytes.size(), 1);
  return ZSTD_isError(size) != 0 ? bytes.size() : std::min(size, bytes.size());
}

}  // namespace

bool Packing::Wants(size_t value_bytes) const {
  return value_bytes >= store::kLargeValueBytes ? large_.values < kPackedLargeValues
                                                : block_.size() < kPackedBlockBytes;
}

void Packing::Add(std::string_view value) {
  if (value.size() < store::kLargeValueBytes) {
    block_ += value;
    return;
  }
  value = value.substr(0, kPackedValueBytesMax);
  ++large_.values;
  large_.raw += value.size();
  large_.packed += PackedSize(value);
}

void Packing::Finish() {
  small_ = {.raw = block_.size(), .packed = PackedSize(block_)};
  block_ = {};
}

double Packing::StoredBytes(size_t value_bytes) const {
  const Ratio& ratio = value_bytes >= store::kLargeValueBytes ? large_ : small_;
  const double share =
      ratio.raw == 0 ? 1 : static_cast<double>(ratio.packed) / static_cast<double>(ratio.raw);
  return static_cast<double>(value_bytes) * share;
}

}  // namespace raftkv::server
