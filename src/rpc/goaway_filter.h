// Makes the GOAWAY frames of gRPC's Go clients acceptable to nghttp2.
//
// A client's GOAWAY names the last stream that the server has opened, and our server opens none. Go
// clients name 2147483647, or a stream of their own. nghttp2 takes any odd number for a protocol
// error, and ends the connection with all its calls. It has no option for that, so the number is
// set to 0 before nghttp2 reads it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace raftkv::rpc {

class GoawayFilter {
 public:
  // Changes `bytes` in place. Pass all bytes that the client sends, in order, in pieces of any
  // size.
  void Apply(std::span<char> bytes);

 private:
  static constexpr size_t kPrefaceBytes = 24;

  std::array<uint8_t, 9> header_ = {};  // of the frame that is arriving
  size_t header_bytes_ = 0;
  size_t payload_left_ = kPrefaceBytes;  // the bytes before the next frame
  size_t bytes_to_clear_ = 0;            // at the beginning of these
};

}  // namespace raftkv::rpc
