// Reads and writes the header fields that gRPC's specification defines
// (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace raftkv::rpc {

// How a call's compressed messages are compressed.
enum class Encoding : uint8_t { kIdentity, kGzip, kDeflate, kUnknown };

// The value of grpc-accept-encoding.
inline constexpr std::string_view kAcceptedEncodings = "identity,deflate,gzip";

// What the first header fields of a call say about the protocol.
struct CallHeaders {
  // Takes note of a field. Fields that are not about the protocol are skipped.
  void Read(std::string_view name, std::string_view value);

  bool is_post = false;
  bool has_grpc_content_type = false;
  Encoding encoding = Encoding::kIdentity;
};

// Returns the value of grpc-message for an error's text. Only the bytes that the specification
// names are percent-encoded, because some clients don't decode the others. A long text is cut.
std::string EncodeStatusMessage(std::string_view text);

}  // namespace raftkv::rpc
