#include "torture/clients/lease_holders.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "common/errors/wire_texts.h"
#include "common/formats/message_text.h"
#include "common/rng.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "torture/clients/observer.h"
#include "torture/clients/recorder.h"
#include "torture/security.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::KV;
using etcdserverpb::Lease;
using std::chrono::milliseconds;
using tools::ctl::Bind;
using tools::ctl::CallResult;
using tools::ctl::Verdict;

constexpr uint64_t kTtlMinS = 2;  // what nodes raise shorter ones to
constexpr uint64_t kTtlMaxS = 5;
constexpr size_t kLargeValueBytes = 5000;  // raftkv keeps such values in blob files
constexpr uint64_t kKeysMax = 3;
constexpr int64_t kNsOfS = 1'000'000'000;
constexpr milliseconds kRenewalTimeout{2000};

tools::ctl::Client LeaseClient(std::vector<std::string> endpoints, Rng* rng) {
  std::rotate(endpoints.begin(),
              endpoints.begin() + static_cast<long>(rng->Below(endpoints.size())), endpoints.end());
  return MakeClient(As::kUser, std::move(endpoints), kDialTimeout, milliseconds(3000));
}

}  // namespace

// The life of one lease.
class LeaseHolders::Holder {
 public:
  // Attaches keys that start with `prefix`.
  Holder(LeaseHolders* all, std::string unleased_key, std::string prefix, Rng* rng)
      : all_(all),
        unleased_key_(std::move(unleased_key)),
        prefix_(std::move(prefix)),
        rng_(*rng),
        ttl_s_(static_cast<int64_t>(rng->Between(kTtlMinS, kTtlMaxS))),
        client_(LeaseClient(all->endpoints_, rng)) {}

  void Live() {
    if (!Grant()) return Pause(milliseconds(50));
    const uint64_t keys = rng_.Between(1, kKeysMax);
    for (uint64_t i = 0; i < keys; ++i) Put(prefix_ + "k" + std::to_string(i), lease_.id);
    // What has no lease, or has it no longer, must outlive it.
    Put(unleased_key_, 0);
    if (rng_.Percent(20)) Put(prefix_ + "k0", 0);
    const int64_t renew_until =
        NowNs() + static_cast<int64_t>(rng_.Below(3 * static_cast<uint64_t>(ttl_s_))) * kNsOfS;
    while (!all_->crew_.is_stopping() && !is_over() && NowNs() < renew_until)
      RenewOnOneStream(renew_until);
    const uint64_t draw = rng_.Below(100);
    if (draw < 20) {
      Revoke();
    } else if (draw < 90) {
      // Early and late ends show best to somebody who looks all the time.
      while (!all_->crew_.is_stopping() && !is_over()) {
        Look();
        Pause(milliseconds(rng_.Between(5, 50)));
      }
    }
  }

  LeaseRecord TakeRecord() { return std::move(lease_); }

 private:
  bool is_over() const { return is_said_to_be_over_ || !lease_.losses.empty(); }

  const std::string& AnyEndpoint() { return all_->endpoints_[rng_.Below(all_->endpoints_.size())]; }

  bool is_raftkv() const { return all_->options_.is_raftkv(); }

  // Other systems have no sessions, and would apply a retried write twice.
  CallResult Write(const tools::ctl::Client::Rpc& rpc) {
    return is_raftkv() ? client_.Write(rpc) : client_.Change(rpc);
  }

  // Sleeps, but not after Stop.
  void Pause(milliseconds time) { all_->crew_.Sleep(time); }

  void Promise(int64_t asked_ns, int64_t ttl_s, const std::string& by) {
    lease_.promises.push_back({asked_ns, asked_ns + ttl_s * kNsOfS, by});
  }
  void Lost(const std::string& what) { lease_.losses.push_back({NowNs(), what}); }

