#include "server/net/connection_acceptor.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <climits>
#include <string>
#include <thread>

#include "server/test_certificates.h"

namespace raftkv::server {
namespace {

// A connected socket, or -1.
int Connect(int port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0) return fd;
  close(fd);
  return -1;
}

// A gRPC server without a service, which tells its clients its settings at once.
class Server {
 public:
  Server(const Url& url, ConnectionLimit* limit, const AcceptorTls& tls = {}) {
    auto acceptor = ConnectionAcceptor::Listen({url}, limit, tls);
    EXPECT_TRUE(acceptor.ok()) << acceptor.status();
    acceptor_ = *std::move(acceptor);
    grpc::ServerBuilder builder;
    acceptor_->AddTo(&builder);
    queue_ = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    // It does what gRPC has to do for connections.
    thread_ = std::thread([this] {
      void* tag = nullptr;
      bool ok = false;
      while (queue_->Next(&tag, &ok)) {
      }
    });
    acceptor_->Start();
  }
  ~Server() {
    acceptor_->Stop();
    server_->Shutdown(std::chrono::system_clock::now());
    queue_->Shutdown();
    thread_.join();
  }

  int port() const { return acceptor_->ports().at(0); }
  ConnectionAcceptor* acceptor() { return acceptor_.get(); }

 private:
  std::unique_ptr<ConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<grpc::Server> server_;
  std::thread thread_;
};

TEST(ConnectionAcceptorTest, TheServerTakesConnections) {
  ConnectionLimit limit("client", INT_MAX);
  Server server({"127.0.0.1", 0}, &limit);
  const int client = Connect(server.port());
  ASSERT_GE(client, 0);
  char byte = 0;
  EXPECT_EQ(recv(client, &byte, 1, 0), 1);  // of its settings
  close(client);
}

TEST(ConnectionAcceptorTest, ARefusedConnectionIsClosedAtOnce) {
  ConnectionLimit limit("client", 0);
  Server server({"127.0.0.1", 0}, &limit);
  const int client = Connect(server.port());
  ASSERT_GE(client, 0);
  char byte = 0;
  EXPECT_EQ(recv(client, &byte, 1, 0), 0);
  EXPECT_EQ(limit.refused(), 1u);
  close(client);
}

TEST(ConnectionAcceptorTest, APortInUseIsNotShared) {
  ConnectionLimit limit("client", INT_MAX);
  Server server({"127.0.0.1", 0}, &limit);
  const auto port = static_cast<uint16_t>(server.port());
  for (const char* host : {"127.0.0.1", "localhost", "0.0.0.0", "::"}) {
    const auto second = ConnectionAcceptor::Listen({{host, port}}, &limit);
    ASSERT_FALSE(second.ok()) << host;
    EXPECT_EQ(second.status().code(), Code::kUnavailable);
    EXPECT_NE(second.status().message().find(std::to_string(port)), std::string::npos);
  }
}

TEST(ConnectionAcceptorTest, AllAddressesAreListenedOn) {
  ConnectionLimit limit("client", INT_MAX);
  for (const char* host : {"0.0.0.0", "::"}) {
    Server server({host, 0}, &limit);
    const int client = Connect(server.port());
    EXPECT_GE(client, 0) << host;
    close(client);
  }
}

TEST(ConnectionAcceptorTest, AnAddressOfAnotherMachineIsRefused) {
  ConnectionLimit limit("client", INT_MAX);
  const auto other = ConnectionAcceptor::Listen({{"192.0.2.1", 2379}}, &limit);
  ASSERT_FALSE(other.ok());
  EXPECT_EQ(other.status().code(), Code::kUnavailable);
}

// Says what every client of HTTP/2 does first, and returns whether the server answers.
bool IsServed(int port, SSL_CTX* context) {
  constexpr char kStart[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  const int client = Connect(port);
  char byte = 0;
  bool served = false;
  if (context == nullptr) {
    send(client, kStart, sizeof(kStart) - 1, MSG_NOSIGNAL);
    served = recv(client, &byte, 1, 0) == 1;
  } else {
    const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context), SSL_free);
    SSL_set_alpn_protos(ssl.get(), reinterpret_cast<const uint8_t*>("\x02h2"), 3);
    SSL_set_fd(ssl.get(), client);
    served = SSL_connect(ssl.get()) == 1 && SSL_read(ssl.get(), &byte, 1) == 1;
  }
  close(client);
  return served;
}

TEST(ConnectionAcceptorTest, TheUrlSaysWhetherTlsIsUsed) {
  ConnectionLimit limit("client", INT_MAX);
  const TestCertificates certificates;
  const AcceptorTls tls{certificates.server()};
  Server plain({"127.0.0.1", 0}, &limit, tls);
  EXPECT_TRUE(IsServed(plain.port(), nullptr));
  Server secure({"127.0.0.1", 0, /*is_https=*/true}, &limit, tls);
  EXPECT_FALSE(IsServed(secure.port(), nullptr));
  EXPECT_TRUE(IsServed(secure.port(), certificates.client()));
}

// Members of a cluster change over one by one.
TEST(ConnectionAcceptorTest, APortMayTakeBoth) {
  ConnectionLimit limit("peer", INT_MAX);
  const TestCertificates certificates;
  Server both({"127.0.0.1", 0}, &limit, {certificates.server(), /*at_http_urls=*/true});
  EXPECT_TRUE(IsServed(both.port(), nullptr));
  EXPECT_TRUE(IsServed(both.port(), certificates.client()));
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> nobody(SSL_CTX_new(TLS_client_method()),
                                                                 SSL_CTX_free);
  EXPECT_FALSE(IsServed(both.port(), nobody.get())) << "it shows no certificate";
}

TEST(ConnectionAcceptorTest, HttpsWithoutACertificateIsRefused) {
  ConnectionLimit limit("client", INT_MAX);
  const auto acceptor = ConnectionAcceptor::Listen({{"127.0.0.1", 0, /*is_https=*/true}}, &limit);
  ASSERT_FALSE(acceptor.ok());
  EXPECT_EQ(acceptor.status().code(), Code::kInvalidArgument);
}

TEST(ConnectionAcceptorTest, NobodyConnectsAfterStop) {
  ConnectionLimit limit("client", INT_MAX);
  Server server({"127.0.0.1", 0}, &limit);
  server.acceptor()->Stop();
  EXPECT_EQ(Connect(server.port()), -1);
}

}  // namespace
}  // namespace raftkv::server
