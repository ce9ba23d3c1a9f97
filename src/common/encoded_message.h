// Holds a message that is ready to be sent.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace raftkv {

// Holds an encoded message in pieces, so that many streams can send the same bytes without a copy
// each.
struct EncodedMessage {
  std::string head;
  std::vector<std::shared_ptr<const std::string>> rest;  // follows `head`
};

// Returns the whole message.
inline std::string Join(EncodedMessage message) {
  for (const auto& bytes : message.rest) message.head += *bytes;
  return std::move(message.head);
}

}  // namespace raftkv
