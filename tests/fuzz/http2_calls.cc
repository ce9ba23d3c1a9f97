// Calls on an HTTP/2 connection (src/rpc/connection.h): what a client may send to a server.
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>

#include "fuzz/fuzz.h"
#include "rpc/connection.h"

namespace raftkv::fuzz {
namespace {

constexpr size_t kMessageMax = 1000;

// Gives the server `piece` bytes at a time, and takes all that it sends.
class ClientBytes final : public rpc::ByteStream {
 public:
  ClientBytes(std::string_view input, size_t piece) : input_(input), piece_(piece) {}

  bool is_open() const override { return true; }
  X509* PeerCertificate() const override { return nullptr; }
  std::optional<size_t> Read(char* buffer, size_t size) override {
    if (input_.empty()) return std::nullopt;
    size = std::min({size, piece_, input_.size()});
    std::memcpy(buffer, input_.data(), size);
    input_.remove_prefix(size);
    return size;
  }
  std::optional<size_t> Write(std::string_view bytes) override { return bytes.size(); }
  void EndWriting() override {}
  short EventsToRead() const override { return 0; }   // NOLINT: poll's type
  short EventsToWrite() const override { return 0; }  // NOLINT: poll's type

 private:
  std::string_view input_;
  const size_t piece_;
};

// Answers each message with itself, and writes down what it hears.
class Call final : public rpc::Stream {
 public:
  explicit Call(std::string* heard) : heard_(heard) {}

 protected:
  void OnField(std::string_view name, std::string_view value) override {
    *heard_ += "field " + std::string(name) + "=" + std::string(value) + "\n";
  }
  void OnMessage(std::string message) override {
    Require(message.size() <= kMessageMax, "a message is larger than allowed");
    *heard_ += "message " + message + "\n";
    Send({std::move(message), {}});
  }
  void OnMessagesEnd() override {
    *heard_ += "end\n";
    Finish(rpc::kOkCode);
  }
  void OnClosed() override { delete this; }

 private:
  std::string* const heard_;
};

std::string Hear(std::string_view input, size_t piece) {
  std::string heard;
  rpc::Connection::Options options;
  options.message_bytes_max = kMessageMax;
  options.header_bytes_max = 2000;
  options.accept = [&heard] { return new Call(&heard); };  // deletes itself
  rpc::Connection connection(std::make_unique<ClientBytes>(input, piece), std::move(options));
  while (connection.Receive()) {
  }
  (void)connection.Send();
  return heard;
}

// Returns the input up to the first HEADERS frame that follows a GOAWAY, or else all of it. Each frame
// begins with 3 bytes for its size and 1 for its type.
std::string_view BeforeLateCalls(std::string_view input) {
  constexpr size_t kPrefaceBytes = 24;
  constexpr size_t kHeaderBytes = 9;
  const auto byte = [input](size_t at) { return size_t{static_cast<uint8_t>(input[at])}; };
  bool has_goaway = false;
  for (size_t at = kPrefaceBytes; at + kHeaderBytes <= input.size();
       at += kHeaderBytes + (byte(at) << 16 | byte(at + 1) << 8 | byte(at + 2))) {
    if (has_goaway && byte(at + 3) == NGHTTP2_HEADERS) return input.substr(0, at);
    has_goaway = has_goaway || byte(at + 3) == NGHTTP2_GOAWAY;
  }
  return input;
}

}  // namespace

FUZZ_TARGET(http2_calls) {
  const size_t piece = TakeByte(&input) + size_t{1};
  const std::string_view timely = BeforeLateCalls(input);
  Require(Hear(timely, piece) == Hear(timely, input.size() + 1),
          "what a client says depends on the packets");
  if (timely.size() == input.size()) return;
  // After a client's GOAWAY, the connection ends as soon as it has no call. A later call is then
  // heard only if it came in the same packet.
  Require(Hear(input, input.size() + 1).starts_with(Hear(input, piece)),
          "after a GOAWAY, the packets change more than where the calls end");
}

}  // namespace raftkv::fuzz
