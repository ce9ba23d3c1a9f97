// Holds the answer to an HTTP request, or one piece of an answer that is too long to hold at once.
#pragma once

#include <functional>
#include <sstream>
#include <string>

namespace raftkv::server {

struct HttpAnswer {
  // Says what becomes of the connection after the last piece.
  enum class End {
    kAsRequested,  // it stays open if the client keeps it alive
    kClose,
    kReset,  // it is broken off, because closing it would say that the answer is complete
  };

  std::string bytes;  // as they are sent; those of the first piece begin with "HTTP/1.1"
  // Makes the next piece, after the client has taken this one. May wait. Null: this is the last.
  std::function<HttpAnswer()> next = nullptr;
  End end = End::kAsRequested;
};

// Returns one chunk of the transfer encoding `chunked`. An empty one ends the body.
inline std::string Chunk(std::string bytes) {
  std::ostringstream size;
  size << std::hex << bytes.size();
  bytes.insert(0, size.str() + "\r\n").append("\r\n");
  return bytes;
}

}  // namespace raftkv::server
