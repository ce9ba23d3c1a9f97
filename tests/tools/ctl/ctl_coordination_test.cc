// raftkvctl's watches, leases and locks against servers in this process that answer as told. What
// they print for real servers' answers is in tests/e2e/tools/test_ctl_coordination.py.
#include <atomic>
#include <deque>
#include <mutex>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "rpc.grpc.pb.h"
#include "tools/client/watch_client.h"
#include "tools/ctl/child_process.h"
#include "tools/ctl/fake_service.h"
#include "tools/ctl/lease_commands.h"
#include "tools/ctl/locks/lock_commands.h"
#include "tools/ctl/watch_command.h"
#include "tools/run_program.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;
using grpc::StatusCode;
using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;

WatchResponse Created(int64_t revision) {
  WatchResponse response;
  response.set_created(true);
  response.mutable_header()->set_revision(revision);
  return response;
}

// Puts of "k" at these revisions. The store is further on.
WatchResponse Events(const std::vector<int64_t>& revisions) {
  WatchResponse response;
  response.mutable_header()->set_revision(1000);
  for (const int64_t revision : revisions) {
    auto* kv = response.add_events()->mutable_kv();
    kv->set_key("k");
    kv->set_value("v" + std::to_string(revision));
    kv->set_mod_revision(revision);
  }
  return response;
}

// Each call gets the next of its scripts: what it sends, and how it ends.
class FakeWatch : public etcdserverpb::Watch::Service {
 public:
  struct Script {
    std::vector<WatchResponse> responses;
    grpc::Status end;
  };
  explicit FakeWatch(std::deque<Script> scripts) : scripts_(std::move(scripts)) {}

  grpc::Status Watch(grpc::ServerContext*,
                     grpc::ServerReaderWriter<WatchResponse, WatchRequest>* stream) override {
    WatchRequest request;
    stream->Read(&request);
    std::lock_guard lock(mutex_);
    asked_.push_back(request.create_request().start_revision());
    if (scripts_.empty()) return {StatusCode::UNAVAILABLE, "no script left"};
    const Script script = std::move(scripts_.front());
    scripts_.pop_front();
    for (const auto& response : script.responses) stream->Write(response);
    return script.end;
  }

  const std::string& endpoint() const { return server_.endpoint(); }
  // The start revisions of the calls so far.
  std::vector<int64_t> asked() {
    std::lock_guard lock(mutex_);
    return asked_;
  }

 private:
  std::mutex mutex_;
  std::deque<Script> scripts_;
  std::vector<int64_t> asked_;
  FakeServer server_{this};
};

const grpc::Status kGone(StatusCode::UNAVAILABLE, "server stopped");

class CtlCoordinationTest : public CtlTest {
 protected:
  // Returns a client whose calls time out after a second.
  Client NewClient(const std::vector<std::string>& endpoints) {
    return CtlTest::NewClient(endpoints, milliseconds(1000));
  }
  // Watches until `events` have come.
  Status WatchFor(Client* client, size_t events, int64_t revision = 0) {
    etcdserverpb::WatchCreateRequest request;
    request.set_key("k");
    request.set_start_revision(revision);
    const WatchHandlers handlers{[&](const WatchResponse& response) {
                                   for (const auto& event : response.events()) {
                                     seen_.push_back(event.kv().mod_revision());
                                   }
                                   return seen_.size() < events;
                                 },
                                 [&](const std::string& text) { notices_ += text + "\n"; }};
    return Watch(client, request, handlers);
  }

  std::vector<int64_t> seen_;
  std::string notices_;
};

TEST_F(CtlCoordinationTest, AWatchGoesOnAtTheNextEndpointFromTheNextRevision) {
  FakeWatch first({{{Created(4), Events({5, 6}), Events({8})}, kGone}});
  FakeWatch second({{{Created(9), Events({9})}, kGone}});
  Client client = NewClient({first.endpoint(), second.endpoint()});
  EXPECT_EQ(WatchFor(&client, 4), Status::Ok());
  EXPECT_THAT(seen_, ElementsAre(5, 6, 8, 9));
  EXPECT_THAT(first.asked(), ElementsAre(0));
  EXPECT_THAT(second.asked(), ElementsAre(9));
  EXPECT_THAT(notices_, HasSubstr("interrupted at " + first.endpoint() + " (server stopped)"));
  EXPECT_THAT(notices_, HasSubstr("goes on at " + second.endpoint() + " from revision 9"));
}

