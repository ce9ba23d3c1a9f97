#include "rpc/server.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <future>

namespace raftkv::rpc {
namespace {

using SystemClock = std::chrono::system_clock;

// A call that a test answers.
struct Held final : Stream {
  void OnField(std::string_view, std::string_view) override {}
  void OnMessage(std::string) override {}
  void OnMessagesEnd() override { arrived.set_value(); }
  void OnClosed() override { closed.set_value(); }
  std::promise<void> arrived;
  std::promise<void> closed;
};

// A client that sends one call and reads what comes, on the test's thread.
class Client {
 public:
  explicit Client(Server* server) {
    int ends[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    socket_ = ends[0];
    server->Take(Accepted::Plain(ends[1]));
    Connection::Options options;
    options.side = Connection::Side::kClient;
    connection_ = std::make_unique<Connection>(ByteStreams(nullptr).Make(socket_, false), options);
    connection_->Call(&call, "/a.B/C", "host", {});
    call.EndMessages();
    EXPECT_TRUE(connection_->Send());
  }
  ~Client() {
    connection_.reset();
    close(socket_);
  }
  // Reads until the server closes the connection.
  void ReadAll() {
    do {
      pollfd readable{socket_, POLLIN, 0};
      ASSERT_EQ(poll(&readable, 1, 30'000), 1) << "the connection stays open";
    } while (connection_->Receive() && connection_->Send());
  }

  struct Call final : Stream {
    void OnField(std::string_view name, std::string_view value) override {
      if (name == "grpc-status") status = value;
    }
    void OnMessage(std::string) override {}
    void OnMessagesEnd() override {}
    void OnClosed() override {}
    std::string status;
  } call;

 private:
  int socket_;
  std::unique_ptr<Connection> connection_;
};

class ServerTest : public testing::Test {
 protected:
  ServerTest()
      : server_(&loop_, {.message_bytes_max = 1000}, [this](const auto&) { return &held_; }) {
    loop_.Start();
  }

  Held held_;
  EventLoop loop_;
  Server server_;
};

TEST_F(ServerTest, AStopWaitsForTheCallsUnderWay) {
  Client client(&server_);
  held_.arrived.get_future().get();
  auto stopped = std::async(std::launch::async, [this] {
    server_.Shutdown(SystemClock::now() + std::chrono::minutes(5));
  });
  loop_.Post([this] { held_.Finish(kOkCode); });
  client.ReadAll();
  stopped.get();
  EXPECT_EQ(client.call.status, "0");
}

TEST_F(ServerTest, AStopCutsOffWhatTakesTooLong) {
  Client client(&server_);
  held_.arrived.get_future().get();
  server_.Shutdown(SystemClock::now());
  held_.closed.get_future().get();
  client.ReadAll();
  EXPECT_EQ(client.call.status, "");
}

TEST_F(ServerTest, TheConnectionThatBuffersMostIsClosedWhenAllBufferTooMuch) {
  Held calls[2];
  BufferRoom room{.bytes_max = 5 << 20};
  Server server(&loop_, {.room = &room},
                [next = &calls[0]](const auto&) mutable { return next++; });
  Client greedy(&server);
  calls[0].arrived.get_future().get();
  Client modest(&server);
  calls[1].arrived.get_future().get();
  loop_.Post([&] {
    calls[0].Send({std::string(5 << 20, 'x'), {}});
    calls[1].Send({std::string(3 << 20, 'x'), {}});
    calls[1].Finish(kOkCode);
  });
  EXPECT_EQ(calls[0].closed.get_future().wait_for(std::chrono::seconds(30)),
            std::future_status::ready);
  auto stopped = std::async(std::launch::async,
                            [&] { server.Shutdown(SystemClock::now() + std::chrono::minutes(5)); });
  modest.ReadAll();
  EXPECT_EQ(modest.call.status, "0");
}

}  // namespace
}  // namespace raftkv::rpc
