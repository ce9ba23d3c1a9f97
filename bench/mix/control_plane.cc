#include "bench/mix/control_plane.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "bench/mix/responses.h"

namespace raftkv::bench::mix {
namespace {

// A batch fits the default limits of a request, even if all its values have the largest size.
constexpr size_t kBatchPutsMax = 128;
constexpr size_t kBatchMeanBytesMax = 900'000;
constexpr int kBatchesInFlight = 8;
constexpr int64_t kPageKeys = 10'000;

// Waits until nothing remains. Returns false if the amount stays the same for a minute.
bool AwaitNone(const std::function<int64_t()>& remaining) {
  auto changed = Clock::now();
  for (int64_t before = 0, left = 0; (left = remaining()) > 0; before = left) {
    if (left != before) changed = Clock::now();
    if (Clock::now() - changed > std::chrono::minutes(1)) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return true;
}

}  // namespace

ControlPlane::ControlPlane(const Objects* objects, const tls::CertificateFiles* certificates,
                           Records* records, int event_ttl_seconds)
    : objects_(objects),
      records_(records),
      writing_("writes", certificates, {{"grpc-timeout", "30S"}}),
      watching_("watches", certificates, {{"hasleader", "true"}}),
      bulk_("bulk", certificates, {{"grpc-timeout", "120S"}}),
      traffic_(objects, &writing_, records, event_ttl_seconds) {
  writing_.loop().SetTurn([this] { return traffic_.Turn(); });
}

void ControlPlane::SetMembers(const std::vector<Url>& urls) {
  members_ = urls;
  for (Balancer* balancer : {&writing_, &watching_, &bulk_}) balancer->SetMembers(urls);
}

void ControlPlane::Load() {
  for (const Resource resource : kResources) {
    const Objects::Shape& shape = objects_->shape(resource);
    const auto batch =
        static_cast<uint32_t>(std::min(kBatchMeanBytesMax / shape.value_bytes, kBatchPutsMax));
    std::atomic<uint32_t> next = 0;
    std::array<std::jthread, kBatchesInFlight> threads;
    for (std::jthread& thread : threads) {
      thread = std::jthread([&] {
        for (uint32_t first = 0; (first = next.fetch_add(batch)) < shape.count;) {
          LoadBatch(resource, first, std::min(first + batch, shape.count));
        }
      });
    }
  }
  const int64_t revision = records_->ledger->complete_revision();
  for (const Resource resource : kResources) {
    OpenWatch(resource, revision, /*member=*/resource,
              [this, resource](const Event& event) { OnEvent(resource, event); });
  }
}

void ControlPlane::LoadBatch(Resource resource, uint32_t first, uint32_t end) {
  etcdserverpb::TxnRequest txn;
  // The comparison makes it safe to send the batch again.
  CompareOrGet(objects_->Key(resource, first), 0, &txn);
  std::vector<Version> versions;
  for (uint32_t number = first; number < end; ++number) {
    versions.push_back({.number = number, .stamp = uint64_t{number} + 1});
    auto* const put = txn.add_success()->mutable_request_put();
    put->set_key(objects_->Key(resource, number));
    objects_->MakeValue(resource, versions.back().stamp, put->mutable_value());
  }
  const TxnOutcome outcome =
      ScanTxn(*objects_, resource, ResponseOrExit(*bulk_.Call(kTxnPath, txn, /*member=*/0)));
  writing_.RunOnLoop([&] {
    for (Version& version : versions) {
      version.revision = outcome.succeeded ? outcome.revision : outcome.found.revision;
      records_->ledger->Loaded(resource, version);
      traffic_.Add(resource, version);
    }
  });
  loaded_ += versions.size();
}

Watch* ControlPlane::OpenWatch(Resource resource, int64_t revision, size_t member,
                               Watch::Handler handler) {
  Watch* const watch = &watches_.emplace_back(objects_, &watching_, records_, resource, revision,
                                              std::move(handler));
  watching_.RunOnLoop([&] { watch->Open(member); });
  return watch;
}

void ControlPlane::OnEvent(Resource resource, const Event& event) {
  const auto now = Clock::now();
  records_->ledger->Watched(resource, event, now);
  if (!event.current.exists() || event.current.stamp == kDamagedValue) return;
  const Clock::time_point due{Clock::duration(event.current.stamp)};
  records_->meter->Add(&Figures::events, due, now);
}

void ControlPlane::SetRate(double writes_per_second) {
  writing_.RunOnLoop([&] { traffic_.SetRate(writes_per_second); });
}

int64_t ControlPlane::Drain() {
  SetRate(0);
  if (!AwaitNone([&] { return static_cast<int64_t>(records_->meter->open_writes()); })) {
    Exit("no write was acknowledged for a minute");
  }
  etcdserverpb::RangeRequest get;
  get.set_key(Objects::Begin(kPods));
  const int64_t revision =
      ScanRange(*objects_, kPods, ResponseOrExit(*bulk_.Call(kRangePath, get))).revision;
  if (!AwaitNone([&] { return revision - records_->ledger->complete_revision(); })) {
    records_->ledger->Report("the watches did not reach revision " + std::to_string(revision));
  }
  return revision;
}

Digest ControlPlane::List(Resource resource, int64_t revision, std::optional<size_t> member) {
  Digest digest{.revision = revision};
  etcdserverpb::RangeRequest request;
  request.set_key(Objects::Begin(resource));
  request.set_range_end(Objects::End(resource));
  request.set_limit(kPageKeys);
  while (true) {
    request.set_revision(digest.revision);
    const std::unique_ptr<UnaryCall> call = bulk_.Call(kRangePath, request, member);
    const Page page = ScanRange(*objects_, resource, ResponseOrExit(*call));
    if (digest.revision == 0) digest.revision = page.revision;
    for (const Version& version : page.versions) digest.Add(version);
    if (!page.has_more || page.versions.empty()) return digest;
    request.set_key(std::string(page.last_key) + '\0');
  }
}

void ControlPlane::RestartApiServer() {
  held_revision_ = CompactableRevision();
  std::vector<std::pair<Resource, Watch*>> opened;
  int64_t revision = 0;
  for (const Resource resource : {kNodes, kPods}) {
    Digest digest = List(resource, revision, std::nullopt);
    revision = digest.revision;
    records_->ledger->Saw(resource, digest, "the new list");
    const auto check = [this, resource, digest](const Event& event) mutable {
      digest.Apply(event);
      records_->ledger->Saw(resource, digest, "the new watch");
    };
    opened.emplace_back(resource, OpenWatch(resource, revision, /*member=*/1, check));
  }
  for (const auto& [resource, opened_watch] : opened) {
    Watch* const watch = opened_watch;
    const int64_t present = records_->ledger->position(resource);
    const bool has_caught_up = AwaitNone([&] {
      int64_t reached = 0;
      watching_.RunOnLoop([&] { reached = watch->revision(); });
      return present - reached;
    });
    if (!has_caught_up) records_->ledger->Report("the restarted API server's watch is stuck");
    watching_.RunOnLoop([&] { watch->Close(); });
  }
  held_revision_ = INT64_MAX;
}

void ControlPlane::Verify() {
  held_revision_ = CompactableRevision();
  const int64_t revision = Drain();
  std::vector<std::jthread> threads;
  for (size_t member = 0; member < members_.size(); ++member) {
    threads.emplace_back([this, revision, member] {
      for (const Resource resource : kResources) {
        const Digest digest = List(resource, revision, member);
        records_->ledger->Saw(resource, digest, "the member at " + members_[member].HostPort());
      }
    });
  }
  threads.clear();
  records_->ledger->Finish(revision);
}

int64_t ControlPlane::CompactableRevision() {
  int64_t revision = INT64_MAX;
  for (const Resource resource : kResources) {
    revision = std::min(revision, records_->ledger->position(resource));
  }
  return std::min(revision, held_revision_.load());
}

bool ControlPlane::Compact(int64_t revision) {
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  const std::unique_ptr<UnaryCall> call = bulk_.Call("/etcdserverpb.KV/Compact", request);
  if (call->code() != rpc::kOkCode) records_->meter->AttemptFailed("compaction: " + call->error());
  return call->code() == rpc::kOkCode;
}

}  // namespace raftkv::bench::mix
