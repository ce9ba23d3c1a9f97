// `raftkvctl get` of a large range, against faked servers that break off, stall or have no streams.
#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/fake_service.h"

namespace raftkv::tools::ctl {
namespace {

// Has the keys k100 to k299. Its revision grows with each call, and a value is the revision read.
class RangeNode : public etcdserverpb::KV::Service {
 public:
  using Request = etcdserverpb::RangeRequest;
  using Response = etcdserverpb::RangeResponse;
  // Is given the number of messages that a stream has sent. Any status but OK ends the stream.
  using BeforeMessage = std::function<grpc::Status(int sent)>;

  explicit RangeNode(BeforeMessage before = nullptr, uint64_t cluster = 1)
      : before_(std::move(before)), cluster_(cluster) {}

  const std::string& endpoint() const { return server_.endpoint(); }

  grpc::Status Range(grpc::ServerContext*, const Request* request, Response* response) override {
    ++ranges;
    *response = Read(*request);
    return grpc::Status::OK;
  }

  // Sends ten keys in each message, and then one without keys.
  grpc::Status RangeStream(grpc::ServerContext*, const Request* request,
                           grpc::ServerWriter<etcdserverpb::RangeStreamResponse>* out) override {
    ++streams;
    Response whole = Read(*request);
    for (int sent = 0;; ++sent) {
      if (grpc::Status end = before_ ? before_(sent) : grpc::Status::OK; !end.ok()) return end;
      etcdserverpb::RangeStreamResponse message;
      for (int i = sent * 10; i < std::min(sent * 10 + 10, whole.kvs_size()); ++i) {
        *message.mutable_range_response()->add_kvs() = whole.kvs(i);
      }
      if (!message.has_range_response()) break;
      out->Write(message);
    }
    etcdserverpb::RangeStreamResponse last;
    whole.clear_kvs();
    *last.mutable_range_response() = whole;
    if (sends_last_message) out->Write(last);
    return grpc::Status::OK;
  }

  std::atomic<int> ranges = 0;
  std::atomic<int> streams = 0;
  std::atomic<bool> sends_last_message = true;

 private:
  Response Read(const Request& request) {
    Response response;
    response.mutable_header()->set_cluster_id(cluster_);
    response.mutable_header()->set_revision(++revision_);
    const int64_t at = request.revision() > 0 ? request.revision() : response.header().revision();
    for (int i = 100; i < 300; ++i) {
      const std::string key = "k" + std::to_string(i);
      if (key < request.key() || key >= request.range_end()) continue;
      response.set_count(response.count() + 1);
      if (request.count_only()) continue;
      if (request.limit() > 0 && response.kvs_size() == request.limit()) {
        response.set_more(true);
        if (request.skip_count()) break;
        continue;
      }
      response.add_kvs()->set_key(key);
      response.mutable_kvs()->rbegin()->set_value(std::to_string(at));
    }
    return response;
  }

  const BeforeMessage before_;
  const uint64_t cluster_;
  std::atomic<int64_t> revision_ = 0;
  FakeServer server_{this};
};

// Ends each stream with `status` after so many messages.
RangeNode::BeforeMessage EndAfter(int messages, const grpc::Status& status) {
  return [=](int sent) { return sent == messages ? status : grpc::Status::OK; };
}
grpc::Status NodeIsGone() { return {grpc::StatusCode::UNAVAILABLE, "gone"}; }
grpc::Status NoStreams() { return {grpc::StatusCode::UNIMPLEMENTED, ""}; }
grpc::Status RevisionIsGone() { return {grpc::StatusCode::OUT_OF_RANGE, ErrCompacted().message()}; }

class CtlRangeTest : public CtlTest {
 protected:
  CtlRangeTest() {
    request_.set_key("k");
    request_.set_range_end("l");
  }

  int Get(const std::vector<std::string>& endpoints,
          std::chrono::milliseconds timeout = std::chrono::seconds(30)) {
    out_.str("");
    Client client = NewClient(endpoints, timeout);
    return RunStreamedGet(&client, {format_.get(), &out_, &err_}, request_);
  }
  // Returns what one call of Range prints.
  std::string Whole() {
    RangeNode node;
    std::ostringstream out;
    Client client = NewClient({node.endpoint()});
    EXPECT_EQ(RunGet(&client, {format_.get(), &out, &err_}, request_), kExitOk);
    return out.str();
  }

