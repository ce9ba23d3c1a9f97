// Compresses and decompresses one zstd frame piece by piece. Neither class is thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace raftkv::store {

// Takes the next piece of a file. An error ends the writing.
using WritePiece = std::function<Status(std::string_view)>;

class ZstdWriter {
 public:
  explicit ZstdWriter(WritePiece write);

  Status Add(std::string_view bytes) { return Compress(bytes, /*is_last=*/false); }
  // If this is the only call, zstd knows the size, and needs less memory for a small input.
  Status Finish(std::string_view last = {}) { return Compress(last, /*is_last=*/true); }

 private:
  Status Compress(std::string_view bytes, bool is_last);

  const WritePiece write_;
  std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> context_;
  std::string buffer_;
};

// Its own errors are kCorruption, and don't name the file.
class ZstdReader {
 public:
  ZstdReader();

  Status Add(std::string_view bytes, const WritePiece& write);
  bool is_at_end() const { return is_at_end_; }

 private:
  std::unique_ptr<ZSTD_DCtx_s, size_t (*)(ZSTD_DCtx_s*)> context_;
  std::string buffer_;
  bool is_at_end_ = false;
};

}  // namespace raftkv::store
