// What watching clients notice at once.

#include "torture/clients/watchers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <thread>
#include <utility>

#include "rpc.grpc.pb.h"
#include "tools/ctl/fake_service.h"

namespace raftkv::torture {
namespace {

using testing::HasSubstr;

using Stream = grpc::ServerReaderWriter<etcdserverpb::WatchResponse, etcdserverpb::WatchRequest>;

// Answers each new stream as it is told to.
class FakeWatch : public etcdserverpb::Watch::Service {
 public:
  explicit FakeWatch(std::function<grpc::Status(Stream*)> serve) : serve_(std::move(serve)) {}
  grpc::Status Watch(grpc::ServerContext*, Stream* stream) override { return serve_(stream); }

 private:
  const std::function<grpc::Status(Stream*)> serve_;
};

// Returns the first complaint of a client whose streams are served like this.
std::string ComplaintAbout(std::function<grpc::Status(Stream*)> serve) {
  FakeWatch service(std::move(serve));
  tools::ctl::FakeServer server{&service};
  Options options;
  options.watchers = 1;
  options.endpoints = {server.endpoint()};
  const auto recorder = Recorder::Make("/dev/null").value();
  VersionPool pool;
  const Historian historian(options, options.endpoints, "k/", 1, &pool);
  Watchers watchers(options, options.endpoints, "k/", 1, &pool, &historian, recorder.get());
  watchers.Start();
  for (int i = 0; i < 3000 && recorder->malformed().empty(); ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  watchers.Stop();
  return recorder->malformed().empty() ? "" : recorder->malformed()[0];
}

TEST(Watchers, NoticeAnEndAfterWhichClientsDontWatchAgain) {
  EXPECT_THAT(ComplaintAbout([](Stream*) { return grpc::Status::OK; }),
              HasSubstr("after which clients don't watch on"));
}

TEST(Watchers, NoticeACancellationWithoutAReason) {
  EXPECT_THAT(ComplaintAbout([](Stream* stream) {
                etcdserverpb::WatchResponse response;
                response.set_created(true);
                stream->Write(response);
                response.set_created(false);
                response.set_canceled(true);
                stream->Write(response);
                return grpc::Status(grpc::StatusCode::UNAVAILABLE, "");
              }),
              HasSubstr("cancelled without a reason"));
}

}  // namespace
}  // namespace raftkv::torture