TEST_F(CtlCoordinationTest, AWatchThatSawNothingGoesOnFromWhereItBegan) {
  FakeWatch node({{{Created(4)}, grpc::Status::OK}, {{Created(7), Events({5})}, kGone}});
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(WatchFor(&client, 1), Status::Ok());
  EXPECT_THAT(node.asked(), ElementsAre(0, 5));
}

TEST_F(CtlCoordinationTest, AWatchLooksForAnEndpointForAsLongAsItTakes) {
  std::deque<FakeWatch::Script> scripts = {{{Created(4)}, kGone}};
  scripts.insert(scripts.end(), 20, {{}, kGone});  // more than the command timeout lasts
  scripts.push_back({{Created(7), Events({5})}, kGone});
  FakeWatch node(std::move(scripts));
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(WatchFor(&client, 1), Status::Ok());
  EXPECT_THAT(seen_, ElementsAre(5));
}

TEST_F(CtlCoordinationTest, AWatchThatNeverStartsEndsWithTheCommandTimeout) {
  FakeWatch node({});
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(WatchFor(&client, 1), Status(Code::kUnavailable, "no script left"));
  EXPECT_GT(node.asked().size(), 3u);
}

TEST_F(CtlCoordinationTest, CompactedChangesEndAWatchAndAreNamed) {
  WatchResponse compacted;
  compacted.set_canceled(true);
  compacted.set_compact_revision(40);
  FakeWatch node({{{Created(4), Events({5})}, kGone}, {{Created(50), compacted}, kGone}});
  Client client = NewClient({node.endpoint()});
  const Status status = WatchFor(&client, 2);
  EXPECT_EQ(status.code(), Code::kOutOfRange);
  EXPECT_EQ(status.message(),
            "the changes from revision 6 to 39 are compacted and can't be had any more; --rev=40 "
            "watches what came after");
}

TEST_F(CtlCoordinationTest, ARefusedWatchIsNotTriedAgain) {
  WatchResponse refused;
  refused.set_created(true);
  refused.set_canceled(true);
  refused.set_watch_id(-1);
  refused.set_cancel_reason("mvcc: watcher range is empty");
  FakeWatch node({{{refused}, kGone}});
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(WatchFor(&client, 1).message(), "mvcc: watcher range is empty");
  EXPECT_EQ(node.asked().size(), 1u);
}

TEST_F(CtlCoordinationTest, ACommandRunsForEachEventUntilOneFails) {
  const std::string log = testing::TempDir() + "/watch-log-" + NewClientId();
  FakeWatch node({{{Created(4), Events({5, 6, 7})}, kGone}});
  Client client = NewClient({node.endpoint()});
  const std::vector<std::string> command = {
      "sh", "-c",
      "echo $ETCD_WATCH_REVISION $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE >>" +
          log + "; test $ETCD_WATCH_REVISION != 6"};
  EXPECT_EQ(RunWatch(&client, output_, {}, command), kExitFailed);
  EXPECT_EQ(ReadFile(log), "5 \"PUT\" \"k\" \"v5\"\n6 \"PUT\" \"k\" \"v6\"\n");
  unlink(log.c_str());
  EXPECT_EQ(err_.str(), "raftkvctl: watch: sh ended with exit code 1 at revision 6\n");
}

TEST(GoQuoted, EscapesWhatAnEnvironmentCantHold) {
  EXPECT_EQ(GoQuoted("a b"), "\"a b\"");
  EXPECT_EQ(GoQuoted(std::string("\0\n\"\\", 4)), R"("\x00\n\"\\")");
  EXPECT_EQ(GoQuoted("\xc3\xa4"), "\"\xc3\xa4\"");
  EXPECT_EQ(GoQuoted("\xff"), R"("\xff")");
}

TEST(RunChild, TellsHowTheProgramEnded) {
  EXPECT_EQ(RunChild({"sh", "-c", "exit $CODE"}, {"CODE=7"}).value(), 7);
  EXPECT_EQ(RunChild({"sh", "-c", "kill -9 $$"}, {}).value(), 128 + 9);
  EXPECT_THAT(RunChild({"/no/such/program"}, {}).status().message(), HasSubstr("can't run /no"));
}

TEST(RunChild, AStopEndsTheProgramAndSparesAChildThatWasThereBefore) {
  FILE* const earlier = popen("exec cat", "w");
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(RunChild({"sleep", "600"}, {}, stop.get_token()).value(), 128 + 15);
  EXPECT_EQ(pclose(earlier), 0);
}

