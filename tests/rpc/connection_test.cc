#include "rpc/connection.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "rpc/pipe.h"

namespace raftkv::rpc {
namespace {

// Writes down what happens to a call.
class Recorder : public Stream {
 public:
  std::map<std::string, std::string> fields;
  std::vector<std::string> messages;
  bool has_ended = false;
  bool is_closed = false;

 protected:
  void OnField(std::string_view name, std::string_view value) override {
    fields[std::string(name)] = value;
  }
  void OnMessage(std::string message) override { messages.push_back(std::move(message)); }
  void OnMessagesEnd() override { has_ended = true; }
  void OnClosed() override { is_closed = true; }
};

// Sends back each message, and ends with OK.
class Echo final : public Recorder {
 protected:
  void OnMessage(std::string message) override {
    const size_t half = message.size() / 2;
    // As some messages are sent: in pieces that others share.
    Send({message.substr(0, half), {std::make_shared<const std::string>(message.substr(half))}});
  }
  void OnMessagesEnd() override { Finish(kOkCode); }
};

class ConnectionTest : public testing::Test {
 protected:
  template <typename Kind>
  std::function<Stream*()> Serve() {
    return [this] {
      served_.push_back(std::make_unique<Kind>());
      return served_.back().get();
    };
  }
  Recorder* served(size_t i) { return static_cast<Recorder*>(served_.at(i).get()); }

  std::vector<std::unique_ptr<Stream>> served_;
};

TEST_F(ConnectionTest, MessagesArriveInOrderWhateverTheirSize) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Rng rng(seed);
    Pipe pipe(seed, Serve<Echo>());
    std::vector<Recorder> calls(1 + rng.Below(20));
    std::vector<std::vector<std::string>> sent(calls.size());
    for (size_t i = 0; i < calls.size(); ++i) {
      ASSERT_TRUE(pipe.client->Call(&calls[i], "/a.B/C", "host", {{"name", "value"}}));
    }
    for (int n = 0; n < 100; ++n) {
      const size_t i = rng.Below(calls.size());
      const size_t size = rng.Below(10) == 0 ? rng.Below(2 << 20) : rng.Below(300);
      sent[i].emplace_back(size, static_cast<char>('a' + n % 26));
      calls[i].Send({sent[i].back(), {}});
      if (rng.Below(10) == 0) pipe.Run();
    }
    for (Recorder& call : calls) call.EndMessages();
    pipe.Run();
    for (size_t i = 0; i < calls.size(); ++i) {
      ASSERT_TRUE(calls[i].messages == sent[i]) << "call " << i;
      EXPECT_EQ(calls[i].fields["grpc-status"], "0");
      EXPECT_TRUE(calls[i].has_ended && calls[i].is_closed);
    }
    EXPECT_EQ(served(0)->fields[":path"], "/a.B/C");
    EXPECT_EQ(served(0)->fields["name"], "value");
    served_.clear();
  }
}

TEST_F(ConnectionTest, AStatusComesWithItsMessageAndTrailers) {
  for (const bool has_message : {false, true}) {
    Pipe pipe(1, Serve<Recorder>());
    Recorder call;
    pipe.client->Call(&call, "/a.B/C", "host", {});
    call.EndMessages();
    pipe.Run();
    ASSERT_TRUE(served(0)->has_ended);
    if (has_message) served(0)->Send({"partial", {}});
    served(0)->Finish(9, "100% wr\u00f6ng\n", {{"why", "because"}});
    served(0)->Send({"ignored", {}});
    pipe.Run();
    EXPECT_EQ(call.fields["grpc-status"], "9");
    EXPECT_EQ(call.fields["grpc-message"], "100%25 wr%C3%B6ng%0A");
    EXPECT_EQ(call.fields["why"], "because");
    EXPECT_EQ(call.messages.size(), has_message ? 1u : 0u);
    EXPECT_TRUE(call.is_closed && served(0)->is_closed);
    served_.clear();
  }
}

