#include "server/net/dialer.h"

#include "tls/credentials.h"

namespace raftkv::server {

Dialer::Dialer(const tls::CertificateFiles* files) : secure_(tls::MakeChannelCredentials(files)) {}

std::shared_ptr<grpc::Channel> Dialer::Connect(const Url& url,
                                               grpc::ChannelArguments arguments) const {
  std::shared_ptr<grpc::ChannelCredentials> credentials;
  if (!url.is_https) {
    credentials = grpc::InsecureChannelCredentials();
  } else {
    credentials =
        secure_ != nullptr ? secure_ : tls::MakeChannelCredentials(tls::CertificateFiles::None());
  }
  const std::string target = tls::ChannelTarget(url, &arguments);
  return grpc::CreateCustomChannel(target, credentials, arguments);
}

std::shared_ptr<grpc::Channel> Dialer::ConnectToPeer(const Url& url, bool is_bulk) const {
  grpc::ChannelArguments args;
  // A peer that comes back should be reached within a heartbeat or two, not after gRPC's default of
  // up to two minutes.
  args.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  args.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 500);
  // Despite its name, this is how long one attempt may take, with all handshakes.
  args.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 3000);
  // Finds out that a peer's machine is gone although its connection looks open.
  if (!is_bulk) {
    args.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5000);
    args.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5000);
  }
  args.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  args.SetMaxSendMessageSize(-1);
  // Channels to one address share a connection by default.
  args.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  args.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return Connect(url, args);
}

}  // namespace raftkv::server
