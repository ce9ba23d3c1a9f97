// Closes connections whose request headers (gRPC's metadata) are too long, before gRPC reads them.
//
// gRPC 1.51 checks the size of a header only when all of it has arrived. Until then it copies
// everything received so far each time more arrives: one header of 16 MB kept the event loop, and
// so the node, busy for half a minute. If headers come in several frames, gRPC does not limit their
// total size at all.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace raftkv::server {

// The maximum size of the headers of one request, as sent.
inline constexpr uint32_t kHeaderBytesMax = 256 << 10;

// Measures the request headers in what a client sends on one HTTP/2 connection, starting with its
// first byte.
class HeaderMeter {
 public:
  // Takes the next bytes. Returns false if a request's headers are longer than kHeaderBytesMax.
  bool Read(const uint8_t* data, size_t size);

 private:
  static constexpr uint32_t kPrefaceBytes = 24;

  uint32_t skip_ = kPrefaceBytes;   // bytes until the next frame begins
  uint32_t header_bytes_ = 0;       // header size of the latest request
  std::array<uint8_t, 9> frame_{};  // the part of a frame header received so far
  uint8_t frame_size_ = 0;
};

// Makes gRPC see the connection `descriptor` as reset as soon as its client sends longer headers.
// Call it for a newly accepted connection without TLS, before gRPC gets it. Connections with TLS
// are guarded without this call.
void GuardHeaders(int descriptor);

}  // namespace raftkv::server
