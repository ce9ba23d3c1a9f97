// What a client sends on a WebSocket (src/server/http/wire/websocket.h).
#include "server/http/wire/websocket.h"

#include <string>
#include <vector>

#include "fuzz/fuzz.h"

namespace raftkv::fuzz {
namespace {

std::vector<std::string> MessagesIn(std::string_view input, size_t piece) {
  server::WebSocket socket(/*message_bytes_max=*/100);
  std::vector<std::string> messages;
  std::string output;
  for (size_t at = 0; at < input.size() && socket.Flush(&output); at += piece) {
    for (const std::string& message : socket.Read(input.substr(at, piece))) {
      Require(message.size() <= 100, "a message is larger than allowed");
      messages.push_back(message);
    }
  }
  return messages;
}

}  // namespace

FUZZ_TARGET(websocket) {
  const size_t piece = TakeByte(&input) + size_t{1};
  Require(MessagesIn(input, input.size()) == MessagesIn(input, piece),
          "the messages depend on the packets");
}

}  // namespace raftkv::fuzz
