// What the proxy makes of a program's bytes, and where it stops them.

#include "torture/program/traffic.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include "rpc.pb.h"

namespace raftkv::torture {
namespace {

class TrafficTest : public testing::Test {
 protected:
  TrafficTest() {
    traffic_.Protect({"torture/1/"}, [this] { return [this] { return may_compact_; }; });
  }

  // Passes the bytes one by one, because TCP may split them anywhere.
  std::string Pass(Direction direction, const std::string& bytes) {
    std::string forwarded;
    for (const char& byte : bytes) forwarded += tap_->Pass(direction, {&byte, 1});
    return forwarded;
  }
  void Send(const std::string& bytes) { EXPECT_EQ(Pass(Direction::kRequest, bytes), bytes); }
  void Receive(const std::string& bytes) { EXPECT_EQ(Pass(Direction::kResponse, bytes), bytes); }

  static std::string Body(const std::string& body) {
    return "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  }
  void Post(const std::string& path, const std::string& body) {
    Send("POST " + path + " HTTP/1.1" + Body(body));
  }
  void Respond(const std::string& body) { Receive("HTTP/1.1 200 OK" + Body(body)); }

  static std::string Byte(size_t value) { return {static_cast<char>(value)}; }
  static std::string Frame(int type, int flags, int stream, const std::string& payload) {
    return std::string(2, '\0') + Byte(payload.size()) + Byte(type) + Byte(flags) +
           std::string(3, '\0') + Byte(stream) + payload;
  }
  static std::string Field(const std::string& name, const std::string& value) {
    return Byte(0) + Byte(name.size()) + name + Byte(value.size()) + value;
  }
  static std::string Data(int stream, const google::protobuf::Message& message) {
    const std::string bytes = message.SerializeAsString();
    return Frame(NGHTTP2_DATA, NGHTTP2_FLAG_PADDED, stream,
                 Byte(3) + std::string(4, '\0') + Byte(bytes.size()) + bytes + "pad");
  }
  void BeginGrpc(int stream, const std::string& path, const google::protobuf::Message& request) {
    if (stream == 1) Send(NGHTTP2_CLIENT_MAGIC);
    Send(Frame(NGHTTP2_HEADERS, 0, stream, Field(":path", path)) +
         Frame(NGHTTP2_CONTINUATION, NGHTTP2_FLAG_END_HEADERS, stream,
               Field("content-type", "application/grpc")) +
         Data(stream, request));
    Receive(Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, Field(":status", "200")));
  }

