// Holds the answer to an HTTP request, or one piece of it, in a form that suits each protocol.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace raftkv::server {

struct HttpHead {
  int status = 200;
  // Lines such as "Name: value\r\n". The connection adds those that say where the body ends.
  std::string fields;
  bool is_unchunked = false;  // with HTTP/1.1 too, an answer in pieces ends with its connection
};

struct HttpAnswer {
  enum class End {
    kComplete,
    kMore,    // another piece follows
    kBroken,  // no more follows, and the client must not take the answer for complete
  };

  std::optional<HttpHead> head = std::nullopt;  // only the first piece has one
  std::string body;
  End end = End::kComplete;
  // Makes the next piece, after the client has taken this one. May wait. An HttpStream is asked for
  // its next piece only after one without this.
  std::function<HttpAnswer()> next = nullptr;
  // If not 0, this piece and the next ones make up one message of a stream, which has this size.
  size_t message_bytes = 0;
};

inline constexpr char kJsonFields[] =
    "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n";

inline HttpAnswer JsonAnswer(int status, std::string body) {
  return {.head = HttpHead{status, kJsonFields}, .body = std::move(body)};
}

}  // namespace raftkv::server
