#include "server/api/locks/election_api.h"

#include <memory>
#include <string>
#include <utility>

#include "common/errors/reason.h"
#include "server/api/locks/contend_call.h"

namespace raftkv::server {
namespace {

using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;
using etcdserverpb::WatchCreateRequest;

Status ErrNotElected() { return {Code::kUnknown, "election: not leader"}; }
Status ErrNobodyLeads() { return {Code::kUnknown, "election: no leader"}; }
Status ErrNoLeaderGiven() { return {Code::kUnknown, "\"leader\" field must be provided"}; }

// Returns a transaction whose first branch is for the leader that `leader` proves.
TxnRequest IfLeads(const v3electionpb::LeaderKey& leader) {
  TxnRequest request;
  auto* compare = request.add_compare();
  compare->set_key(leader.key());
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_result(etcdserverpb::Compare::EQUAL);
  compare->set_create_revision(leader.rev());
  return request;
}

class CampaignCall final : public ContendCall {
  using ContendCall::ContendCall;

  bool Parse(Claim* claim) override {
    v3electionpb::CampaignRequest request;
    if (!call()->Parse(&request)) return false;
    claim->name = std::move(*request.mutable_name());
    claim->value = std::move(*request.mutable_value());
    claim->lease = request.lease();
    name_ = claim->name;
    return true;
  }
  EncodedMessage Answer(const Place& place) override {
    v3electionpb::CampaignResponse response;
    *response.mutable_header() = place.entered;
    auto* leader = response.mutable_leader();
    leader->set_name(name_);
    leader->set_key(place.key);
    leader->set_rev(place.created);
    leader->set_lease(place.lease);
    return Encode(response);
  }
  Status Expired() const override { return ErrNotElected(); }

  std::string name_;
};

// Follows the leader's key with a watch. When the leader changes, it reads the queue as it was at that
// revision, so that an observer that lags still gets every value.
class ObserveCall final : public WaitingCall {
  using WaitingCall::WaitingCall;

  void OnRequest() override {
    v3electionpb::LeaderRequest request;
    if (!call()->Parse(&request)) {
      call()->Finish({Code::kInternal, "raftkv: the request is not a valid message"});
      return;
    }
    name_ = std::move(*request.mutable_name());
    FindLeader(/*revision=*/0);
  }

  void FindLeader(int64_t revision) {
    StopWatching();
    change_.Clear();
    etcdserverpb::RangeRequest request = OldestIn(name_);
    request.set_revision(revision);
    request.set_serializable(revision != 0);  // this member has told of that revision
    parts_->Range(
        std::move(request), Context(),
        [this, self = shared_from_this(), revision](const Status& status, RangeResponse&& found) {
          if (revision != 0 && status.reason() == Reason::kCompacted) return FindLeader(0);
          if (!status.ok()) return call()->Finish(AsQueueError(status));
          OnFound(revision != 0 ? revision : found.header().revision(), found);
        });
  }

  void OnFound(int64_t revision, const RangeResponse& found) {
    watch_.Clear();
    watch_.set_start_revision(revision + 1);
    if (found.kvs().empty()) {
      watch_.set_key(name_ + "/");
      watch_.set_range_end(name_ + "0");
      return WaitFor({watch_});
    }
    const mvccpb::KeyValue& leader = found.kvs(0);
    watch_.set_key(leader.key());
    if (sent_ == std::pair(leader.key(), leader.mod_revision())) return WaitFor({watch_});
    Send(found.header(), leader);
  }

  void OnChanged(etcdserverpb::WatchResponse&& change) override {
    if (change.events().empty()) return FindLeader(0);
    change_ = std::move(change);
    next_event_ = 0;
    OnWritten();
  }

  void OnWritten() override {
    if (change_.events().empty()) return WaitFor({watch_});
    if (next_event_ == change_.events_size()) return WaitAgain();
    const mvccpb::Event& event = change_.events(next_event_++);
    const bool is_new_value = event.type() == mvccpb::Event::PUT && watch_.range_end().empty();
    return is_new_value ? Send(change_.header(), event.kv())
                        : FindLeader(event.kv().mod_revision());
  }

  void Send(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& leader) {
    sent_ = {leader.key(), leader.mod_revision()};
    v3electionpb::LeaderResponse message;
    *message.mutable_header() = header;
    *message.mutable_kv() = leader;
    call()->StartWrite(Encode(message));
  }

  void OnLeft() override { call()->Finish({Code::kCancelled, "the client has gone"}); }

  std::string name_;
  WatchCreateRequest watch_;            // for what would change the last answer
  etcdserverpb::WatchResponse change_;  // its latest events; none if it has not begun
  int next_event_ = 0;
  std::pair<std::string, int64_t> sent_;  // the key and revision of the value that was sent last
};

}  // namespace

void ElectionApi::Campaign(StreamCall* call) {
  std::make_shared<CampaignCall>(call, parts_)->Start();
}

void ElectionApi::Observe(StreamCall* call) {
  std::make_shared<ObserveCall>(call, parts_)->Start();
}

void ElectionApi::Proclaim(v3electionpb::ProclaimRequest request, const RequestContext& context,
                           Done<v3electionpb::ProclaimResponse> done) {
  if (!request.has_leader()) {
    done(ErrNoLeaderGiven(), {});
    return;
  }
  // The compare would hold for a key that does not exist, and the put would create it.
  if (request.leader().rev() == 0) {
    done(ErrNotElected(), {});
    return;
  }
  TxnRequest change = IfLeads(request.leader());
  auto* put = change.add_success()->mutable_request_put();
  put->set_key(request.leader().key());
  put->set_value(std::move(*request.mutable_value()));
  put->set_lease(request.leader().lease());
  // A key that lost its lease would lead forever.
  put->set_ignore_lease(request.leader().lease() == 0);
  parts_->Txn(std::move(change), context,
              [done = std::move(done)](const Status& status, TxnResponse&& changed) {
                if (!status.ok() || !changed.succeeded()) {
                  done(status.ok() ? ErrNotElected() : AsQueueError(status), {});
                  return;
                }
                v3electionpb::ProclaimResponse response;
                *response.mutable_header() = std::move(*changed.mutable_header());
                done(status, std::move(response));
              });
}

void ElectionApi::Leader(v3electionpb::LeaderRequest request, const RequestContext& context,
                         Done<v3electionpb::LeaderResponse> done) {
  parts_->Range(OldestIn(request.name()), context,
                [done = std::move(done)](const Status& status, RangeResponse&& found) {
                  if (!status.ok() || found.kvs().empty()) {
                    done(status.ok() ? ErrNobodyLeads() : AsQueueError(status), {});
                    return;
                  }
                  v3electionpb::LeaderResponse response;
                  *response.mutable_header() = std::move(*found.mutable_header());
                  *response.mutable_kv() = std::move(*found.mutable_kvs(0));
                  done(status, std::move(response));
                });
}

void ElectionApi::Resign(v3electionpb::ResignRequest request, const RequestContext& context,
                         Done<v3electionpb::ResignResponse> done) {
  if (!request.has_leader()) {
    done(ErrNoLeaderGiven(), {});
    return;
  }
  TxnRequest change = IfLeads(request.leader());
  change.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  // Who does not lead any more has nothing to resign from: that is no error.
  parts_->Txn(std::move(change), context,
              [done = std::move(done)](const Status& status, TxnResponse&& changed) {
                v3electionpb::ResignResponse response;
                *response.mutable_header() = std::move(*changed.mutable_header());
                done(AsQueueError(status), std::move(response));
              });
}

}  // namespace raftkv::server