  bool may_compact_ = false;
  Traffic traffic_;
  std::unique_ptr<Tap> tap_ = traffic_.NewTap(1);
};

TEST_F(TrafficTest, OnlyAWriteThatChangedTheStoreLosesItsResponse) {
  traffic_.Arm(Aim::kCommitted, 0);
  const std::string txn = R"({"success":[{"request_put":{"key":"aw=="}}]})";
  Post("/v3/kv/range", "{}");
  Respond("{}");
  Post("/v3/kv/deleterange", R"({"key":"aw=="})");
  Respond("{}");
  Post("/v3/kv/put", "not JSON");
  Receive("HTTP/1.1 400 Bad Request" + Body("{}"));
  Post("/v3/kv/txn", txn);
  Respond("{}");
  Post("/v3beta/kv/txn", txn);
  EXPECT_EQ(tap_->state(), LinkState::kOpen);
  Respond(R"({"succeeded":true,"responses":[{"response_put":{}}]})");
  ASSERT_EQ(tap_->state(), LinkState::kStalled);
  EXPECT_EQ(traffic_.caught()->what, "txn \"k\"");
  EXPECT_EQ(traffic_.caught()->copy, 1);
  const std::unique_ptr<Tap> bystander = traffic_.NewTap(1);
  traffic_.Release(LinkState::kReset);
  EXPECT_EQ(tap_->state(), LinkState::kReset);
  EXPECT_EQ(bystander->state(), LinkState::kOpen);
  EXPECT_EQ(traffic_.use().calls, 5u);
  EXPECT_EQ(traffic_.use().writes, 1u);
}

TEST_F(TrafficTest, AGrpcCallThatFailsIsNotCommitted) {
  traffic_.Arm(Aim::kCommitted, 1);
  for (const int stream : {1, 3, 5}) {
    BeginGrpc(stream, "/etcdserverpb.KV/Put", etcdserverpb::PutRequest());
  }
  Receive(Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, 1,
                Field("grpc-status", "14")));
  Receive(Data(5, etcdserverpb::PutResponse()));  // this one is skipped
  EXPECT_FALSE(traffic_.caught());
  Receive(Data(3, etcdserverpb::PutResponse()));
  EXPECT_TRUE(traffic_.caught());
}

TEST_F(TrafficTest, APauseAimsAtTheWriteUnderALockAndNotAtTheLock) {
  traffic_.Arm(Aim::kGuardedWrite, 0);
  Post("/v3/kv/put", R"({"key":"aw=="})");
  Respond("{}");
  Post("/v3/lease/grant", R"({"TTL":2})");
  Respond(R"({"ID":"77","TTL":"2"})");
  Post("/v3/kv/put", R"({"key":"bA==","lease":"77"})");
  Respond("{}");
  EXPECT_EQ(traffic_.moments(Aim::kAcquired), 1u);
  EXPECT_FALSE(traffic_.caught());
  Post("/v3/kv/put", R"({"key":"aw=="})");
  EXPECT_EQ(tap_->state(), LinkState::kStalled);
  EXPECT_EQ(traffic_.LeasesOf(1), std::deque<int64_t>{77});
  EXPECT_TRUE(traffic_.LeasesOf(0).empty());
  traffic_.Release(LinkState::kOpen);
  EXPECT_EQ(tap_->state(), LinkState::kOpen);
}

TEST_F(TrafficTest, ResponsesWithoutABodyKeepPipelinedCallsInStep) {
  traffic_.Arm(Aim::kAcquired, 0);
  Send("HEAD /v1/kv/a HTTP/1.1\r\n\r\n");
  Send("PUT /v1/kv/a%20b?ttl=2 HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nv\r\n0\r\n\r\n");
  Receive("HTTP/1.1 200 OK\r\nContent-Length: 900\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_FALSE(traffic_.caught());
  Receive("HTTP/1.1 200 OK\r\nX-Raftkv-Lease: 5" + Body(""));
  ASSERT_TRUE(traffic_.caught());
  EXPECT_EQ(traffic_.caught()->what, "put \"a b\"");
  EXPECT_EQ(traffic_.LeasesOf(1), std::deque<int64_t>{5});
}

TEST_F(TrafficTest, AMutedWatchDoesNotHoldUpTheOtherCallsOfItsConnection) {
  etcdserverpb::WatchResponse response;
  BeginGrpc(1, "/etcdserverpb.Watch/Watch", etcdserverpb::WatchRequest());
  EXPECT_EQ(traffic_.MuteWatches(), 0);
  Receive(Data(1, response));
  EXPECT_EQ(traffic_.MuteWatches(), 1);
  BeginGrpc(3, "/etcdserverpb.KV/Put", etcdserverpb::PutRequest());
  response.add_events();
  const std::string put = Data(3, etcdserverpb::PutResponse());
  EXPECT_EQ(tap_->Pass(Direction::kResponse, Data(1, response) + put), put);
  EXPECT_EQ(traffic_.WithheldEvents(), 1);
  traffic_.CutMutedWatches();
  EXPECT_EQ(tap_->state(), LinkState::kReset);
  tap_ = traffic_.NewTap(1);
  EXPECT_EQ(traffic_.WithheldEvents(), 0);
  Post("/v3/watch", "{}");
  Receive("HTTP/1.0 200 OK\r\n\r\n{\"result\":{\"compact_revision\":\"9\"}}\n");
  EXPECT_EQ(traffic_.use().compacted_watches, 1u);
}

TEST_F(TrafficTest, ACompactionWaitsForTheChecksOfTheStore) {
  Post("/v3/kv/compaction", R"({"revision":9})");
  traffic_.Release(LinkState::kOpen);
  EXPECT_EQ(tap_->state(), LinkState::kStalled);
  may_compact_ = true;
  EXPECT_EQ(tap_->state(), LinkState::kOpen);
}

TEST_F(TrafficTest, DeletingAllKeysIsInterference) {
  Post("/v3/kv/deleterange", R"({"key":"YQ==","range_end":"Yg=="})");
  EXPECT_EQ(traffic_.use().interference, "");
  Post("/v3/kv/txn", R"({"failure":[{"request_delete_range":{"key":"AA==","range_end":"AA=="}}]})");
  EXPECT_NE(traffic_.use().interference, "");
}

TEST_F(TrafficTest, RevokingTheLeaseOfAnotherIsInterference) {
  Post("/v3/lease/grant", "{}");
  Respond(R"({"ID":"7"})");
  Post("/v3/lease/revoke", R"({"ID":7})");
  Respond("{}");
  EXPECT_EQ(traffic_.use().interference, "");
  Post("/v3/lease/revoke", R"({"ID":8})");
  Respond("{}");
  EXPECT_NE(traffic_.use().interference, "");
}

TEST_F(TrafficTest, ProbesAndOtherProtocolsPassAndAreNoCalls) {
  Post("/v3/maintenance/status", "{}");
  Respond("{}");
  Send("\x16\x03\x01\n\xff\n\n:\n");
  Receive("\x15\n\n\xfe");
  EXPECT_EQ(traffic_.use().calls, 0u);
}

}  // namespace
}  // namespace raftkv::torture