TEST_F(ConnectionTest, AMessageThatIsTooLargeEndsItsCallOnly) {
  Pipe pipe(1, Serve<Echo>(), /*message_bytes_max=*/1000);
  Recorder large;
  Recorder other;
  pipe.client->Call(&large, "/a.B/C", "host", {});
  pipe.client->Call(&other, "/a.B/C", "host", {});
  large.Send({std::string(1001, 'x'), {}});
  large.Send({"behind it", {}});
  other.Send({std::string(1000, 'x'), {}});
  pipe.Run();
  EXPECT_EQ(large.fields["grpc-status"], std::to_string(kResourceExhaustedCode));
  EXPECT_TRUE(large.messages.empty());
  EXPECT_TRUE(large.is_closed) << "the rest of the request is not waited for";
  EXPECT_EQ(other.messages.size(), 1u);
  EXPECT_FALSE(other.is_closed);
  other.Cancel();
  pipe.Run();
  EXPECT_TRUE(other.is_closed && served(1)->is_closed);
}

TEST_F(ConnectionTest, TooLongMetadataEndsItsCallOnly) {
  Pipe pipe(1, Serve<Echo>());
  Recorder call;
  const std::string half(10'000, 'x');
  pipe.client->Call(&call, "/a.B/C", "host", {{"a", half}, {"b", half}});
  call.EndMessages();
  pipe.Run();
  EXPECT_EQ(call.fields["grpc-status"], std::to_string(kResourceExhaustedCode));
  Recorder next;
  pipe.client->Call(&next, "/a.B/C", "host", {});
  next.EndMessages();
  pipe.Run();
  EXPECT_EQ(next.fields["grpc-status"], "0");
}

// etcd's client 3.5.0 takes an address that is none for the host.
TEST_F(ConnectionTest, AStrangeHostIsServed) {
  Pipe pipe(1, Serve<Echo>());
  Recorder call;
  pipe.client->Call(&call, "/a.B/C", "#initially=[http://127.0.0.1:2379]", {});
  call.Send({"message", {}});
  call.EndMessages();
  pipe.Run();
  EXPECT_EQ(call.messages.size(), 1u);
  EXPECT_EQ(call.fields["grpc-status"], "0");
}

TEST_F(ConnectionTest, APingIsAnswered) {
  Pipe pipe(1, Serve<Echo>());
  pipe.Run();
  pipe.client->Ping();
  EXPECT_TRUE(pipe.client->waits_for_ping());
  pipe.Run();
  EXPECT_FALSE(pipe.client->waits_for_ping());
}

TEST_F(ConnectionTest, ASenderWaitsWhileItsMessagesAreHeld) {
  Pipe pipe(1, Serve<Recorder>());
  Recorder call;
  pipe.client->Call(&call, "/a.B/C", "host", {});
  call.Send({"first", {}});
  pipe.Run();
  served(0)->HoldMessages(true);
  for (int i = 0; i < 100; ++i) call.Send({std::string(100'000, 'x'), {}});
  pipe.Run();
  EXPECT_GT(call.unsent_bytes(), 5'000'000u);
  const size_t held = served(0)->messages.size();
  EXPECT_LT(held, 50u);
  served(0)->HoldMessages(false);
  pipe.Run();
  EXPECT_EQ(served(0)->messages.size(), 101u);
  EXPECT_EQ(call.unsent_bytes(), 0u);
  call.Cancel();
  pipe.Run();
}

// Else a client that asks for much and reads nothing would fill the server's memory.
TEST_F(ConnectionTest, AClientThatReadsNothingGetsNoMoreCalls) {
  Pipe pipe(1, Serve<Recorder>());
  Recorder slow;
  pipe.client->Call(&slow, "/a.B/C", "host", {});
  pipe.Run();
  slow.HoldMessages(true);
  for (int i = 0; i < 300; ++i) served(0)->Send({std::string(100'000, 'x'), {}});
  pipe.Run();
  Recorder refused;
  pipe.client->Call(&refused, "/a.B/C", "host", {});
  pipe.Run();
  EXPECT_TRUE(refused.is_closed);
  EXPECT_EQ(refused.fields["grpc-status"], "");
  EXPECT_EQ(pipe.refusals, 1u);
  slow.HoldMessages(false);
  pipe.Run();
  EXPECT_EQ(slow.messages.size(), 300u);
  Recorder served_again;
  pipe.client->Call(&served_again, "/a.B/C", "host", {});
  pipe.Run();
  EXPECT_FALSE(served_again.is_closed);
  slow.Cancel();
  served_again.Cancel();
  pipe.Run();
}

TEST_F(ConnectionTest, UnreadAnswersEndNoOtherCall) {
  for (const bool is_exempt : {false, true}) {
    Pipe pipe(1, Serve<Recorder>());
    Recorder list;
    Recorder watch;
    pipe.client->Call(&list, "/a.B/C", "host", {});
    pipe.client->Call(&watch, "/a.B/C", "host", {});
    pipe.Run();
    list.HoldMessages(true);
    if (is_exempt) served(0)->ExemptUnsent();
    served(0)->Send({"", {std::make_shared<const std::string>(30 << 20, 'x')}});
    EXPECT_EQ(pipe.server->buffered_bytes() < 1000, is_exempt);
    Recorder put;
    pipe.client->Call(&put, "/a.B/C", "host", {});
    watch.Send({"another request", {}});
    // The list has a message that is too large for this client, so it must not read yet.
    ASSERT_TRUE(pipe.client->Send());
    for (int i = 0; i < 100; ++i) ASSERT_TRUE(pipe.server->Receive());
    EXPECT_EQ(served(1)->messages.size(), 1u);
    EXPECT_EQ(served_.size(), is_exempt ? 3u : 2u) << "new calls";
    for (Recorder* call : {&list, &watch, &put}) call->Cancel();
    pipe.Run();
    EXPECT_EQ(pipe.server->buffered_bytes(), 0u);
    served_.clear();
  }
}

TEST_F(ConnectionTest, ABufferThatManyCallsSendCountsOnlyInPart) {
  Pipe pipe(1, Serve<Recorder>());
  Recorder call;
  pipe.client->Call(&call, "/a.B/C", "host", {});
  pipe.Run();
  const std::vector<EncodedMessage> watchers(
      100, {"", {std::make_shared<const std::string>(1'000'000, 'x')}});
  served(0)->Send(watchers[0]);
  EXPECT_NEAR(pipe.server->buffered_bytes(), 10'000, 1000);
  call.Cancel();
  pipe.Run();
  EXPECT_EQ(pipe.server->buffered_bytes(), 0u);
}

TEST_F(ConnectionTest, CallsEndWithTheirConnection) {
  Recorder calls[3];
  {
    Pipe pipe(1, Serve<Recorder>());
    for (Recorder& call : calls) pipe.client->Call(&call, "/a.B/C", "host", {});
    pipe.Run();
    EXPECT_EQ(pipe.server->streams(), 3u);
  }
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(calls[i].is_closed && served(i)->is_closed) << i;
  calls[0].Send({"late", {}});
  calls[0].EndMessages();
  calls[0].Cancel();
}

TEST_F(ConnectionTest, AServerThatRefusesCallsFinishesThoseItHas) {
  Pipe pipe(1, Serve<Echo>());
  Recorder call;
  pipe.client->Call(&call, "/a.B/C", "host", {});
  pipe.Run();
  pipe.server->RefuseCalls();
  pipe.Run();
  call.Send({"still served", {}});
  pipe.Run();
  ASSERT_NE(pipe.server, nullptr);
  EXPECT_EQ(call.messages, std::vector<std::string>{"still served"});
  Recorder late;
  EXPECT_FALSE(pipe.client->Call(&late, "/a.B/C", "host", {}) && !late.is_closed &&
               (pipe.Run(), !late.is_closed));
  call.EndMessages();
  pipe.Run();
  EXPECT_EQ(call.fields["grpc-status"], "0");
  EXPECT_EQ(pipe.server, nullptr) << "the connection ends with its last call";
}

}  // namespace
}  // namespace raftkv::rpc
