#include "torture/clients/lockers.h"

#include <chrono>
#include <thread>
#include <utility>

#include "common/formats/message_text.h"
#include "lock.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/ctl/requests.h"
#include "torture/clients/observer.h"
#include "torture/security.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::KV;
using etcdserverpb::Lease;
using std::chrono::milliseconds;
using tools::ctl::Bind;
using tools::ctl::Client;
using tools::ctl::PrefixEnd;
using tools::ctl::Verdict;

constexpr int64_t kLockTtlS = 2;

// Sends a request once, to a random node. Returns whether it succeeded.
bool TryAnywhere(Client* client, Rng* rng, const Client::Rpc& rpc) {
  const std::vector<std::string>& endpoints = client->options().endpoints;
  return client->Once(endpoints[rng->Below(endpoints.size())], rpc).verdict == Verdict::kDone;
}

}  // namespace

Lockers::Lockers(const Options& options, std::vector<std::string> endpoints, std::string prefix,
                 Recorder* recorder)
    : options_(options),
      endpoints_(std::move(endpoints)),
      prefix_(std::move(prefix)),
      recorder_(recorder) {}

void Lockers::Start() {
  crew_.Start(options_.lockers, [this](int i) { Run(i); });
}

void Lockers::Run(int number) {
  Rng rng(options_.seed * 1000081 + static_cast<uint64_t>(number));
  Client client = MakeClient(As::kUser, endpoints_, kDialTimeout, milliseconds(3000));
  while (!crew_.is_stopping()) {
    TakeTurn(&client, &rng);
    std::this_thread::sleep_for(milliseconds(rng.Between(10, 100)));
  }
}

void Lockers::TakeTurn(Client* client, Rng* rng) {
  using Service = v3lockpb::Lock;
  // With a new lease each time, a lock key that is gone never comes back.
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(kLockTtlS);
  etcdserverpb::LeaseGrantResponse lease;
  if (!TryAnywhere(client, rng, Bind<Lease>(&Lease::Stub::LeaseGrant, grant, &lease))) return;
  v3lockpb::LockRequest lock;
  lock.set_name(prefix_ + "queue");
  lock.set_lease(lease.id());
  v3lockpb::LockResponse held;
  if (!TryAnywhere(client, rng, Bind<Service>(&Service::Stub::Lock, lock, &held))) return;
  CheckAlone(client, held.key(), rng);
  if (rng->Percent(3)) return;  // like a holder that crashes
  v3lockpb::UnlockRequest unlock;
  unlock.set_key(held.key());
  v3lockpb::UnlockResponse unlocked;
  TryAnywhere(client, rng, Bind<Service>(&Service::Stub::Unlock, unlock, &unlocked));
}

void Lockers::CheckAlone(Client* client, const std::string& lock_key, Rng* rng) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& exists = *request.add_compare();
  exists.set_key(lock_key);
  exists.set_target(etcdserverpb::Compare::VERSION);
  exists.set_result(etcdserverpb::Compare::GREATER);
  exists.set_version(0);
  etcdserverpb::TxnResponse response;
  const auto succeeds = [&] {
    return TryAnywhere(client, rng, Bind<KV>(&KV::Stub::Txn, request, &response)) &&
           response.succeeded();
  };
  etcdserverpb::RequestOp& operation = *request.add_success();
  operation.mutable_request_put()->set_key(prefix_ + "holder");
  operation.mutable_request_put()->set_value(lock_key);
  if (!succeeds()) return;
  const int64_t written = response.header().revision();
  std::this_thread::sleep_for(milliseconds(rng->Between(10, 200)));
  operation.mutable_request_range()->set_key(prefix_ + "holder");
  if (!succeeds()) return;
  ++checked_;
  for (const etcdserverpb::ResponseOp& answer : response.responses()) {
    for (const mvccpb::KeyValue& found : answer.response_range().kvs()) {
      if (found.value() == lock_key) return;
    }
  }
  recorder_->AddMalformed("the holder of the lock " + lock_key + " wrote its name at revision " +
                          std::to_string(written) + ", and while it still held the lock, it read " +
                          MessageText(response));
}

Status Lockers::Finish(double seconds) {
  // The faults of a short run may have spoilt every turn.
  WaitFor(seconds, [this] { return crew_.empty() || checked_ > 0; });
  Stop();
  Client client = MakeClient(As::kUser, endpoints_);
  etcdserverpb::RangeRequest request;
  request.set_key(prefix_ + "queue/");
  request.set_range_end(PrefixEnd(request.key()));
  return Until(seconds, [&]() -> Status {
    etcdserverpb::RangeResponse response;
    const auto result = client.Read(Bind<KV>(&KV::Stub::Range, request, &response));
    if (result.verdict == Verdict::kDone && response.kvs().empty()) return Status::Ok();
    return {Code::kUnavailable, "the lock is not free after its clients have gone: " +
                                    result.error + MessageText(response)};
  });
}

}  // namespace raftkv::torture
