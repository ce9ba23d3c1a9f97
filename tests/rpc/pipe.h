// Two connections that are joined in memory, for tests: without sockets, threads or time.
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/rng.h"
#include "rpc/connection.h"

namespace raftkv::rpc {

// What is on its way in one direction.
struct Wire {
  std::string bytes;
  size_t room = 1 << 20;
  bool is_closed = false;
};

// One end of a connection. Reads and writes as many bytes at a time as `rng` chooses.
class PipeEnd final : public ByteStream {
 public:
  PipeEnd(Wire* in, Wire* out, Rng* rng) : in_(in), out_(out), rng_(rng) {}

  bool is_open() const override { return true; }
  X509* PeerCertificate() const override { return nullptr; }
  std::optional<size_t> Read(char* buffer, size_t size) override {
    size = std::min({size, in_->bytes.size(), SomeSize()});
    if (size == 0 && in_->is_closed) return std::nullopt;
    std::memcpy(buffer, in_->bytes.data(), size);
    in_->bytes.erase(0, size);
    return size;
  }
  std::optional<size_t> Write(std::string_view bytes) override {
    if (out_->is_closed) return std::nullopt;
    const size_t size = std::min({bytes.size(), out_->room - out_->bytes.size(), SomeSize()});
    out_->bytes += bytes.substr(0, size);
    return size;
  }
  void EndWriting() override { out_->is_closed = true; }
  short EventsToRead() const override { return 0; }   // NOLINT: poll's type
  short EventsToWrite() const override { return 0; }  // NOLINT: poll's type

 private:
  size_t SomeSize() { return rng_->Below(4) == 0 ? 1 + rng_->Below(20) : 1 + rng_->Below(50'000); }

  Wire* const in_;
  Wire* const out_;
  Rng* const rng_;
};

// A client's connection and a server's.
class Pipe {
 public:
  Pipe(uint64_t seed, std::function<Stream*()> accept, size_t message_bytes_max = 4 << 20)
      : rng_(seed) {
    Connection::Options at_server;
    at_server.accept = std::move(accept);
    at_server.message_bytes_max = message_bytes_max;
    at_server.header_bytes_max = 20'000;
    at_server.is_full_with = [this](size_t bytes) {
      const bool is_full = bytes > (20 << 20);
      if (is_full) ++refusals;
      return is_full;
    };
    server = std::make_unique<Connection>(
        std::make_unique<PipeEnd>(&to_server_, &to_client_, &rng_), std::move(at_server));
    Connection::Options at_client;
    at_client.side = Connection::Side::kClient;
    client = std::make_unique<Connection>(
        std::make_unique<PipeEnd>(&to_client_, &to_server_, &rng_), std::move(at_client));
  }

  // Passes on what there is, until there is no more.
  void Run() {
    for (size_t idle = 0; idle < 3;) {
      const size_t before = Waiting();
      for (auto* connection : {&client, &server}) {
        if (*connection == nullptr) continue;
        if (!(*connection)->Receive() || !(*connection)->Send()) connection->reset();
      }
      idle = before == 0 && Waiting() == 0 ? idle + 1 : 0;
    }
  }

  std::unique_ptr<Connection> client;  // null: it is over
  size_t refusals = 0;                 // because the server's connection was full
  std::unique_ptr<Connection> server;

 private:
  size_t Waiting() const { return to_server_.bytes.size() + to_client_.bytes.size(); }

  Rng rng_;
  Wire to_server_;
  Wire to_client_;
};

}  // namespace raftkv::rpc
