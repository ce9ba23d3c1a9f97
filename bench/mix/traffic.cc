#include "bench/mix/traffic.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "bench/mix/responses.h"

namespace raftkv::bench::mix {
namespace {

// Further requests wait in the generator, which counts towards their latency.
constexpr size_t kInFlightMax = 4000;
constexpr double kWritesPerCycle = 100;
// The API server reuses a lease within these limits.
constexpr int kObjectsPerLease = 1000;
constexpr double kLeaseReuseShare = 0.05;  // of the TTL
constexpr double kLeaseReuseSecondsMax = 60;

}  // namespace

void CompareOrGet(const std::string& key, int64_t revision, etcdserverpb::TxnRequest* txn) {
  auto* const compare = txn->compare().empty() ? txn->add_compare() : txn->mutable_compare(0);
  compare->set_key(key);
  compare->set_target(etcdserverpb::Compare::MOD);
  compare->set_mod_revision(revision);
  auto* const get = txn->failure().empty() ? txn->add_failure() : txn->mutable_failure(0);
  get->mutable_request_range()->set_key(key);
}

Traffic::Traffic(const Objects* objects, Balancer* balancer, Records* records,
                 int event_ttl_seconds)
    : objects_(objects),
      balancer_(balancer),
      records_(records),
      event_ttl_seconds_(event_ttl_seconds),
      requests_(kInFlightMax) {
  const auto add = [this](size_t times, Verb verb, Resource resource) {
    cycle_.insert(cycle_.end(), times, {verb, resource, {}});
  };
  add(50, Verb::kUpdate, kHeartbeats);
  add(2, Verb::kUpdate, kNodes);
  add(5, Verb::kCreate, kPods);
  add(18, Verb::kUpdate, kPods);
  add(5, Verb::kDelete, kPods);
  add(20, Verb::kCreate, kEvents);
  add(10, Verb::kGet, kPods);
  for (size_t i = 1; i < cycle_.size(); ++i) std::swap(cycle_[i], cycle_[rng_.Below(i + 1)]);
  for (Request& request : requests_) {
    request.traffic = this;
    free_.push_back(&request);
  }
  txn_.add_success();
}

void Traffic::SetRate(double writes_per_second) {
  schedule_.reset();
  if (writes_per_second == 0) return;
  schedule_.emplace(writes_per_second * static_cast<double>(cycle_.size()) / kWritesPerCycle,
                    Spacing::kPoisson, rng_.Next(), Clock::now());
}

Clock::time_point Traffic::Turn() {
  const auto now = Clock::now();
  for (Clock::time_point due; schedule_ && schedule_->TakeDue(now, &due);) {
    Job& job = due_.emplace_back(cycle_[jobs_++ % cycle_.size()]);
    job.due = due;
    if (job.verb != Verb::kGet) records_->meter->WriteDue(due);
  }
  while (!due_.empty() && !free_.empty() && Start(due_.front())) due_.pop_front();
  return schedule_ ? schedule_->next() : Clock::time_point::max();
}

bool Traffic::Start(const Job& job) {
  Request* const request = free_.back();
  if (job.verb == Verb::kCreate) {
    request->before = {.number = objects_->shape(job.resource).count + created_[job.resource]++};
  } else {
    std::deque<Version>& idle = idle_[job.resource];
    if (idle.empty()) return false;
    // Nodes report in turn, while any pod may be next.
    if (job.resource == kPods) std::swap(idle.front(), idle[rng_.Below(idle.size())]);
    request->before = idle.front();
    idle.pop_front();
  }
  free_.pop_back();
  last_stamp_ = std::max<uint64_t>(last_stamp_ + 1, job.due.time_since_epoch().count());
  request->job = job;
  request->stamp = job.verb == Verb::kDelete ? kNoValue : last_stamp_;
  request->failures = 0;
  Send(request);
  return true;
}

void Traffic::Send(Request* request) {
  Channel* const channel = balancer_->Pick();
  if (channel == nullptr) return SendLater(request);
  const Job& job = request->job;
  if (job.resource == kEvents && !UseLease(request, channel)) return;
  if (job.verb == Verb::kGet) {
    etcdserverpb::RangeRequest get;
    get.set_key(objects_->Key(job.resource, request->before.number));
    request->call.emplace(kRangePath, get, request);
  } else {
    MakeWrite(*request);
    request->call.emplace(kTxnPath, txn_, request);
  }
  channel->Begin(&*request->call);
}

void Traffic::MakeWrite(const Request& request) {
  const Resource resource = request.job.resource;
  const std::string key = objects_->Key(resource, request.before.number);
  CompareOrGet(key, request.before.revision, &txn_);
  if (request.job.verb == Verb::kDelete) {
    txn_.mutable_success(0)->mutable_request_delete_range()->set_key(key);
    return;
  }
  auto* const put = txn_.mutable_success(0)->mutable_request_put();
  put->set_key(key);
  put->set_lease(resource == kEvents ? lease_.id : 0);
  objects_->MakeValue(resource, request.stamp, put->mutable_value());
}

void Traffic::SendLater(Request* request) {
  // The pause grows, so that thousands of refused requests leave the members time to recover.
  const auto pause = kRetryAfter * std::clamp(request->failures, 1, 8);
  balancer_->loop().SetTimer(Clock::now() + pause, [this, request] { Send(request); });
}

void Traffic::OnResponse(Request* request) {
  const Job& job = request->job;
  if (request->call->code() != rpc::kOkCode) {
    ++request->failures;
    records_->meter->AttemptFailed(request->call->error());
    if (job.verb != Verb::kGet) {
      records_->ledger->OutcomeUnknown(job.resource, request->before.number, request->stamp);
    }
    return SendLater(request);
  }
  if (job.verb == Verb::kGet) {
    const Version found = ScanRange(*objects_, job.resource, request->call->answer()).first();
    records_->ledger->Read(job.resource, request->before, found);
    records_->meter->Add(&Figures::gets, job.due, Clock::now());
    Add(job.resource, request->before);
  } else {
    OnWritten(*request);
    records_->meter->WriteDone(job.due, Clock::now());
  }
  request->call.reset();
  free_.push_back(request);
}

void Traffic::OnWritten(const Request& request) {
  const Resource resource = request.job.resource;
  const TxnOutcome outcome = ScanTxn(*objects_, resource, request.call->answer());
  Version after = outcome.found;
  if (outcome.succeeded) {
    after = {request.before.number, outcome.revision, request.stamp};
    records_->ledger->Acknowledged(resource, after);
  } else if (request.failures > 0 && after.stamp == request.stamp) {
    // An earlier attempt took effect. The revision of a delete remains unknown.
    if (after.exists()) records_->ledger->Acknowledged(resource, after);
  } else {
    records_->ledger->Report(fmt::format(
        "{}, object {}: a comparison with the acknowledged revision {} failed, and found {}",
        kResourceNames[resource], request.before.number, request.before.revision, after.revision));
  }
  if (after.exists() && resource != kEvents) Add(resource, after);
}

bool Traffic::UseLease(Request* request, Channel* channel) {
  const auto now = Clock::now();
  if (lease_.room > 0 && now < lease_.reused_until) {
    --lease_.room;
    records_->ledger->MayExpire(request->before.number,
                                lease_.requested + Seconds(event_ttl_seconds_));
    return true;
  }
  awaiting_lease_.push_back(request);
  if (!grant_) {
    lease_ = {.requested = now};
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(event_ttl_seconds_);
    UnaryCall::Caller* const caller = this;
    channel->Begin(&grant_.emplace("/etcdserverpb.Lease/LeaseGrant", grant, caller));
  }
  return false;
}

void Traffic::OnCallEnd() {
  etcdserverpb::LeaseGrantResponse granted;
  const bool is_granted =
      grant_->code() == rpc::kOkCode && granted.ParseFromString(grant_->answer());
  if (is_granted) {
    lease_.id = granted.id();
    lease_.room = kObjectsPerLease;
    lease_.reused_until = Clock::now() + Seconds(std::min(event_ttl_seconds_ * kLeaseReuseShare,
                                                          kLeaseReuseSecondsMax));
  } else {
    records_->meter->AttemptFailed(grant_->error());
  }
  grant_.reset();
  for (Request* request : std::exchange(awaiting_lease_, {})) {
    is_granted ? Send(request) : SendLater(request);
  }
}

}  // namespace raftkv::bench::mix
