// The work of a node's threads for watches, leases and scans.
#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "sim/judges/bad_table.h"
#include "sim/node/node.h"

namespace raftkv::sim {

void SimNode::WorkOnWatches() {
  const SimEnv::Scope scope(&env_);
  process_->watches->Work(SteadyNow());
}

void SimNode::ReadForWatches() {
  const SimEnv::Scope scope(&env_);
  process_->watches->Read();
}

void SimNode::WorkOnLeases() {
  const SimEnv::Scope scope(&env_);
  process_->leases->Work(SteadyNow());
  for (auto& [to, frame] : process_->leases->TakeOutput()) {
    process_->outbox.push_back({id_, to, std::move(frame)});
  }
  AfterInput();
}

void SimNode::RenewLease(uint64_t request, int64_t id) {
  const auto answer = [this, request](const StatusOr<server::LeaseStanding>& standing) {
    Answer given;
    given.request = request;
    given.status = standing.status();
    if (standing.ok()) given.lease_ttl_s = standing->ttl_s;
    process_->answers.push_back(std::move(given));
  };
  process_->leases->Ask(id, /*renew=*/true, SteadyNow(), answer);
}

void SimNode::WorkOnScans() {
  const SimEnv::Scope scope(&env_);
  std::optional<ScanResult> result = process_->scans->Work(&rng_);
  if (!result) return;
  const Status& status = result->status;
  if (!result->was_refused && !result->was_cancelled && status.reason() != Reason::kCompacted &&
      status.reason() != Reason::kFutureRevision) {
    OrFail(status);
  }
  Answer answer{.request = result->request, .status = status};
  answer.scan = std::make_shared<const ScanResult>(*std::move(result));
  process_->answers.push_back(std::move(answer));
}

bool SimNode::RefuseIfStuck(uint64_t request) {
  if (!health().is_stuck()) return false;
  process_->answers.push_back({.request = request, .status = ErrorFor(health())});
  return true;
}

bool SimNode::ReadBesideBadTable(uint64_t pick) {
  const SimEnv::Scope scope(&env_);
  const StatusOr<bool> done =
      sim::ReadBesideBadTable(process_->engine.get(), store(), &disk_, pick);
  OrFail(done.status());
  return *done;
}

}  // namespace raftkv::sim
