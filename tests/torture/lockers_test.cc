// The clients of a lock must notice if it does not keep them apart.

#include "torture/clients/lockers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <mutex>

#include "lock.grpc.pb.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/fake_service.h"
#include "torture/clients/observer.h"

namespace raftkv::torture {
namespace {

class AnyLease : public etcdserverpb::Lease::Service {
  grpc::Status LeaseGrant(grpc::ServerContext*, const etcdserverpb::LeaseGrantRequest*,
                          etcdserverpb::LeaseGrantResponse*) override {
    return grpc::Status::OK;
  }
};

class LockForEverybody : public v3lockpb::Lock::Service {
  grpc::Status Lock(grpc::ServerContext*, const v3lockpb::LockRequest*,
                    v3lockpb::LockResponse* response) override {
    response->set_key(std::to_string(++holders_));
    return grpc::Status::OK;
  }
  std::atomic<int> holders_{0};
};

class OneKey : public etcdserverpb::KV::Service {
  grpc::Status Txn(grpc::ServerContext*, const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* response) override {
    std::lock_guard lock(mutex_);
    if (request->success(0).has_request_put()) value_ = request->success(0).request_put().value();
    response->set_succeeded(true);
    response->add_responses()->mutable_response_range()->add_kvs()->set_value(value_);
    return grpc::Status::OK;
  }
  std::mutex mutex_;
  std::string value_;
};

TEST(Lockers, NoticeASecondHolder) {
  AnyLease leases;
  LockForEverybody locks;
  OneKey keys;
  tools::ctl::FakeServer server{&leases, &locks, &keys};
  const auto recorder = Recorder::Make("/dev/null").value();
  Lockers lockers(Options(), {server.endpoint()}, "lock/", recorder.get());
  lockers.Start();
  (void)Until(60, [&] {
    return recorder->malformed().empty() ? Status(Code::kUnavailable, "") : Status::Ok();
  });
  EXPECT_THAT(recorder->malformed(),
              testing::Contains(testing::HasSubstr("while it still held the lock")));
}

}  // namespace
}  // namespace raftkv::torture
