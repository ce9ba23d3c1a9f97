// Accepts connections, limits their number, and gives each to the server for its protocol. The
// first bytes tell HTTP/1, gRPC, the streams of other members, and TLS apart.
//
// Left to itself, gRPC 1.51 accepts every connection. If it once fails to accept one for lack of
// file descriptors, it never accepts another one on that port.
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "common/log_pause.h"
#include "common/status.h"
#include "common/url.h"
#include "server/net/client_hello.h"
#include "server/net/descriptors.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

// Holds the TLS settings of an acceptor. At https:// URLs, the acceptor refuses connections without
// TLS.
struct AcceptorTls {
  // The server's certificate, and the CAs that clients' certificates must come from. Required for
  // https:// URLs. Must outlive the gRPC server.
  const tls::CertificateFiles* certificates = nullptr;
  bool needs_tls_1_3 = false;  // refuses TLS 1.2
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

  // Serves a connection, and takes ownership of its socket. If `is_tls`, the TLS handshake is still
  // to be made. Runs on the acceptor's thread and must not block.
  using Take = std::function<void(int socket, bool is_tls)>;
  // The next four functions choose the server for each protocol. Before Start, call AddTo or
  // SetGrpc. The other two are optional.
  //
  // Gives connections that speak gRPC to the builder's server. Call it before BuildAndStart.
  void AddTo(grpc::ServerBuilder* builder);
  // Gives connections that speak gRPC to `take` instead of a gRPC server.
  void SetGrpc(Take take) { take_grpc_ = std::move(take); }
  // Gives connections that speak HTTP/1 to `take`. Without this call, they are treated as gRPC.
  void SetHttp(Take take) { take_http_ = std::move(take); }
  // Gives other members' Raft streams (peer_metadata.h) to `take`. Without this call, they are
  // treated like other gRPC connections.
  void SetRaftStreams(Take take) { take_raft_streams_ = std::move(take); }
  // Starts to accept connections, on a thread of its own. Call it after BuildAndStart.
  void Start();
  // Closes the ports; open connections stay. Call it before the server is shut down, because the
  // server can take no connection afterwards. Idempotent.
  void Stop();

 private:
  ConnectionAcceptor(ConnectionLimit* limit, const AcceptorTls& tls);

  struct Listener {
    int socket;
    bool takes_plain;
    bool takes_tls;
  };
  // Holds a connection whose protocol is not known yet.
  struct Silent {
    int socket;
    const Listener* listener;
    std::chrono::steady_clock::time_point deadline;
    size_t bytes_needed;          // before it is looked at again
    bool waits_for_turn = false;  // for its TLS handshake
    bool is_over = false;
  };
  using GrpcAcceptor = std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor>;

  Status AddPort(const Url& url);
  void AddListener(int socket, const Url& url);
  void Run();
  bool AcceptAll(const Listener& listener);
  void WaitForFirstBytes(int socket, const Listener& listener);
  bool Sort(Silent* connection);
  bool SortTls(Silent* connection, std::string_view start);
  bool WaitFor(size_t bytes, Silent* connection);
  bool MayBeginHandshake();
  void GiveUp(const Silent& connection);
  void Refuse(int socket, std::string_view answer, std::string_view reason);
  void GiveToGrpc(int socket, const Listener& listener, bool is_tls);

  ConnectionLimit* const limit_;
  const AcceptorTls tls_;
  const int stop_;  // an eventfd
  Take take_grpc_;
  Take take_http_;
  Take take_raft_streams_;
  std::vector<Silent> silent_;  // used by the acceptor's thread
  LogPause log_pause_;          // used by the acceptor's thread
  std::chrono::steady_clock::time_point next_handshake_;
  std::deque<Listener> listeners_;
  std::vector<int> ports_;
  GrpcAcceptor plain_grpc_;
  GrpcAcceptor tls_grpc_;
  std::thread thread_;
};

}  // namespace raftkv::server
