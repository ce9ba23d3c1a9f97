// Connects to other nodes: with TLS at https:// URLs, and without it at http:// URLs.
#pragma once

#include <functional>
#include <memory>

#include <grpcpp/grpcpp.h>

#include "common/url.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

// Creates gRPC channels. Cheap to copy; copies share the channels that are kept. Thread-safe.
class Dialer {
 public:
  // Creates a dialer that presents no certificate and trusts the system's CAs.
  Dialer();
  // Creates a dialer that uses the certificates in `files`, which must outlive all channels.
  explicit Dialer(const tls::CertificateFiles* files);

  // Returns a channel to `url`.
  std::shared_ptr<grpc::Channel> Connect(const Url& url, grpc::ChannelArguments arguments) const;

  // Returns a channel to a peer URL, with a TCP connection of its own, so that a snapshot delays nothing
  // else. With `is_bulk`, the caller has to notice a dead peer itself, because pings would wait behind its
  // data.
  std::shared_ptr<grpc::Channel> ConnectToPeer(const Url& url, bool is_bulk = false) const;

  // Makes one attempt at a call, and blocks. It must use a new ClientContext each time.
  using Attempt = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&)>;
  // Makes a short call on the one channel that is kept for a peer URL. Only a failed call shows that a
  // kept connection is dead. So a call that `is_repeatable` is then made once more on a new connection,
  // and any other call begins with a new one.
  grpc::Status CallPeer(const Url& url, bool is_repeatable, const Attempt& attempt) const;

 private:
  class KeptChannels;

  std::shared_ptr<KeptChannels> kept_;
  std::shared_ptr<grpc::ChannelCredentials> secure_;  // for https:// URLs; null: the system's CAs
};

}  // namespace raftkv::server
