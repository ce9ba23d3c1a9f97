#include "tools/salvage/remains/table_block.h"

#include <algorithm>
#include <memory>

#include <lz4.h>
#include <rocksdb/compression_type.h>
#include <zstd.h>

#include "common/coding.h"

namespace raftkv::tools::dump {
namespace {

constexpr size_t kSequenceAndTypeBytes = 8;

std::string_view RecordsOf(std::string_view block) {
  constexpr uint32_t kCountMask = (1 << 28) - 1;  // the bits above are flags
  if (block.size() < store::kRestartBytes) return {};
  std::string_view end = block.substr(block.size() - store::kRestartBytes);
  uint32_t restarts = 0;
  ConsumeLittleEndian32(&end, &restarts);
  const uint64_t bytes = (uint64_t{restarts & kCountMask} + 1) * store::kRestartBytes;
  return block.substr(0, block.size() - std::min<uint64_t>(bytes, block.size()));
}

bool SkipBytes(std::string_view* rest, uint64_t bytes) {
  if (bytes > rest->size()) return false;
  rest->remove_prefix(bytes);
  return true;
}

// Each of the next three takes a block of one kind off `rest`, without its trailer.
bool SkipPlainBlock(std::string_view* rest) {
  const std::string_view first_restart("\0\0\0\0", store::kRestartBytes);
  uint64_t records = 0;
  for (uint64_t key = 0, shared = 0, own = 0, value = 0; !rest->starts_with(first_restart);
       ++records) {
    if (!ConsumeVarint(rest, &shared) || shared > key || !ConsumeVarint(rest, &own) ||
        !ConsumeVarint(rest, &value) || !SkipBytes(rest, own) || !SkipBytes(rest, value)) {
      return false;
    }
    key = shared + own;
    if (key <= kSequenceAndTypeBytes) return false;
  }
  // Each offset but the first is larger than the number of those before it.
  uint32_t word = 0;
  for (uint32_t restarts = 0; restarts <= records && ConsumeLittleEndian32(rest, &word);
       ++restarts) {
    if (restarts > 0 && word == restarts) return true;
  }
  return false;
}

bool SkipZstdBlock(std::string_view* rest) {
  uint64_t size = 0;
  if (!ConsumeVarint(rest, &size) || !rest->starts_with("\x28\xb5\x2f\xfd")) return false;
  return SkipBytes(rest, ZSTD_findFrameCompressedSize(rest->data(), rest->size()));
}

// LZ4's library can't tell where its input ends, so this counts the bytes that it would produce.
bool SkipLz4Block(std::string_view* rest) {
  const auto length = [rest](uint64_t sum) {
    for (uint8_t more = sum == 15 ? 255 : 0; more == 255 && ConsumeByte(rest, &more);) sum += more;
    return sum;
  };
  uint64_t size = 0;
  if (!ConsumeVarint(rest, &size) || size > kBlockBytesMax) return false;
  uint8_t token = 0;
  for (uint64_t produced = 0; produced < size && ConsumeByte(rest, &token);) {
    const uint64_t literals = length(token >> 4);
    if (!SkipBytes(rest, literals)) return false;
    produced += literals;
    if (produced == size) return true;
    uint8_t low = 0;
    uint8_t high = 0;
    if (!ConsumeByte(rest, &low) || !ConsumeByte(rest, &high)) return false;
    if (const uint64_t distance = low + 256u * high; distance == 0 || distance > produced)
      return false;
    produced += length(token & 15) + 4;
  }
  return false;
}

}  // namespace

bool Decompress(uint8_t compression, std::string_view stored, std::string* out) {
  if (compression == rocksdb::kNoCompression) {
    out->assign(stored);
    return true;
  }
  uint64_t size = 0;
  if (!ConsumeVarint(&stored, &size) || size > kBlockBytesMax) return false;
  out->resize(size);
  if (compression == rocksdb::kZSTD) {
    static const std::unique_ptr<ZSTD_DCtx, size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(),
                                                                            ZSTD_freeDCtx);
    return ZSTD_decompressDCtx(context.get(), out->data(), size, stored.data(), stored.size()) ==
           size;
  }
  const auto wanted = static_cast<int>(size);
  return compression == rocksdb::kLZ4Compression &&
         LZ4_decompress_safe(stored.data(), out->data(), static_cast<int>(stored.size()), wanted) ==
             wanted;
}

bool IsIntactBlock(std::string_view stored) {
  if (stored.size() <= store::kBlockTrailerBytes) return false;
  const std::string_view block = stored.substr(0, stored.size() - store::kBlockTrailerBytes);
  std::string_view trailer = stored.substr(block.size());
  uint8_t compression = 0;
  uint32_t checksum = 0;
  return ConsumeByte(&trailer, &compression) && compression <= rocksdb::kZSTD &&
         ConsumeLittleEndian32(&trailer, &checksum) &&
         store::BlockChecksum(block, compression) == checksum;
}

bool UnpackBlock(std::string_view stored, std::string* block) {
  if (!IsIntactBlock(stored)) return false;
  const size_t size = stored.size() - store::kBlockTrailerBytes;
  return Decompress(static_cast<uint8_t>(stored[size]), stored.substr(0, size), block);
}

uint64_t FindBlockEnd(std::string_view bytes) {
  for (const auto skip : {SkipPlainBlock, SkipZstdBlock, SkipLz4Block}) {
    std::string_view rest = bytes;
    if (!skip(&rest) || !SkipBytes(&rest, store::kBlockTrailerBytes)) continue;
    const std::string_view stored = bytes.substr(0, bytes.size() - rest.size());
    if (IsIntactBlock(stored)) return stored.size() - store::kBlockTrailerBytes;
  }
  return 0;
}

// Here the records don't give the size of their value. They share nothing, because raftkv leaves
// index_block_restart_interval at 1.
std::vector<store::BlockHandle> HandlesIn(std::string_view block) {
  std::vector<store::BlockHandle> handles;
  for (std::string_view rest = RecordsOf(block); !rest.empty();) {
    uint64_t shared = 0;
    std::string_view key;
    if (!ConsumeVarint(&rest, &shared) || shared != 0 || !ConsumeLengthPrefixed(&rest, &key) ||
        !store::ConsumeHandle(&rest, &handles.emplace_back())) {
      return {};
    }
  }
  return handles;
}

BlockReader::BlockReader(std::string_view block) : rest_(RecordsOf(block)) {}

bool BlockReader::Next() {
  std::string_view rest = rest_;
  uint64_t shared = 0;
  uint64_t own = 0;
  uint64_t value = 0;
  if (!ConsumeVarint(&rest, &shared) || !ConsumeVarint(&rest, &own) ||
      !ConsumeVarint(&rest, &value) || shared > key_.size() || own > rest.size() ||
      value > rest.size() - own) {
    return false;
  }
  key_.resize(shared);
  key_.append(rest.substr(0, own));
  value_ = rest.substr(own, value);
  rest_ = rest.substr(own + value);
  return true;
}

InternalKey InternalKey::Of(std::string_view bytes) {
  if (bytes.size() <= kSequenceAndTypeBytes) return {};
  const std::string_view key = bytes.substr(0, bytes.size() - kSequenceAndTypeBytes);
  bytes.remove_prefix(key.size());
  uint64_t packed = 0;
  ConsumeLittleEndian64(&bytes, &packed);
  return {key, packed >> 8, static_cast<uint8_t>(packed)};
}

}  // namespace raftkv::tools::dump
