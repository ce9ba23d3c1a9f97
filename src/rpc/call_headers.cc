#include "rpc/call_headers.h"

#include <algorithm>

#include "common/percent.h"
#include "common/utf8.h"

namespace raftkv::rpc {
namespace {

// Clients may refuse trailers of more than 8 KiB, and encoding can triple the size.
constexpr size_t kStatusMessageBytesMax = 2048;

// "application/grpc-web", for example, is another protocol.
bool IsGrpcContentType(std::string_view value) {
  constexpr std::string_view kType = "application/grpc";
  if (!value.starts_with(kType)) return false;
  value.remove_prefix(kType.size());
  return value.empty() || value.front() == '+' || value.front() == ';';
}

Encoding EncodingNamed(std::string_view name) {
  if (name.empty() || name == "identity") return Encoding::kIdentity;
  if (name == "gzip") return Encoding::kGzip;
  return name == "deflate" ? Encoding::kDeflate : Encoding::kUnknown;
}

// Cuts a long text between two characters.
std::string Shorten(std::string_view text) {
  if (text.size() <= kStatusMessageBytesMax) return std::string(text);
  size_t size = kStatusMessageBytesMax;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80) --size;
  return std::string(text.substr(0, size)) + "...";
}

}  // namespace

void CallHeaders::Read(std::string_view name, std::string_view value) {
  if (name == ":method") {
    is_post = value == "POST";
  } else if (name == "content-type") {
    has_grpc_content_type = IsGrpcContentType(value);
  } else if (name == "grpc-encoding") {
    encoding = EncodingNamed(value);
  }
}

std::string EncodeStatusMessage(std::string_view text) {
  std::string message = Shorten(text);
  // The text must be UTF-8, but it may quote any bytes that a client sent.
  if (!IsUtf8(message)) {
    std::ranges::replace_if(message, [](unsigned char byte) { return byte >= 0x80; }, '?');
  }
  std::string encoded;
  for (size_t i = 0; i < message.size(); ++i) {
    const auto byte = static_cast<unsigned char>(message[i]);
    // HTTP/2 forbids a space at either end of a value (RFC 9113, 8.2.1).
    const bool is_outer_space = byte == ' ' && (i == 0 || i + 1 == message.size());
    if (byte < 0x20 || byte > 0x7e || byte == '%' || is_outer_space) {
      encoded += PercentEncode({&message[i], 1});
    } else {
      encoded += message[i];
    }
  }
  return encoded;
}

}  // namespace raftkv::rpc
