// How a client begins TLS (src/server/net/client_hello.h).
#include "server/net/client_hello.h"

#include "fuzz/fuzz.h"

namespace raftkv::fuzz {

using server::ClientHello;

FUZZ_TARGET(client_hello) {
  using State = ClientHello::State;
  const ClientHello whole = server::ReadClientHello(input);
  // A server waits for as many bytes as it is told each time: that must lead to the same, and it must
  // always get on.
  ClientHello step = server::ReadClientHello({});
  size_t come = 0;
  while (step.state == State::kIncomplete && step.bytes_needed <= input.size()) {
    Require(step.bytes_needed > come, "it waits for what has come");
    Require(step.bytes_needed <= ClientHello::kBytesMax, "it waits for too much");
    come = step.bytes_needed;
    step = server::ReadClientHello(input.substr(0, come));
  }
  Require(step.state == whole.state && step.protocols == whole.protocols &&
              step.newest_version == whole.newest_version,
          "what a hello says depends on the packets");
}

}  // namespace raftkv::fuzz
