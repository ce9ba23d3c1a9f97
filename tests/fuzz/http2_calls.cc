// Calls on an HTTP/2 connection (src/rpc/connection.h): what a client may send to a server.
#include <algorithm>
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

}  // namespace

FUZZ_TARGET(http2_calls) {
  const size_t piece = TakeByte(&input) + size_t{1};
  Require(Hear(input, piece) == Hear(input, input.size() + 1),
          "what a client says depends on the packets");
}

}  // namespace raftkv::fuzz
