#include "bench/channel.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/encoded_message.h"
#include "rpc.pb.h"
#include "rpc/event_loop.h"
#include "rpc/server.h"

namespace raftkv::bench {
namespace {

using testing::HasSubstr;

// Answers with the request. It fails calls of /Fail, and never answers those of /Wait.
class Echo final : public rpc::Stream {
 protected:
  void OnField(std::string_view name, std::string_view value) override {
    if (name == ":path") path_ = value;
  }
  void OnMessage(std::string message) override { request_ = std::move(message); }
  void OnMessagesEnd() override {
    if (path_ == "/Fail") Finish(rpc::kResourceExhaustedCode, "too much: 100%");
    if (path_ != "/Echo") return;
    Send(EncodedMessage{request_, {}});
    Finish(rpc::kOkCode);
  }
  void OnClosed() override { delete this; }

 private:
  std::string path_;
  std::string request_;
};

class ChannelTest : public testing::Test {
 protected:
  ChannelTest()
      : server_(&loop_, {.message_bytes_max = 1 << 20}, [](const auto&) { return new Echo; }) {
    listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    socklen_t size = sizeof(address);
    getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    options_.server = {"127.0.0.1", ntohs(address.sin_port), false};
    loop_.Start();
  }
  ~ChannelTest() override {
    OnLoop([this] { channel_.reset(); });
    server_.Shutdown(std::chrono::system_clock::now());
    loop_.Stop();
    close(listener_);
  }

  void Listen() { ASSERT_EQ(listen(listener_, 10), 0); }
  // Hands the next connection to the server.
  void Accept() {
    server_.Take(
        rpc::Accepted::Plain(accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)));
  }
  void Connect() {
    OnLoop([this] {
      channel_.emplace(&loop_, &streams_, options_);
      channel_->Connect();
    });
  }
  void OnLoop(const std::function<void()>& work) {
    std::promise<void> done;
    loop_.Post([&] {
      work();
      done.set_value();
    });
    done.get_future().wait();
  }

  // A call whose end can be waited for.
  struct Call : UnaryCall::Caller {
    void OnCallEnd() override { ended.set_value(); }
    const UnaryCall& Wait() {
      ended.get_future().wait();
      return *call;
    }
    std::unique_ptr<UnaryCall> call;
    std::promise<void> ended;
  };
  std::unique_ptr<Call> Begin(const char* path, const std::string& key = "k") {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    auto call = std::make_unique<Call>();
    call->call = std::make_unique<UnaryCall>(path, request, call.get());
    OnLoop([&] { channel_->Begin(call->call.get()); });
    return call;
  }

  rpc::EventLoop loop_;
  rpc::Server server_;
  rpc::ByteStreams streams_{nullptr, std::vector<std::string>{"h2"}};
  int listener_ = -1;
  Channel::Options options_;
  std::optional<Channel> channel_;
};

TEST_F(ChannelTest, CallsAreAnswered) {
  Listen();
  Connect();
  const auto early = Begin("/Echo", "early");
  Accept();
  EXPECT_EQ(early->Wait().code(), rpc::kOkCode);
  const auto large = Begin("/Echo", std::string(500'000, 'x'));
  etcdserverpb::RangeRequest answer;
  ASSERT_TRUE(answer.ParseFromString(large->Wait().answer()));
  EXPECT_EQ(answer.key().size(), 500'000U);
  EXPECT_EQ(large->call->error(), "");
}

TEST_F(ChannelTest, AServersErrorIsReadInFull) {
  Listen();
  Connect();
  Accept();
  const auto call = Begin("/Fail");
  EXPECT_EQ(call->Wait().code(), rpc::kResourceExhaustedCode);
  EXPECT_EQ(call->call->error(), "too much: 100%");
}

TEST_F(ChannelTest, CallsFailWhileNobodyListens) {
  Connect();
  const auto call = Begin("/Echo");
  EXPECT_EQ(call->Wait().code(), rpc::kUnavailableCode);
  EXPECT_THAT(call->call->error(), HasSubstr(options_.server.HostPort() + ": Connection refused"));
}

TEST_F(ChannelTest, CallsCanWaitForAServerThatIsNotThereYet) {
  options_.keeps_waiting = true;
  Connect();
  const auto call = Begin("/Echo");
  Listen();
  Accept();
  EXPECT_EQ(call->Wait().code(), rpc::kOkCode);
}

TEST_F(ChannelTest, ACallThatIsGivenUpReportsNothing) {
  Listen();
  Connect();
  const auto waiting = Begin("/Wait");
  OnLoop([&] { channel_->Cancel(std::move(waiting->call)); });
  Accept();
  EXPECT_EQ(Begin("/Echo")->Wait().code(), rpc::kOkCode);
  const auto sent = Begin("/Wait");
  OnLoop([&] { channel_->Cancel(std::move(sent->call)); });
  EXPECT_EQ(Begin("/Echo")->Wait().code(), rpc::kOkCode);
  for (const auto& call : {waiting.get(), sent.get()}) {
    EXPECT_EQ(call->ended.get_future().wait_for(std::chrono::seconds(0)),
              std::future_status::timeout);
  }
}

TEST_F(ChannelTest, AnEndedConnectionFailsItsCallsAndIsReplaced) {
  Listen();
  Connect();
  Accept();
  const auto cut_off = Begin("/Wait");
  ASSERT_EQ(Begin("/Echo")->Wait().code(), rpc::kOkCode);  // the first one has arrived
  server_.Shutdown(std::chrono::system_clock::now());
  EXPECT_EQ(cut_off->Wait().code(), rpc::kUnavailableCode);
  EXPECT_EQ(cut_off->call->error(), "the server has cut off the call");
  const auto next = Begin("/Echo");
  rpc::Server other(&loop_, {.message_bytes_max = 1 << 20}, [](const auto&) { return new Echo; });
  other.Take(
      rpc::Accepted::Plain(accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)));
  EXPECT_EQ(next->Wait().code(), rpc::kOkCode);
  OnLoop([this] { channel_.reset(); });
}

}  // namespace
}  // namespace raftkv::bench
