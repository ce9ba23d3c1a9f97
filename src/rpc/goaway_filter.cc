#include "rpc/goaway_filter.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>

namespace raftkv::rpc {

// A frame's header begins with 3 bytes for the payload's size and 1 for the type. The payload of a
// GOAWAY begins with the stream's number (RFC 9113, 4.1 and 6.8).
void GoawayFilter::Apply(std::span<char> bytes) {
  constexpr size_t kStreamIdBytes = 4;
  while (!bytes.empty()) {
    if (payload_left_ > 0) {
      const size_t size = std::min(payload_left_, bytes.size());
      const size_t cleared = std::min(bytes_to_clear_, size);
      std::fill_n(bytes.begin(), cleared, 0);
      bytes_to_clear_ -= cleared;
      payload_left_ -= size;
      bytes = bytes.subspan(size);
      continue;
    }
    const size_t size = std::min(header_.size() - header_bytes_, bytes.size());
    std::copy_n(bytes.begin(), size, &header_[header_bytes_]);
    header_bytes_ += size;
    bytes = bytes.subspan(size);
    if (header_bytes_ < header_.size()) return;
    header_bytes_ = 0;
    payload_left_ = size_t{header_[0]} << 16 | size_t{header_[1]} << 8 | header_[2];
    bytes_to_clear_ = header_[3] == NGHTTP2_GOAWAY ? kStreamIdBytes : 0;
  }
}

}  // namespace raftkv::rpc
