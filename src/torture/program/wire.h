// Follows the requests and responses on a connection that speaks HTTP/1 or HTTP/2, without taking
// part in it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "torture/faults/tap.h"

namespace raftkv::torture {

// Names are in lower case. HTTP/1's first line appears as HTTP/2's :method, :path and :status.
using Headers = std::map<std::string, std::string>;

// A request and its response have the same `stream`.
class WireListener {
 public:
  virtual ~WireListener() = default;
  virtual void OnHeaders(uint32_t stream, Direction direction, Headers headers) = 0;
  virtual void OnBody(uint32_t stream, Direction direction, std::string_view bytes) = 0;
  virtual void OnEnd(uint32_t stream, Direction direction) = 0;
  // Returns whether the rest of the response's body must be kept from the client.
  virtual bool IsMuted(uint32_t stream) const = 0;
};

// Reads one direction of a connection.
class WireReader {
 public:
  virtual ~WireReader() = default;
  // Takes the next bytes, and returns those to forward. Bytes that are not HTTP are forwarded too.
  virtual std::string Pass(std::string_view bytes) = 0;
};

// Reads both directions, in the protocol that the client's first bytes show.
class Wire {
 public:
  explicit Wire(WireListener* listener) : listener_(listener) {}
  // Works like WireReader::Pass.
  std::string Pass(Direction direction, std::string_view bytes);

 private:
  WireListener* const listener_;
  std::string first_bytes_;
  std::unique_ptr<WireReader> requests_;
  std::unique_ptr<WireReader> responses_;
};

// Returns the value of up to four bytes in network order.
uint32_t BigEndian(std::string_view bytes);

}  // namespace raftkv::torture
