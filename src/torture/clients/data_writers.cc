#include "torture/clients/data_writers.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "common/rng.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "torture/clients/observer.h"
#include "torture/security.h"

namespace raftkv::torture {
namespace {

using etcdserverpb::KV;
using std::chrono::milliseconds;
using std::chrono::steady_clock;
using tools::ctl::Bind;
using tools::ctl::CallResult;
using tools::ctl::Client;
using tools::ctl::Verdict;

// etcd takes 128 puts and 1.5 MiB in a request, and the last value may add 1 MiB.
constexpr int kPreloadBatchPuts = 100;
constexpr size_t kPreloadBatchBytes = 128 << 10;
constexpr uint64_t kReadBackBytes = 16 << 20;
constexpr uint64_t kReadBackKeys = 1000;
// Several, so that one that waits for a paused node does not hold up all.
constexpr size_t kRewriters = 4;
constexpr milliseconds kRewriteTimeout{1500};
// A run rewrites so many times the preloaded bytes, and no more: that bounds the room it needs.
constexpr double kRewrittenTimes = 2;
// Rewrites add at most this share to --rate.
constexpr double kRewritesOfRate = 0.2;

std::string DataPrefix(std::string load_prefix) {
  return load_prefix.insert(load_prefix.find('/'), "-data");
}

}  // namespace

DataWriters::DataWriters(const Options& options, std::vector<std::string> endpoints,
                         const std::string& load_prefix)
    : options_(options),
      endpoints_(std::move(endpoints)),
      prefix_(DataPrefix(load_prefix)),
      ledger_(options, prefix_) {}

Status DataWriters::Preload(double seconds, const std::function<Status()>& watch) {
  Client client = MakeClient(As::kRoot, endpoints_);
  size_t attempts = 0;
  for (size_t first = 0, end = 0; first < ledger_.size(); first = end) {
    etcdserverpb::TxnRequest request;
    size_t bytes = 0;
    for (; end < ledger_.size() && request.success_size() < kPreloadBatchPuts &&
           bytes < kPreloadBatchBytes;
         ++end) {
      etcdserverpb::PutRequest* put = request.add_success()->mutable_request_put();
      put->set_key(ledger_.Key(end));
      put->set_value(ledger_.Value(end, 0));
      bytes += put->value().size();
    }
    etcdserverpb::TxnResponse response;
    Status hopeless;
    RAFTKV_RETURN_IF_ERROR(Until(seconds, [&]() -> Status {
      hopeless = watch();
      if (!hopeless.ok()) return Status::Ok();
      const CallResult result = client.Once(endpoints_[attempts++ % endpoints_.size()],
                                            Bind<KV>(&KV::Stub::Txn, request, &response));
      if (result.verdict == Verdict::kDone) return Status::Ok();
      const Status failed(Code::kUnavailable, "can't preload the data: " + result.error +
                                                  "; lower --preload-bytes or --value-bytes");
      if (result.verdict != Verdict::kFailed) {
        for (size_t key = first; key < end; ++key) ledger_.OnUnanswered(key, 0);
      } else if (result.code != grpc::StatusCode::UNAVAILABLE) {
        hopeless = failed;
      }
      return hopeless.ok() ? failed : Status::Ok();
    }));
    RAFTKV_RETURN_IF_ERROR(hopeless);
    for (size_t key = first; key < end; ++key) {
      ledger_.OnAcknowledged(key, 0, response.header().revision());
    }
    preloaded_bytes_ += bytes;
  }
  return Status::Ok();
}

void DataWriters::Start() {
  const size_t writers = std::min(kRewriters, ledger_.size());
  crew_.Start(static_cast<int>(writers),
              [this, writers](int i) { Rewrite(static_cast<size_t>(i), writers); });
}

void DataWriters::Rewrite(size_t writer, size_t writers) {
  Client client = MakeClient(As::kRoot, endpoints_, kDialTimeout, kRewriteTimeout);
  Rng rng(options_.seed * 1000151 + writer);
  const size_t own_keys = (ledger_.size() - writer + writers - 1) / writers;
  const double bytes_per_s =
      kRewrittenTimes * static_cast<double>(options_.preload_bytes) / options_.seconds;
  while (!crew_.is_stopping()) {
    const auto begin = steady_clock::now();
    const size_t key = writer + writers * rng.Below(own_keys);
    const std::string& endpoint = endpoints_[rng.Below(endpoints_.size())];
    const uint32_t version = ledger_.NextVersion(key);
    etcdserverpb::PutRequest request;
    request.set_key(ledger_.Key(key));
    request.set_value(ledger_.Value(key, version));
    request.set_prev_kv(true);
    etcdserverpb::PutResponse response;
    const CallResult result = client.Once(endpoint, Bind<KV>(&KV::Stub::Put, request, &response));
    if (result.verdict == Verdict::kDone) {
      ledger_.Judge(key, response.has_prev_kv() ? &response.prev_kv() : nullptr, endpoint);
      ledger_.OnAcknowledged(key, version, response.header().revision());
    } else if (result.verdict != Verdict::kFailed) {
      ledger_.OnUnanswered(key, version);
    }
    const size_t bytes = result.verdict == Verdict::kFailed ? 0 : request.value().size();
    const std::chrono::duration<double> pause(
        static_cast<double>(writers) *
        std::max(static_cast<double>(bytes) / bytes_per_s, 1 / (kRewritesOfRate * options_.rate)));
    crew_.Sleep(std::chrono::ceil<std::chrono::nanoseconds>(pause) - (steady_clock::now() - begin));
  }
}

Status DataWriters::ReadAll(double seconds) {
  Client client = MakeClient(As::kRoot, endpoints_);
  const size_t page = std::min(kReadBackKeys, kReadBackBytes / options_.value_bytes.most);
  for (const std::string& endpoint : endpoints_) {
    for (size_t first = 0; first < ledger_.size(); first += page) {
      const size_t end = std::min(first + page, ledger_.size());
      etcdserverpb::RangeRequest request;
      request.set_key(ledger_.Key(first));
      request.set_range_end(ledger_.Key(end));
      etcdserverpb::RangeResponse response;
      RAFTKV_RETURN_IF_ERROR(Until(seconds, [&]() -> Status {
        const CallResult result =
            client.Probe(endpoint, Bind<KV>(&KV::Stub::Range, request, &response));
        if (result.verdict == Verdict::kDone) return Status::Ok();
        return {result.code == grpc::StatusCode::DATA_LOSS ? Code::kCorruption : Code::kUnavailable,
                "can't read the preloaded data at " + endpoint + ": " + result.error};
      }));
      std::map<std::string, const mvccpb::KeyValue*> found;
      for (const mvccpb::KeyValue& kv : response.kvs()) found[kv.key()] = &kv;
      for (size_t key = first; key < end; ++key) {
        ledger_.Judge(key, found[ledger_.Key(key)], endpoint);
      }
    }
  }
  is_checked_ = true;
  return Status::Ok();
}

DataReport DataWriters::report() const {
  DataReport report = ledger_.report();
  report.bytes = preloaded_bytes_;
  report.is_checked = is_checked_;
  return report;
}

}  // namespace raftkv::torture
