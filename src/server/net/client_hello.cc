#include "server/net/client_hello.h"

#include <algorithm>

namespace raftkv::server {
namespace {

constexpr size_t kRecordHeadBytes = 5;
constexpr size_t kHandshakeHeadBytes = 4;
constexpr uint8_t kClientHelloType = 1;
constexpr uint64_t kProtocolsExtension = 16;
constexpr uint64_t kVersionsExtension = 43;

// Reads numbers and lists from the front of `data`. Reading past the end returns zeros or nothing,
// and sets broken().
class HelloParser {
 public:
  explicit HelloParser(std::string_view data) : data_(data) {}

  bool broken() const { return broken_; }
  bool empty() const { return data_.empty(); }

  std::string_view Bytes(size_t size) {
    if (size > data_.size()) {
      broken_ = true;
      data_ = {};
      return {};
    }
    const std::string_view bytes = data_.substr(0, size);
    data_.remove_prefix(size);
    return bytes;
  }

  uint64_t Number(size_t size) {
    uint64_t number = 0;
    for (const char byte : Bytes(size)) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }

  // Reads a list that is preceded by its length, a number of `size` bytes.
  std::string_view List(size_t size) { return Bytes(Number(size)); }

 private:
  std::string_view data_;
  bool broken_ = false;
};

bool ReadProtocols(std::string_view extension, std::vector<std::string>* protocols) {
  HelloParser parser(extension);
  HelloParser names(parser.List(2));
  while (!names.empty()) protocols->emplace_back(names.List(1));
  return !parser.broken() && !names.broken();
}

// If the client sends this list, it replaces the old version field, which says TLS 1.2 in every
// newer message.
bool ReadVersions(std::string_view extension, uint16_t* newest) {
  HelloParser parser(extension);
  HelloParser versions(parser.List(1));
  *newest = 0;
  while (!versions.empty()) {
    const auto version = static_cast<uint16_t>(versions.Number(2));
    // Clients add invalid versions, so that servers learn to ignore unknown ones (RFC 8701).
    if (version >> 8 == kTls13 >> 8) *newest = std::max(*newest, version);
  }
  return !parser.broken() && !versions.broken();
}

bool ReadBody(std::string_view body, ClientHello* hello) {
  constexpr size_t kRandomBytes = 32;
  HelloParser parser(body);
  hello->newest_version = static_cast<uint16_t>(parser.Number(2));
  parser.Bytes(kRandomBytes);
  parser.List(1);  // session id
  parser.List(2);  // cipher suites
  parser.List(1);  // compression methods
  if (parser.broken()) return false;
  if (parser.empty()) return true;  // old clients have no extensions
  HelloParser extensions(parser.List(2));
  while (!extensions.empty()) {
    const uint64_t type = extensions.Number(2);
    const std::string_view content = extensions.List(2);
    if (extensions.broken()) break;
    if (type == kProtocolsExtension && !ReadProtocols(content, &hello->protocols)) return false;
    if (type == kVersionsExtension && !ReadVersions(content, &hello->newest_version)) return false;
  }
  return !parser.broken() && !extensions.broken();
}

ClientHello Incomplete(size_t bytes_needed) {
  ClientHello hello;
  if (bytes_needed > ClientHello::kBytesMax) return hello;
  hello.state = ClientHello::State::kIncomplete;
  hello.bytes_needed = bytes_needed;
  return hello;
}

}  // namespace

// The message may be split over several records, each with its own header.
ClientHello ReadClientHello(std::string_view start) {
  std::string message;
  size_t message_bytes = kHandshakeHeadBytes;
  for (size_t record = 0; message.size() < message_bytes;) {
    if (start.size() < record + kRecordHeadBytes) return Incomplete(record + kRecordHeadBytes);
    HelloParser head(start.substr(record));
    const bool is_tls = head.Number(1) == kTlsFirstByte && head.Number(1) == kTls13 >> 8;
    head.Number(1);  // the minor version has no meaning here
    const size_t size = head.Number(2);
    if (!is_tls || size == 0) return {};
    const size_t end = record + kRecordHeadBytes + size;
    if (start.size() < end) return Incomplete(end);
    message += head.Bytes(size);
    record = end;
    if (static_cast<uint8_t>(message[0]) != kClientHelloType) return {};
    if (message.size() < kHandshakeHeadBytes) continue;
    message_bytes =
        kHandshakeHeadBytes + HelloParser(std::string_view(message).substr(1)).Number(3);
    if (message_bytes > ClientHello::kBytesMax) return {};
  }
  ClientHello hello;
  const std::string_view body =
      std::string_view(message).substr(kHandshakeHeadBytes, message_bytes - kHandshakeHeadBytes);
  if (ReadBody(body, &hello)) hello.state = ClientHello::State::kWhole;
  return hello;
}

}  // namespace raftkv::server
