// Lets a fault depend on what a connection through the proxy (network.h) carries.
#pragma once

#include <string>
#include <string_view>

namespace raftkv::torture {

enum class LinkState {
  kOpen,
  kStalled,  // connections stay and nothing arrives, as with a pulled cable
  kReset,    // connections break, and new ones are closed at once
};

enum class Direction { kRequest, kResponse };

// Sees all bytes of one connection.
class Tap {
 public:
  virtual ~Tap() = default;
  // Takes the bytes that have arrived, and returns those to forward.
  virtual std::string Pass(Direction direction, std::string_view bytes) = 0;
  // Returns the state of this connection. It already applies to the bytes that Pass just returned.
  virtual LinkState state() const = 0;
};

}  // namespace raftkv::torture
