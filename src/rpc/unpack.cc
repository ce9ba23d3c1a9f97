#include "rpc/unpack.h"

#include <zlib.h>

#include <algorithm>

namespace raftkv::rpc {

StatusOr<std::string> Unpack(std::string_view packed, Encoding encoding, size_t bytes_max) {
  if (encoding != Encoding::kGzip && encoding != Encoding::kDeflate) {
    return InvalidArgument("a message is compressed, but grpc-encoding is not gzip or deflate");
  }
  constexpr int kGzipFormat = 16;
  const int format = encoding == Encoding::kGzip ? kGzipFormat : 0;
  z_stream zlib{};
  RAFTKV_CHECK(inflateInit2(&zlib, MAX_WBITS + format) == Z_OK, "out of memory");
  zlib.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));
  zlib.avail_in = static_cast<uInt>(packed.size());
  std::string bytes;
  int result = Z_OK;
  while (result == Z_OK && zlib.total_out <= bytes_max) {
    bytes.resize(std::min(2 * (zlib.total_out + packed.size()), bytes_max) + 1);
    zlib.next_out = reinterpret_cast<Bytef*>(bytes.data()) + zlib.total_out;
    zlib.avail_out = static_cast<uInt>(bytes.size() - zlib.total_out);
    result = inflate(&zlib, Z_NO_FLUSH);
  }
  bytes.resize(zlib.total_out);
  const bool is_whole = result == Z_STREAM_END && zlib.avail_in == 0;
  inflateEnd(&zlib);
  if (bytes.size() > bytes_max) {
    return Status(
        Code::kResourceExhausted,
        "the compressed messages unpack to too much; send less at once, or don't compress");
  }
  if (!is_whole)
    return InvalidArgument("a compressed message is damaged, or not what grpc-encoding says");
  bytes.shrink_to_fit();  // limits on memory count only its size
  return bytes;
}

}  // namespace raftkv::rpc