// One lease of 1 s, which is there until it is forgotten, and keys that nobody else has.
class FakeLeases : public etcdserverpb::Lease::Service, public etcdserverpb::KV::Service {
 public:
  // Answers `renewals` renewals, and then says that there is no such lease.
  explicit FakeLeases(int renewals) : renewals_(renewals) {}

  const std::string& endpoint() const { return server_.endpoint(); }
  bool revoked() const { return revoked_; }

  grpc::Status LeaseGrant(grpc::ServerContext*, const etcdserverpb::LeaseGrantRequest*,
                          etcdserverpb::LeaseGrantResponse* response) override {
    response->set_id(0x4d);
    response->set_ttl(1);
    return grpc::Status::OK;
  }
  grpc::Status LeaseRevoke(grpc::ServerContext*, const etcdserverpb::LeaseRevokeRequest*,
                           etcdserverpb::LeaseRevokeResponse*) override {
    revoked_ = true;
    return grpc::Status::OK;
  }
  grpc::Status LeaseKeepAlive(
      grpc::ServerContext*,
      grpc::ServerReaderWriter<etcdserverpb::LeaseKeepAliveResponse,
                               etcdserverpb::LeaseKeepAliveRequest>* stream) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    while (stream->Read(&request)) {
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_id(request.id());
      response.set_ttl(renewals_-- > 0 ? 1 : 0);
      stream->Write(response);
    }
    return grpc::Status::OK;
  }
  grpc::Status Txn(grpc::ServerContext*, const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* response) override {
    key_ = request->success(0).request_put().key();
    response->set_succeeded(true);
    response->mutable_header()->set_revision(5);
    return grpc::Status::OK;
  }
  grpc::Status Range(grpc::ServerContext*, const etcdserverpb::RangeRequest* request,
                     etcdserverpb::RangeResponse* response) override {
    response->mutable_header()->set_revision(5);
    if (request->key() != key_) return grpc::Status::OK;
    response->add_kvs()->set_key(key_);
    response->mutable_kvs(0)->set_create_revision(5);
    return grpc::Status::OK;
  }

 private:
  std::atomic<int> renewals_;
  std::atomic<bool> revoked_ = false;
  std::string key_;
  FakeServer server_{static_cast<etcdserverpb::Lease::Service*>(this),
                     static_cast<etcdserverpb::KV::Service*>(this)};
};

TEST_F(CtlCoordinationTest, ALockIsHeldWhileTheCommandRuns) {
  FakeLeases node(1000);
  Client client = NewClient({node.endpoint()});
  const std::vector<std::string> command = {
      "sh", "-c", "test \"$ETCD_LOCK_KEY\" = name/4d && test \"$ETCD_LOCK_REV\" = 5 && exit 42"};
  EXPECT_EQ(RunLock(&client, output_, "name", command, 1, {}), 42);
  EXPECT_TRUE(node.revoked());
  EXPECT_EQ(err_.str(), "");
}

TEST_F(CtlCoordinationTest, ALostLockEndsTheCommand) {
  FakeLeases node(1);
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(RunLock(&client, output_, "name", {"sleep", "600"}, 1, {}), kExitFailed);
  EXPECT_EQ(err_.str(), "raftkvctl: lock: lost: the lease ran out, and another may own name now\n");
}

TEST_F(CtlCoordinationTest, WhoLeadsStopsWhenAsked) {
  FakeLeases node(1000);
  Client client = NewClient({node.endpoint()});
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(RunElect(&client, output_, "name", "me", 1, stop.get_token()), kExitFailed);
  EXPECT_EQ(err_.str(), "raftkvctl: elect: interrupted while waiting\n");
  EXPECT_TRUE(node.revoked());
}

TEST_F(CtlCoordinationTest, ALeaseIsKeptAliveUntilItIsGone) {
  FakeLeases node(2);
  Client client = NewClient({node.endpoint()});
  EXPECT_EQ(RunLeaseKeepAlive(&client, output_, 0x4d, /*once=*/false), kExitOk);
  EXPECT_EQ(out_.str(),
            "lease 000000000000004d keepalived with TTL(1)\n"
            "lease 000000000000004d keepalived with TTL(1)\n"
            "lease 000000000000004d expired or revoked.\n");
  EXPECT_EQ(RunLeaseKeepAlive(&client, output_, 0x4d, /*once=*/true), kExitFailed);
}

}  // namespace
}  // namespace raftkv::tools::ctl
