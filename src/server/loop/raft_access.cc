#include "server/loop/raft_access.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/etcd_errors.h"
#include "common/machine/thresholds.h"

namespace raftkv::server {
namespace {

bool HasLargeResponse(const store::ApplyResult& result) {
  const auto is_large = [](const auto* response) {
    return response != nullptr &&
           response->ByteSizeLong() > Threshold(MemoryBudget::kSmallBytes, 64);
  };
  return is_large(std::get_if<etcdserverpb::PutResponse>(&result.response)) ||
         is_large(std::get_if<etcdserverpb::DeleteRangeResponse>(&result.response)) ||
         is_large(std::get_if<etcdserverpb::TxnResponse>(&result.response));
}

}  // namespace

uint64_t WallClockMs() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(since_1970).count();
  return static_cast<uint64_t>(std::max<int64_t>(ms, 0));
}

void RaftAccess::Refuse(const store::ApplyCallback& done, Status status) {
  refused_.fetch_add(1, std::memory_order_relaxed);
  store::ApplyResult result;
  result.status = std::move(status);
  done(std::move(result));
}

void RaftAccess::LimitWrites(uint64_t bytes) {
  const MutexLock lock(&shares_mutex_);
  shares_.LimitBytes(bytes);
}

void RaftAccess::Write(std::string command, store::ApplyCallback done, const Claim& claim,
                       Term only_in, bool ends_at_commit, const std::atomic<bool>* client_left) {
  const Clock::time_point now = Clock::now();
  ReplicaWrite write;
  write.id = store::CommandRequestId(command);
  write.command = std::move(command);
  write.deadline = now + request_timeout_;
  write.only_in = only_in;
  write.ends_at_commit = ends_at_commit;
  write.client_left = client_left;
  // All writes share the apply thread, so a client's own loop makes the answer.
  rpc::EventLoop* const loop = claim.kind == Claim::kOwn ? nullptr : rpc::EventLoop::OfClients();

  std::optional<Ticket> ticket = RequestShares::TakeMemory(memory_, claim, write);
  shares_mutex_.lock();
  shares_.OnBacklog(backlog_.load(std::memory_order_relaxed));
  ticket = shares_.AdmitWrite(ticket);
  if (!ticket) {
    shares_mutex_.unlock();
    return Refuse(done, ErrTooManyRequests());
  }
  write.done = [this, ticket = *ticket, loop,
                done = std::move(done)](store::ApplyResult&& result) mutable {
    EndWrite(ticket, /*has_failed=*/result.committed_at == Clock::time_point());
    // Large responses must not pile up in front of the loop, nor make it wait for their files.
    if (loop == nullptr || HasLargeResponse(result)) return done(std::move(result));
    loop->Post([done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  };
  const bool is_closed = is_closed_;
  const bool begins = shares_.BeginOrKeep(*ticket, &write, now);
  if (begins && !is_closed) Pass(std::move(write));
  const bool has_passed = begins ? !is_closed : PassWrites(now);
  shares_mutex_.unlock();
  if (has_passed) return Wake();
  // NOLINTNEXTLINE(bugprone-use-after-move): it was not passed on
  if (begins) return Refuse(write.done, ErrStopped());
  if (is_closed) FailWaitingWrites(/*fails_all=*/true, ErrStopped());
}

void RaftAccess::EndWrite(const Ticket& ticket, bool has_failed) {
  const Clock::time_point now = Clock::now();
  shares_mutex_.lock();
  shares_.EndWrite(ticket, has_failed, now);
  const bool has_passed = shares_.has_waiting_writes() && PassWrites(now);
  shares_mutex_.unlock();
  if (has_passed) Wake();
}

bool RaftAccess::PassWrites(Clock::time_point now) {
  bool has_passed = false;
  shares_.OnBacklog(backlog_.load(std::memory_order_relaxed));
  while (std::optional<ReplicaWrite> write = is_closed_ ? std::nullopt : shares_.NextWrite(now)) {
    Pass(*std::move(write));
    has_passed = true;
  }
  return has_passed;
}

void RaftAccess::FailWaitingWrites(bool fails_all, const Status& status) {
  const Clock::time_point now = Clock::now();
  shares_mutex_.lock();
  const std::vector<ReplicaWrite> expired =
      fails_all ? shares_.TakeAll(now) : shares_.TakeExpired(now);
  shares_mutex_.unlock();
  for (const ReplicaWrite& write : expired) Refuse(write.done, status);
}

std::optional<RaftAccess::Ticket> RaftAccess::AdmitRead(const Claim& claim) {
  const MutexLock lock(&shares_mutex_);
  return shares_.AdmitRead(claim);
}

RaftAccess::ReadCallback RaftAccess::EndingRead(const Ticket& ticket, ReadCallback ready) {
  return [this, ticket, ready = std::move(ready)](Status status) {
    shares_mutex_.lock();
    shares_.EndRead(ticket);
    shares_mutex_.unlock();
    ready(std::move(status));
  };
}

void RaftAccess::ReadBarrier(ReadCallback ready, std::chrono::milliseconds timeout,
                             const Claim& claim, ReadNeeds needs) {
  if (const Health now = health(); now.is_stuck() && claim.kind != Claim::kOwn)
    return ready(ErrorFor(now));
  const auto ticket = AdmitRead(claim);
  if (!ticket) return ready(ErrTooManyRequests());
  ReplicaRead read;
  read.needs = needs;
  read.ready = EndingRead(*ticket, std::move(ready));
  read.deadline = Clock::now() + (timeout.count() > 0 ? timeout : request_timeout_);
  Pass(std::move(read));
}

void RaftAccess::ReadBarrierOn(rpc::EventLoop* loop, ReadCallback ready, Holder holder) {
  if (const Health now = health(); now.is_stuck()) return ready(ErrorFor(now));
  const auto ticket = AdmitRead({Claim::kClient, holder});
  if (!ticket) return ready(ErrTooManyRequests());
  using Reads = std::vector<std::pair<Ticket, ReadCallback>>;
  thread_local Reads gathered;
  gathered.emplace_back(*ticket, std::move(ready));
  if (gathered.size() > 1) return;
  // The barrier begins after the last of them has arrived, so it holds for each.
  loop->Post([this, loop] {
    const auto reads = std::make_shared<Reads>(std::exchange(gathered, {}));
    const auto go_back = [this, loop, reads](Status status) {
      shares_mutex_.lock();
      for (const auto& read : *reads) shares_.EndRead(read.first);
      shares_mutex_.unlock();
      loop->Post([reads, status = std::move(status)] {
        for (const auto& read : std::exchange(*reads, {})) read.second(status);
      });
    };
    Pass(ReplicaRead{go_back, Clock::now() + request_timeout_, reads->size()});
  });
}

void RaftAccess::AwaitStart(bool requires_leader, ReadCallback ready, Holder holder) {
  const auto ticket = AdmitRead({Claim::kClient, holder});
  if (!ticket) return ready(ErrTooManyRequests());
  Pass(ReplayWaiter{{EndingRead(*ticket, std::move(ready)), Clock::now() + request_timeout_},
                    requires_leader});
}

void RaftAccess::Close() {
  const MutexLock lock(&shares_mutex_);
  is_closed_ = true;
}

RequestStats RaftAccess::request_stats() const {
  const MutexLock lock(&shares_mutex_);
  return shares_.stats();
}

}  // namespace raftkv::server
