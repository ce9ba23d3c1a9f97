// Connects to other nodes: with TLS at https:// URLs, and without it at http:// URLs.
#pragma once

#include <memory>

#include <grpcpp/grpcpp.h>

#include "common/url.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

// Creates gRPC channels. Cheap to copy. Thread-safe.
class Dialer {
 public:
  // Creates a dialer that presents no certificate and trusts the system's CAs.
  Dialer() = default;
  // Creates a dialer that uses the certificates in `files`, which must outlive all channels.
  explicit Dialer(const tls::CertificateFiles* files);

  // Returns a channel to `url`.
  std::shared_ptr<grpc::Channel> Connect(const Url& url, grpc::ChannelArguments arguments) const;

  // Returns a channel to a peer URL, with a TCP connection of its own. So client traffic does not
  // affect peer traffic, and a snapshot does not affect heartbeats. With `is_bulk`, the caller has
  // to notice a dead peer itself, because pings would wait behind its data.
  std::shared_ptr<grpc::Channel> ConnectToPeer(const Url& url, bool is_bulk = false) const;

 private:
  std::shared_ptr<grpc::ChannelCredentials> secure_;  // for https:// URLs; null: the system's CAs
};

}  // namespace raftkv::server
