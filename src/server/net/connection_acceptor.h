// Accepts connections, limits their number, and gives each to the server for its protocol. The
// first bytes tell HTTP/1, HTTP/2, the streams of other members, and TLS apart.
//
// TLS handshakes are made here, on threads of their own. So thousands of
// clients that connect at once wait, and hold up neither Raft nor those that are connected.
//
// Left to itself, gRPC 1.51 accepts every connection. If it once fails to accept one for lack of
// file descriptors, it never accepts another one on that port.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "common/worker_pool.h"
#include "rpc/byte_stream.h"
#include "rpc/event_loop.h"
#include "server/net/connection_room.h"
#include "server/net/descriptors.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

// Holds the TLS settings of an acceptor. At https:// URLs, the acceptor refuses connections without
// TLS.
struct AcceptorTls {
  // The server's certificate, and the CAs that clients' certificates must come from. Required for
  // https:// URLs. Must outlive the gRPC server.
  const tls::CertificateFiles* certificates = nullptr;
  // Accepts TLS at http:// URLs too, if there are certificates. This lets a running cluster switch
  // to TLS one member at a time.
  bool at_http_urls = false;
};

class ConnectionAcceptor {
 public:
  // Listens on all of `urls`. If one of them fails, returns kUnavailable and names it. `limit`
  // decides which connections stay; it must outlive the acceptor.
  static StatusOr<std::unique_ptr<ConnectionAcceptor>> Listen(const std::vector<Url>& urls,
                                                              ConnectionLimit* limit,
                                                              const AcceptorTls& tls = {});
  ~ConnectionAcceptor();  // Stops.

  // Returns the ports, one for each URL. For a URL with port 0, the port is the one that the system
  // chose.
  const std::vector<int>& ports() const { return ports_; }

  // Serves a connection. Runs on the acceptor's thread and must not block.
  using Take = std::function<void(rpc::Accepted)>;
  // The next three functions choose the server for each protocol. Before Start, call AddTo or
  // SetHttp. The third is optional.
  //
  // Gives connections to the builder's gRPC server. Call it before BuildAndStart.
  void AddTo(grpc::ServerBuilder* builder);
  // Gives connections to one of these instead, by their version of HTTP.
  void SetHttp(Take take_http1, Take take_http2) {
    take_http1_ = std::move(take_http1);
    take_http2_ = std::move(take_http2);
  }
  // Gives other members' Raft streams (peer_metadata.h) to `take`. Without this call, they are
  // treated like other gRPC connections.
  void SetRaftStreams(Take take) { take_raft_streams_ = std::move(take); }
  // Gives a client that stays silent to the server of HTTP/1. Otherwise it is taken for one of gRPC.
  void ExpectNoGrpc() { expects_grpc_ = false; }
  // Computes TLS handshakes on up to so many threads, instead of the one that accepts.
  void SpreadHandshakes(size_t threads) { handshakes_.emplace(threads, "handshake"); }
  // Starts to accept connections, on a thread of its own. Call it after BuildAndStart.
  void Start();
  // Closes the ports; open connections stay. Call it before the server is shut down, because the
  // server can take no connection afterwards. Idempotent.
  void Stop();

 private:
  ConnectionAcceptor(ConnectionLimit* limit, const AcceptorTls& tls);

  class Listener;
  class Newcomer;  // a connection whose protocol is not known yet
  using GrpcAcceptor = std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor>;

  void Add(int socket, const Listener* listener);
  void GiveToGrpc(int socket, const Listener& listener, bool is_tls);

  ConnectionLimit* const limit_;
  const AcceptorTls tls_;
  Take take_http1_;
  Take take_http2_;
  Take take_raft_streams_;
  bool expects_grpc_ = true;
  std::vector<int> ports_;
  GrpcAcceptor plain_grpc_;
  GrpcAcceptor tls_grpc_;
  rpc::EventLoop loop_;
  std::atomic<bool> is_stopped_{false};
  std::optional<WorkerPool> handshakes_;
  // Used by the loop's thread while it runs.
  rpc::ByteStreams streams_;
  std::list<Listener> listeners_;
  std::list<Newcomer> newcomers_;
};

}  // namespace raftkv::server
