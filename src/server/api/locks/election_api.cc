#include "server/api/locks/election_api.h"

#include <memory>
#include <string>
#include <utility>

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

class ObserveCall final : public WaitingCall {
  using WaitingCall::WaitingCall;

  void OnRequest() override {
    v3electionpb::LeaderRequest request;
    if (!call()->Parse(&request)) {
      call()->Finish({Code::kInternal, "raftkv: the request is not a valid message"});
      return;
    }
    name_ = std::move(*request.mutable_name());
    OnChanged();
  }
  void OnChanged() override {
    parts_->Range(
        OldestIn(name_), Context(),
        [this, self = shared_from_this()](const Status& status, RangeResponse&& response) {
          OnLooked(status, response);
        });
  }
  void OnLooked(const Status& status, const RangeResponse& response) {
    if (!status.ok()) {
      call()->Finish(AsQueueError(status));
      return;
    }
    watch_.Clear();
    watch_.set_start_revision(response.header().revision() + 1);
    if (response.kvs().empty()) {
      watch_.set_key(name_ + "/");
      watch_.set_range_end(name_ + "0");
      watch_.add_filters(WatchCreateRequest::NODELETE);
      WaitFor({watch_});
      return;
    }
    const mvccpb::KeyValue& leader = response.kvs(0);
    watch_.set_key(leader.key());
    if (leader.mod_revision() == sent_) {
      WaitFor({watch_});
      return;
    }
    sent_ = leader.mod_revision();
    v3electionpb::LeaderResponse message;
    *message.mutable_header() = response.header();
    *message.mutable_kv() = leader;
    call()->StartWrite(Encode(message));
  }
  void OnWritten() override { WaitFor({watch_}); }
  void OnLeft() override { call()->Finish({Code::kCancelled, "the client has gone"}); }

  std::string name_;
  WatchCreateRequest watch_;  // for what would change the last answer
  int64_t sent_ = 0;          // the revision of the value that was sent last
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
