#include "server/api/locks/contend_call.h"

#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/errors/reason.h"

namespace raftkv::server {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::ResponseHeader;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr int64_t kDefaultTtlS = 60;  // as etcd's
// A waiter that never learns that it has the lock blocks all behind it. So it stays at a stuck member
// only for as long as a disk may pause.
constexpr auto kStuckWaitMax = std::chrono::seconds(4);

RangeRequest InQueue(const std::string& name, RangeRequest::SortOrder order) {
  RangeRequest request;
  request.set_key(name + "/");
  request.set_range_end(name + "0");  // '0' follows '/'
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(order);
  request.set_limit(1);
  return request;
}

etcdserverpb::WatchCreateRequest Deletion(const std::string& key, int64_t first_revision) {
  etcdserverpb::WatchCreateRequest watch;
  watch.set_key(key);
  watch.set_start_revision(first_revision);
  watch.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  return watch;
}

bool IsPassingQueueError(const Status& status) {
  if (status.reason() == Reason::kNoLeader || status.reason() == Reason::kStopped) return false;
  return status.code() == Code::kUnavailable || status.code() == Code::kOutcomeUnknown ||
         status.code() == Code::kDropped;
}

// Repeats the deletion until it is applied, or refused for good. That can take any time, so it is
// safe only for a key that no client can use again.
void KeepRemovingFromQueue(const QueueParts* parts, const TxnRequest& removal,
                           const RequestContext& context) {
  parts->Txn(removal, context, [=](const Status& status, TxnResponse&&) {
    if (IsPassingQueueError(status) || status.reason() == Reason::kNoLeader ||
        status.code() == Code::kResourceExhausted) {
      parts->retries->Add([=](bool is_stopping) {
        if (!is_stopping) KeepRemovingFromQueue(parts, removal, context);
      });
    }
  });
}

}  // namespace

RangeRequest OldestIn(const std::string& name) { return InQueue(name, RangeRequest::ASCEND); }

Status AsQueueError(const Status& status) {
  switch (status.code()) {
    case Code::kInvalidArgument:
    case Code::kNotFound:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange:
      return {Code::kUnknown, status.message()};
    default:
      return status;
  }
}

void ContendCall::OnRequest() {
  if (!Parse(&claim_)) {
    call()->Finish({Code::kInternal, "raftkv: the request is not a valid message"});
    return;
  }
  place_.lease = claim_.lease;
  if (claim_.lease != 0) {
    Enter();
    return;
  }
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kDefaultTtlS);
  Call<etcdserverpb::LeaseGrantResponse>(
      *parts_->methods, "/etcdserverpb.Lease/LeaseGrant", std::move(request), Context(),
      [this, self = shared_from_this()](const Status& status, auto&& response) {
        if (!status.ok()) {
          call()->Finish(AsQueueError(status));
          return;
        }
        place_.lease = response.id();
        Enter();
      });
}

// A key that is there already is one that this client has: it may have lost its connection while it
// waited. It is put again, so that a call that is given up can tell whether another has taken over.
void ContendCall::Enter() {
  place_.key = claim_.name + fmt::format("/{:x}", place_.lease);  // with its sign, as in Go
  TxnRequest request;
  auto* put = request.add_success()->mutable_request_put();
  put->set_key(place_.key);
  put->set_value(claim_.value);
  put->set_lease(place_.lease);
  request.add_success()->mutable_request_range()->set_key(place_.key);
  *request.add_success()->mutable_request_range() = OldestIn(claim_.name);
  parts_->Txn(std::move(request), Context(),
              [this, self = shared_from_this()](const Status& status, TxnResponse&& response) {
                OnEntered(status, response);
              });
}

// For a client that has left, a second put could overwrite what it has proclaimed since.
void ContendCall::EnterAgain() { return HasLeft() ? OnLeft() : Enter(); }

void ContendCall::OnEntered(const Status& status, const TxnResponse& response) {
  if (!status.ok()) {
    // Without its lease the key went while this waited.
    const bool expired = waited_ && status.code() == Code::kNotFound;
    if (status.code() == Code::kOutcomeUnknown) may_have_entered_ = true;
    if (may_have_entered_ && !expired) {
      return RetryOrGiveUp(AsQueueError(status), IsPassingQueueError(status),
                           &ContendCall::EnterAgain);
    }
    call()->Finish(expired ? Expired() : AsQueueError(status));
    return;
  }
  may_have_entered_ = false;
  written_ = response.header().revision();
  place_.created = response.responses(1).response_range().kvs(0).create_revision();
  place_.entered = response.header();
  joined_ = place_.created != written_;
  const auto& oldest = response.responses(2).response_range().kvs(0);
  if (oldest.create_revision() == place_.created) {
    Own(response.header());
  } else {
    Look();
  }
}

