#include "store/snapshot/zstd_stream.h"

#include <zstd.h>

#include <utility>

#include "common/check.h"

namespace raftkv::store {
namespace {

// The quickest of the ordinary levels, because the leader compresses every write that it backs up.
constexpr int kZstdLevel = 1;
constexpr size_t kZstdBufferBytes = 64 << 10;

}  // namespace

ZstdWriter::ZstdWriter(WritePiece write)
    : write_(std::move(write)),
      context_(ZSTD_createCCtx(), ZSTD_freeCCtx),
      buffer_(kZstdBufferBytes, '\0') {
  RAFTKV_CHECK(context_ != nullptr, "there is no memory for zstd");
  ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kZstdLevel);
}

Status ZstdWriter::Compress(std::string_view bytes, bool is_last) {
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  while (true) {
    ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
    const size_t left =
        ZSTD_compressStream2(context_.get(), &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
    if (ZSTD_isError(left) != 0) {
      return {Code::kInternal, std::string("can't compress: ") + ZSTD_getErrorName(left)};
    }
    if (out.pos > 0) RAFTKV_RETURN_IF_ERROR(write_({buffer_.data(), out.pos}));
    if (is_last ? left == 0 : in.pos == in.size) return Status::Ok();
  }
}

ZstdReader::ZstdReader()
    : context_(ZSTD_createDCtx(), ZSTD_freeDCtx), buffer_(kZstdBufferBytes, '\0') {
  RAFTKV_CHECK(context_ != nullptr, "there is no memory for zstd");
}

Status ZstdReader::Add(std::string_view bytes, const WritePiece& write) {
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  for (bool may_have_more = false; in.pos < in.size || may_have_more;) {
    if (is_at_end_) return {Code::kCorruption, "there is something behind its end"};
    ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
    const size_t wanted = ZSTD_decompressStream(context_.get(), &out, &in);
    if (ZSTD_isError(wanted) != 0) {
      return {Code::kCorruption, std::string("zstd can't unpack it: ") + ZSTD_getErrorName(wanted)};
    }
    if (out.pos > 0) RAFTKV_RETURN_IF_ERROR(write({buffer_.data(), out.pos}));
    is_at_end_ = wanted == 0;
    may_have_more = !is_at_end_ && out.pos == out.size;
  }
  return Status::Ok();
}

}  // namespace raftkv::store