  bool Grant() {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(ttl_s_);
    if (rng_.Percent(50)) request.set_id(static_cast<int64_t>(rng_.Next() | 1));
    if (!is_raftkv()) request.set_id(request.id() & INT64_MAX);  // as etcd's own ids
    lease_.id = request.id();
    etcdserverpb::LeaseGrantResponse response;
    const int64_t asked = NowNs();
    const CallResult result = Write(Bind<Lease>(&Lease::Stub::LeaseGrant, request, &response));
    if (result.verdict != Verdict::kDone) return false;
    if (response.ttl() < ttl_s_ || response.id() == 0 ||
        (request.id() != 0 && response.id() != request.id())) {
      all_->recorder_->AddMalformed("the grant " + MessageText(request) + " was answered " +
                                    MessageText(response));
    }
    lease_.id = response.id();
    Promise(asked, response.ttl(), "grant");
    return true;
  }

  void Put(const std::string& key, int64_t lease) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(std::to_string(lease_.id));
    if (key == unleased_key_) request.mutable_value()->resize(kLargeValueBytes, '.');
    request.set_lease(lease);
    etcdserverpb::PutResponse response;
    attached_.erase(key);
    const CallResult result = Write(Bind<KV>(&KV::Stub::Put, request, &response));
    if (result.verdict == Verdict::kDone && lease != 0) attached_.insert(key);
    if (ReasonOfText(result.error) == Reason::kLeaseNotFound) Lost("a put: " + result.error);
  }

  void RenewOnOneStream(int64_t until_ns) {
    const std::string endpoint = AnyEndpoint();
    const CallResult result = client_.Stream(endpoint, [&](const auto& channel, auto* context) {
      const auto length = std::chrono::seconds(rng_.Between(1, 2 * kTtlMaxS));
      const int64_t leave_ns =
          std::min(until_ns, NowNs() + std::chrono::nanoseconds(length).count());
      context->set_deadline(std::chrono::system_clock::now() + length + kRenewalTimeout);
      const auto stub = Lease::NewStub(channel);
      const auto stream = stub->LeaseKeepAlive(context);
      etcdserverpb::LeaseKeepAliveRequest request;
      request.set_id(lease_.id);
      etcdserverpb::LeaseKeepAliveResponse response;
      do {
        const int64_t asked = NowNs();
        if (!stream->Write(request) || !stream->Read(&response)) return stream->Finish();
        if (response.id() != lease_.id || response.ttl() < 0) {
          all_->recorder_->AddMalformed("a renewal of lease " + std::to_string(lease_.id) +
                                        " was answered " + MessageText(response));
        }
        if (response.ttl() == 0) Lost("a renewal said that there is no such lease");
        if (response.ttl() > 0) Promise(asked, response.ttl(), "renewal");
        Look();
        // Sometimes at the last moment.
        Pause(milliseconds(rng_.Between(100, static_cast<uint64_t>(ttl_s_) * 1000)));
      } while (!all_->crew_.is_stopping() && !is_over() && NowNs() < leave_ns);
      context->TryCancel();
      (void)stream->Finish();
      return grpc::Status::OK;
    });
    if (result.verdict != Verdict::kDone) Pause(milliseconds(rng_.Between(5, 50)));
  }

  // Asks for one of the keys, or for the lease itself.
  void Look() {
    const int64_t asked = NowNs();
    if (attached_.empty() || rng_.Percent(20)) {
      etcdserverpb::LeaseTimeToLiveRequest request;
      request.set_id(lease_.id);
      etcdserverpb::LeaseTimeToLiveResponse response;
      const CallResult result = client_.Probe(
          AnyEndpoint(), Bind<Lease>(&Lease::Stub::LeaseTimeToLive, request, &response));
      if (result.verdict != Verdict::kDone) return;
      if (!is_raftkv()) {
        // etcd does not promise that this answer is up to date.
        is_said_to_be_over_ = response.ttl() < 0;
        return;
      }
      if (response.ttl() < 0) Lost("its time to live is " + std::to_string(response.ttl()));
      if (response.ttl() > 0) Promise(asked, response.ttl(), "question for its time to live");
      return;
    }
    etcdserverpb::RangeRequest request;
    request.set_key(*std::next(attached_.begin(), static_cast<long>(rng_.Below(attached_.size()))));
    etcdserverpb::RangeResponse response;
    const CallResult result =
        client_.Probe(AnyEndpoint(), Bind<KV>(&KV::Stub::Range, request, &response));
    if (result.verdict == Verdict::kDone && response.kvs_size() == 0) {
      Lost("a read did not find " + request.key());
    }
  }

  void Revoke() {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_.id);
    etcdserverpb::LeaseRevokeResponse response;
    lease_.revoked_ns = NowNs();
    const CallResult result = Write(Bind<Lease>(&Lease::Stub::LeaseRevoke, request, &response));
    if (result.verdict != Verdict::kDone || attached_.empty()) return;
    etcdserverpb::RangeRequest read;
    read.set_key(*attached_.begin());
    etcdserverpb::RangeResponse found;
    const CallResult looked =
        client_.Probe(AnyEndpoint(), Bind<KV>(&KV::Stub::Range, read, &found));
    if (looked.verdict == Verdict::kDone && found.kvs_size() > 0) {
      all_->recorder_->AddMalformed(
          "lease " + std::to_string(lease_.id) +
          " was revoked, but its key was read after that: " + MessageText(found));
    }
  }

  LeaseHolders* const all_;
  const std::string unleased_key_;
  const std::string prefix_;
  Rng& rng_;
  const int64_t ttl_s_;
  tools::ctl::Client client_;
  LeaseRecord lease_;
  bool is_said_to_be_over_ = false;
  std::set<std::string> attached_;  // keys whose last put was acknowledged, with the lease
};