void ContendCall::Look() {
  if (HasLeft()) {
    OnLeft();
    return;
  }
  TxnRequest request;
  request.add_success()->mutable_request_range()->set_key(place_.key);
  RangeRequest before = InQueue(claim_.name, RangeRequest::DESCEND);
  before.set_max_create_revision(place_.created - 1);
  *request.add_success()->mutable_request_range() = std::move(before);
  parts_->Txn(std::move(request), Context(),
              [this, self = shared_from_this()](const Status& status, TxnResponse&& response) {
                OnLooked(status, response);
              });
}

void ContendCall::OnLooked(const Status& status, const TxnResponse& response) {
  if (!status.ok()) {
    const bool may_pass = IsPassingQueueError(status) || status.code() == Code::kResourceExhausted;
    return RetryOrGiveUp(AsQueueError(status), may_pass, &ContendCall::Look);
  }
  stuck_since_.reset();
  if (!HasLeft()) is_delayed_ = false;
  const auto& own = response.responses(0).response_range().kvs();
  const auto& before = response.responses(1).response_range().kvs();
  if (own.empty() || own[0].create_revision() != place_.created) {
    // Its lease has ended, which Enter finds out. Or the key alone was deleted, by an older call of
    // the same client that was given up: then this one queues up anew.
    waited_ = true;
    Enter();
  } else if (before.empty()) {
    Own(response.header());
  } else {
    const int64_t next = response.header().revision() + 1;
    WaitFor({Deletion(before[0].key(), next), Deletion(place_.key, next)});
  }
}

void ContendCall::Own(const ResponseHeader& header) {
  // Nobody would know of it. But what was there before this call may belong to another.
  if (HasLeft() && (!joined_ || claim_.lease == 0)) {
    OnLeft();
    return;
  }
  place_.owned = header;
  call()->StartWrite(Answer(place_));
  call()->Finish(Status::Ok());
}

// The deletion is tried only once, because the client may soon use its key again. Without the
// revision of its put, this call can't tell its key from that of a later call, so the key stays.
void ContendCall::OnLeft() {
  if (claim_.lease != 0 && !may_have_entered_) {
    if (parts_->path->health().misses_changes()) is_delayed_ = true;
    parts_->Txn(KeyRemoval(), RemovalContext(), [](const Status&, TxnResponse&&) {});
  }
  GiveUp({Code::kCancelled, "the client has gone"});
}

void ContendCall::OnWatchFailed(const Status& status) {
  RetryOrGiveUp(status, status.reason() == Reason::kMemberStuck, &ContendCall::Look);
}

void ContendCall::RetryOrGiveUp(const Status& status, bool may_pass, void (ContendCall::*step)()) {
  const Health health = parts_->path->health();
  const auto now = std::chrono::steady_clock::now();
  if (!health.misses_changes()) stuck_since_.reset();
  if (health.misses_changes() && !stuck_since_) stuck_since_ = now;
  if ((!may_pass && !health.is_stuck()) || now - stuck_since_.value_or(now) >= kStuckWaitMax) {
    return GiveUp(status);
  }
  is_delayed_ = true;
  parts_->retries->Add([this, self = shared_from_this(), step](bool is_stopping) {
    return is_stopping ? GiveUp(ErrStopped()) : (this->*step)();
  });
}

// A client that gets an error may go on with its lease at another member. Go's package concurrency
// then adopts the key without writing it, so no comparison could keep a deletion from taking the lock
// from its owner. But no client knows a lease that this call has granted.
void ContendCall::GiveUp(const Status& status) {
  if (claim_.lease == 0 && status.reason() != Reason::kStopped) {
    TxnRequest removal;
    removal.add_success()->mutable_request_delete_range()->set_key(place_.key);
    KeepRemovingFromQueue(parts_, removal, RemovalContext());
  }
  call()->Finish(may_have_entered_ ? OutcomeUnknown(status) : status);
}

RequestContext ContendCall::RemovalContext() const {
  RequestContext context = Context();
  context.requires_leader = false;
  context.queue_step = QueueStep::kLeave;
  return context;
}

TxnRequest ContendCall::KeyRemoval() const {
  TxnRequest request;
  Compare* compare = request.add_compare();
  compare->set_key(place_.key);
  compare->set_target(Compare::MOD);
  compare->set_result(Compare::EQUAL);
  compare->set_mod_revision(written_);  // no other call has taken the key over
  etcdserverpb::RequestOp* deletion = request.add_success();
  if (joined_ || is_delayed_) {
    // The key is deleted only if an older one exists. Otherwise another call of the same client may
    // already have been given the lock.
    TxnRequest* if_waiting = deletion->mutable_request_txn();
    const RangeRequest queue = OldestIn(claim_.name);
    Compare* none_is_older = if_waiting->add_compare();
    none_is_older->set_key(queue.key());
    none_is_older->set_range_end(queue.range_end());
    none_is_older->set_target(Compare::CREATE);
    none_is_older->set_result(Compare::GREATER);
    none_is_older->set_create_revision(place_.created - 1);
    deletion = if_waiting->add_failure();
  }
  deletion->mutable_request_delete_range()->set_key(place_.key);
  return request;
}

}  // namespace raftkv::server
