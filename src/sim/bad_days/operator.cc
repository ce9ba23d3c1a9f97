#include "sim/bad_days/operator.h"

#include <algorithm>

#include "sim/judges/history_judge.h"
#include "sim/judges/loss_judge.h"
#include "start/desk.h"

namespace raftkv::sim::bad_days {

using start::RecoverRequest;

std::optional<start::Choice> Operator::Choose(
    const std::function<bool(const start::Choice&)>& is_fit, const RecoverRequest& wish) {
  const StatusOr<raftkvpb::Situation> situation = start::LookAround(this, wish);
  world_->Trace("recover at " + machine_->name() +
                " says: " + (situation.ok() ? situation->summary() : situation.status().message()));
  if (!situation.ok()) return std::nullopt;
  std::vector<start::Choice> fit;
  for (const start::Choice& choice : situation->choices()) {
    world_->Trace("it offers " + choice.name());
    if (is_fit(choice)) fit.push_back(choice);
  }
  if (fit.empty()) return std::nullopt;
  return fit[world_->rng.Below(fit.size())];
}

bool Operator::CarryOut(const start::Choice& choice, const RecoverRequest& wish) {
  world_->Trace("the operator chooses " + choice.name() + " at " + machine_->name());
  world_->Count(Event::kChoice);
  const RecoverRequest::Kind kind = choice.steps(0).kind();
  // A default that keeps a working side, or that restores over older data, promises to lose nothing.
  const bool has_data = std::ranges::any_of(site_, &Host::runs);
  gives_data_up_ = !choice.is_default() || kind == RecoverRequest::GO_ON_ALONE ||
                   (kind == RecoverRequest::RESTORE && !has_data);
  if (gives_data_up_) world_->losses->OnAgreed(site_[0]->site(), choice);
  for (Host* host : site_) {
    if (kind == RecoverRequest::BEGIN_EMPTY) host->may_begin_empty = true;
    if (kind == RecoverRequest::RESTORE && gives_data_up_ && host->truth() != nullptr)
      host->truth()->is_given_up = true;
  }
  const StatusOr<start::Outcome> outcome = start::CarryOut(this, choice, wish);
  if (!outcome.ok()) world_->Trace("recover fails: " + outcome.status().message());
  return outcome.ok() && outcome->is_done;
}

start::RecoverResponse Operator::Ask(RecoverRequest request) {
  request.set_id(world_->NewId());
  if (request.kind() == RecoverRequest::ADMIT) {
    world_->Count(Event::kMemberHeal);
    Truth* const data = world_->HostAt(request.peer_urls(0))->truth();
    if (gives_data_up_ && data != nullptr) data->is_given_up = true;
  }
  machine_->LeaveRequest(request);
  std::optional<start::RecoverResponse> response;
  const auto has_responded = [&] {
    response = machine_->ResponseTo(request.id());
    return response.has_value();
  };
  // raftkvctl waits as long, unless the node ends.
  const uint64_t patience_us = (request.kind() == RecoverRequest::SURVEY ? 20 : 60) * kSecond;
  if (world_->RunUntil(has_responded, patience_us) && response) return *response;
  machine_->WithdrawRequest(request.id());
  return start::ResponseOf(Status(Code::kOutcomeUnknown, "the node has not responded"));
}

}  // namespace raftkv::sim::bad_days
