#include "server/api/locks/contend_call.h"

#include <cinttypes>
#include <cstdio>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::ResponseHeader;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr int64_t kDefaultTtlS = 60;  // as etcd's

// As Go prints it.
std::string HexOf(int64_t lease) {
  const uint64_t magnitude =
      lease < 0 ? -static_cast<uint64_t>(lease) : static_cast<uint64_t>(lease);
  char text[20];
  std::snprintf(text, sizeof(text), "%s%" PRIx64, lease < 0 ? "-" : "", magnitude);
  return text;
}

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
  place_.key = claim_.name + "/" + HexOf(place_.lease);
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

void ContendCall::OnEntered(const Status& status, const TxnResponse& response) {
  if (!status.ok()) {
    // Without its lease the key went while this waited.
    const bool expired = waited_ && status.code() == Code::kNotFound;
    call()->Finish(expired ? Expired() : AsQueueError(status));
    return;
  }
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
    call()->Finish(AsQueueError(status));
    return;
  }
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
  if (HasLeft() && !joined_) {
    OnLeft();
    return;
  }
  place_.owned = header;
  call()->StartWrite(Answer(place_));
  call()->Finish(Status::Ok());
}

void ContendCall::OnLeft() {
  TxnRequest request;
  Compare* compare = request.add_compare();
  compare->set_key(place_.key);
  compare->set_target(Compare::MOD);
  compare->set_result(Compare::EQUAL);
  compare->set_mod_revision(written_);  // no other call has taken the key over
  etcdserverpb::RequestOp* deletion = request.add_success();
  if (joined_) {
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
  parts_->Txn(std::move(request), Context(),
              [this, self = shared_from_this()](const Status&, TxnResponse&&) {
                call()->Finish({Code::kCancelled, "the client has gone"});
              });
}

}  // namespace raftkv::server