  etcdserverpb::RangeRequest request_;
  std::unique_ptr<Printer> format_ = NewJsonPrinter();
};

TEST_F(CtlRangeTest, ThePartsPrintAsTheWholeWithStreamsAndWithout) {
  for (const char* format : {"simple", "json", "table"}) {
    format_ = NewPrinter(format, {}).value();
    for (const int limit : {0, 16, 17, 144, 199, 200, 201}) {
      SCOPED_TRACE(std::string(format) + " " + std::to_string(limit));
      request_.set_limit(limit);
      const std::string whole = Whole();
      RangeNode streaming;
      RangeNode old(EndAfter(0, NoStreams()));
      for (RangeNode* node : {&streaming, &old}) {
        EXPECT_EQ(Get({node->endpoint()}), kExitOk);
        EXPECT_EQ(out_.str(), whole);
        EXPECT_EQ(node->streams, limit == 16 ? 0 : 1);
      }
    }
  }
}

TEST_F(CtlRangeTest, ASmallOrSortedRangeTakesOneCall) {
  RangeNode node;
  request_.set_range_end("k116");
  EXPECT_EQ(Get({node.endpoint()}), kExitOk);
  EXPECT_EQ(out_.str(), Whole());
  request_.set_range_end("l");
  request_.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  EXPECT_EQ(Get({node.endpoint()}), kExitOk);
  EXPECT_EQ(node.ranges, 2);
  EXPECT_EQ(node.streams, 0);
}

TEST_F(CtlRangeTest, ABrokenStreamGoesOnAtTheNextEndpoint) {
  // With the limit 46, the stream breaks between its last key and its last message.
  for (const int limit : {0, 46, 100}) {
    request_.set_limit(limit);
    RangeNode first(EndAfter(3, NodeIsGone()));
    RangeNode second;
    EXPECT_EQ(Get({first.endpoint(), second.endpoint()}), kExitOk);
    EXPECT_EQ(out_.str(), Whole());
    EXPECT_EQ(first.streams, 1);
    EXPECT_EQ(second.streams, 1);
  }
}

TEST_F(CtlRangeTest, AMemberThatLagsBehindIsSkipped) {
  RangeNode first(EndAfter(0, NodeIsGone()));
  RangeNode lagging(EndAfter(0, {grpc::StatusCode::OUT_OF_RANGE, ErrFutureRevision().message()}));
  RangeNode third;
  EXPECT_EQ(Get({first.endpoint(), lagging.endpoint(), third.endpoint()}), kExitOk);
  EXPECT_EQ(out_.str(), Whole());
}

TEST_F(CtlRangeTest, AStalledStreamIsReplaced) {
  std::promise<void> release;
  RangeNode first([released = release.get_future().share()](int sent) {
    if (sent == 3) released.wait();
    return grpc::Status::OK;
  });
  RangeNode second;
  EXPECT_EQ(Get({first.endpoint(), second.endpoint()}, std::chrono::seconds(2)), kExitOk);
  EXPECT_THAT(out_.str(), testing::EndsWith("\"count\":200}\n"));
  EXPECT_GE(second.streams, 1);
  release.set_value();
}

TEST_F(CtlRangeTest, AStreamThatFailsForGoodDoesNotLookComplete) {
  RangeNode first(EndAfter(3, NodeIsGone()));
  RangeNode second(EndAfter(0, RevisionIsGone()));
  EXPECT_EQ(Get({first.endpoint(), second.endpoint()}), kExitFailed);
  EXPECT_THAT(out_.str(), testing::EndsWith("\"value\":\"MQ==\"}"));
  EXPECT_THAT(err_.str(), testing::ContainsRegex("incomplete.* after 46 keys: .*compacted"));
}

TEST_F(CtlRangeTest, AStreamWithoutItsLastMessageIsNotComplete) {
  RangeNode node;
  node.sends_last_message = false;
  EXPECT_EQ(Get({node.endpoint()}), kExitFailed);
  EXPECT_THAT(err_.str(), testing::HasSubstr("without its last message"));
}

TEST_F(CtlRangeTest, KeysOfTwoClustersAreNoResult) {
  RangeNode first(EndAfter(0, NodeIsGone()));
  RangeNode other(nullptr, /*cluster=*/2);
  EXPECT_EQ(Get({first.endpoint(), other.endpoint()}), kExitFailed);
  EXPECT_THAT(err_.str(), testing::HasSubstr("different clusters"));
}

TEST_F(CtlRangeTest, ACompactionBeforeAnyOutputBeginsTheReadAgain) {
  std::atomic<int> calls = 0;
  RangeNode node([&calls](int) { return calls++ == 0 ? RevisionIsGone() : grpc::Status::OK; });
  format_ = NewSimplePrinter({.value_only = true});
  EXPECT_EQ(Get({node.endpoint()}), kExitOk);
  std::string expected;
  for (int i = 0; i < 200; ++i) expected += "3\n";
  EXPECT_EQ(out_.str(), expected);
}

TEST_F(CtlRangeTest, OutputThatCannotBeWrittenEndsTheRead) {
  std::promise<void> release;
  RangeNode node([released = release.get_future().share()](int sent) {
    if (sent == 1) released.wait();
    return grpc::Status::OK;
  });
  out_.setstate(std::ios::badbit);
  EXPECT_EQ(Get({node.endpoint()}), kExitFailed);
  EXPECT_EQ(err_.str(), "raftkvctl: get: the output could not be written\n");
  EXPECT_EQ(node.streams, 1);
  release.set_value();
}

}  // namespace
}  // namespace raftkv::tools::ctl