LeaseHolders::LeaseHolders(const Options& options, std::vector<std::string> endpoints,
                           std::string prefix, Recorder* recorder)
    : options_(options),
      endpoints_(std::move(endpoints)),
      prefix_(std::move(prefix)),
      recorder_(recorder) {}

void LeaseHolders::Start() {
  crew_.Start(options_.lease_holders, [this](int i) { Run(i); });
}

void LeaseHolders::Run(int number) {
  Rng rng(options_.seed * 1000037 + static_cast<uint64_t>(number));
  const std::string prefix = prefix_ + "h" + std::to_string(number) + "/";
  for (int life = 0; !crew_.is_stopping(); ++life) {
    // New keys for each lease: a put of the lease before may still be on its way.
    Holder holder(this, prefix + "last", prefix + std::to_string(life) + "/", &rng);
    holder.Live();
    std::lock_guard lock(mutex_);
    records_.push_back(holder.TakeRecord());
  }
}

Status LeaseHolders::WaitUntilOver(double seconds) const {
  if (records_.empty()) return Status::Ok();
  std::set<int64_t> ours;
  for (const LeaseRecord& record : records_) ours.insert(record.id);
  Rng rng(0);
  tools::ctl::Client client = LeaseClient(endpoints_, &rng);
  return Until(seconds, [&]() -> Status {
    for (const std::string& endpoint : endpoints_) {
      const etcdserverpb::LeaseLeasesRequest request;
      etcdserverpb::LeaseLeasesResponse response;
      const CallResult result =
          client.Probe(endpoint, Bind<Lease>(&Lease::Stub::LeaseLeases, request, &response));
      RAFTKV_RETURN_IF_ERROR(FromResult(result, endpoint + " does not list its leases"));
      for (const etcdserverpb::LeaseStatus& lease : response.leases()) {
        if (!ours.contains(lease.id())) continue;
        return {Code::kUnavailable, "nobody renews lease " + std::to_string(lease.id()) +
                                        " any more, but it is still there at " + endpoint};
      }
    }
    return Status::Ok();
  });
}

}  // namespace raftkv::torture
