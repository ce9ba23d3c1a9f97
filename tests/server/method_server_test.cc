// What the gRPC server does about clients that stop reading.

#include "server/grpc/method_server.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <memory>
#include <string>

#include "common/worker_pool.h"
#include "rpc.pb.h"
#include "server/eventually.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

class StalledClientTest : public testing::Test {
 protected:
  struct ClientCall final : rpc::Stream {
    void OnField(std::string_view name, std::string_view value) override {
      if (name == "grpc-status") status = value;
    }
    void OnMessage(std::string) override { ++messages; }
    void OnMessagesEnd() override {}
    void OnClosed() override { is_closed = true; }
    std::string status;
    int messages = 0;
    bool is_closed = false;
  };

  StalledClientTest() {
    loop_.Start();
    std::array<int, 2> ends{};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    socket_ = ends[0];
    server_.Take(rpc::Accepted::Plain(ends[1]));
    client_ = std::make_unique<rpc::Connection>(
        rpc::ByteStreams(nullptr).Make(socket_, /*is_tls=*/false),
        rpc::Connection::Options{.side = rpc::Connection::Side::kClient});
  }
  ~StalledClientTest() override {
    client_.reset();
    close(socket_);
    server_.Shutdown({});
    backups_.Stop();
    loop_.Stop();
  }

  // Makes a call that gives the server no more than its first window.
  void Begin(std::string_view path) {
    client_->Call(&call_, path, "host", {});
    call_.HoldMessages(true);
    call_.Send({});
    call_.EndMessages();
    EXPECT_TRUE(client_->Send());
  }
  template <typename Condition>
  bool ReadUntil(const Condition& holds) {
    return Eventually([&] { return client_->Receive() && client_->Send() && holds(); });
  }

  void ServeBackup(ServerCall* call) {
    backups_.Post([this, call] {
      etcdserverpb::SnapshotResponse piece;
      piece.set_blob(std::string(64 << 10, 'x'));
      while (call->Write(piece)) ++pieces_;
      is_freed_ = true;
      call->Finish(Status::Ok(), nullptr);
    });
  }
  void ServeScan(ServerCall* call) {
    struct Counted final : UnsentAnswer {
      explicit Counted(StalledClientTest* owner) : test(owner) {}
      ~Counted() override { test->is_freed_ = true; }
      void Release(size_t bytes) override { test->released_ += bytes; }
      StalledClientTest* const test;
    };
    Large<etcdserverpb::RangeResponse> answer{
        .bulk = {std::make_shared<store::EncodedKeys>(), std::make_shared<Counted>(this)}};
    const std::string value(1 << 20, 'x');
    for (int i = 0; i < 8; ++i) {
      store::KeyVersion version;
      version.value = value;
      answer.bulk.keys->Add(version);
    }
    answer.bulk.keys->EndList();
    call->Finish(Status::Ok(), &answer);
  }

  std::atomic<bool> is_freed_{false};
  std::atomic<int> pieces_{0};
  std::atomic<size_t> released_{0};
  const Methods methods_{
      {{"/a.B/Backup"}, /*streams=*/true, [this](auto* call) { ServeBackup(call); }},
      {{"/etcdserverpb.KV/Range", CallClass::kRead}, /*streams=*/false, [this](auto* call) {
         ServeScan(call);
       }}};
  WorkerPool backups_{1, "backup"};
  rpc::EventLoop loop_;
  MethodServer server_{methods_, &loop_, /*message_bytes_max=*/1000, /*take_plain=*/nullptr,
                       /*stall_max=*/std::chrono::milliseconds(60)};
  int socket_ = -1;
  ClientCall call_;
  std::unique_ptr<rpc::Connection> client_;
};

TEST_F(StalledClientTest, ABackupEndsWithAnErrorIfItsWindowStaysShut) {
  Begin("/a.B/Backup");
  ASSERT_TRUE(ReadUntil([this] { return is_freed_.load(); }));
  EXPECT_LE(pieces_, 16) << "more than the window";
  call_.HoldMessages(false);
  ASSERT_TRUE(ReadUntil([this] { return call_.is_closed; }));
  EXPECT_EQ(call_.status, "4") << "a part of a backup must not look whole";
}

TEST_F(StalledClientTest, ABackupEndsIfItsSocketIsNotRead) {
  Begin("/a.B/Backup");
  EXPECT_TRUE(Eventually([this] { return is_freed_.load(); }));
}

TEST_F(StalledClientTest, TheAnswerOfAScanIsDroppedIfItsWindowStaysShut) {
  Begin("/etcdserverpb.KV/Range");
  ASSERT_TRUE(ReadUntil([this] { return call_.is_closed && is_freed_; }));
  EXPECT_EQ(call_.messages, 0);
  EXPECT_EQ(call_.status, "");
}

TEST_F(StalledClientTest, TheAnswerOfAScanIsDroppedIfItsSocketIsNotRead) {
  Begin("/etcdserverpb.KV/Range");
  EXPECT_TRUE(Eventually([this] { return released_ >= 6 << 20; }));
}

}  // namespace
}  // namespace raftkv::server
