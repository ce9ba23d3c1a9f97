#include "server/net/server_arguments.h"

#include "server/net/header_guard.h"

namespace raftkv::server {
namespace {

// A connection on which nobody speaks HTTP/2 by then, or agrees on TLS, is closed.
constexpr int kHandshakeTimeoutMs = 10'000;
// One without a call for this long is closed too, so that none stays open that its client has forgotten.
constexpr int kIdleTimeoutMs = 120'000;

}  // namespace

void SetServerArguments(grpc::ServerBuilder* builder) {
  // gRPC's own statistics, which nobody asks for and which each call pays for.
  builder->AddChannelArgument(GRPC_ARG_ENABLE_CHANNELZ, 0);
  // Pings as often as etcd's clients send them.
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 5000);
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder->AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeTimeoutMs);
  builder->AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleTimeoutMs);
  builder->SetMaxSendMessageSize(-1);
  // Clients are told, and many refuse longer metadata themselves: that ends one call only.
  builder->AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, static_cast<int>(kHeaderBytesMax));
  // gRPC unpacks a compressed message as a whole before it looks at its size: a megabyte can become
  // a gigabyte. So calls with compressed messages are refused (UNIMPLEMENTED), as etcd does, and
  // nothing is there that could unpack one.
  builder->SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_DEFLATE, false);
  builder->SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_GZIP, false);
  builder->AddChannelArgument(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0);
  builder->AddChannelArgument(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0);
}

}  // namespace raftkv::server
