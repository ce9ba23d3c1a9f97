#include "rpc/unpack.h"

#include <zlib.h>

#include <algorithm>

namespace raftkv::rpc {

StatusOr<std::string> Unpack(std::string_view packed, size_t bytes_max) {
  constexpr int kDetectFormat = 32;
  z_stream zlib{};
  RAFTKV_CHECK(inflateInit2(&zlib, MAX_WBITS + kDetectFormat) == Z_OK, "out of memory");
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
    return InvalidArgument("a compressed message is damaged, or neither gzip nor deflate");
  bytes.shrink_to_fit();  // limits on memory count only its size
  return bytes;
}

}  // namespace raftkv::rpc
