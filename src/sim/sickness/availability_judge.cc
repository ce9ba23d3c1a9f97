#include "sim/sickness/availability_judge.h"

#include "sim/judges/checker.h"
#include "sim/units.h"

namespace raftkv::sim::sickness {
namespace {

bool HitsAll(const Illness& illness) {
  return illness.part != Illness::Part::kNone && illness.victim.none();
}

// Returns whether Raft's own election must end it. That has no fixed bound, because votes may split.
bool NeedsElection(const Illness& illness) { return illness.hits_leader && illness.delay_us == 0; }

uint64_t TimeToSettle(const Illness& illness) {
  if (NeedsElection(illness)) return 10 * kSecond;
  return (illness.is_total() ? 3 : 10) * kSecond;
}

}  // namespace

void AvailabilityJudge::Begin(const Illness& illness, uint64_t now, uint64_t leaders) {
  illness_ = illness;
  settles_at_ = now + TimeToSettle(illness);
  leaders_max_ = leaders + (illness.hits_leader ? 1 : 0);
  owed_.clear();
}

void AvailabilityJudge::Fail(NodeId node, const std::string& what) const {
  throw Stuck("while " + ToString(illness_) + ", node " + std::to_string(node.value()) + " " +
              what);
}

void AvailabilityJudge::OnAsked(NodeId node, uint64_t request, uint64_t now) {
  const bool is_bystander = !illness_.victim.none() && !illness_.hits_leader;
  if (HitsAll(illness_)) {
    owed_[request] = {node, now + (illness_.part == Illness::Part::kProcessor ? 15 : 5) * kSecond};
  } else if (!illness_.Hits(node) && (is_bystander || now >= settles_at_)) {
    owed_[request] = {node, now + kSecond};
  }
}

void AvailabilityJudge::OnAnswered(const Answer& answer) {
  const auto owed = owed_.extract(answer.request);
  if (owed && !answer.status.ok()) Fail(owed.mapped().node, "fails: " + answer.status.message());
}

void AvailabilityJudge::OnRenewed(NodeId node, int64_t ttl_s, uint64_t now) {
  if (ttl_s > 0) {
    renewed_at_[node] = now;
  } else if (renewed_at_.contains(node)) {
    Fail(node, "has lost its client's lease");
  }
}

void AvailabilityJudge::Check(const SimNode& node, uint64_t now, uint64_t leaders) {
  const NodeId id = node.id();
  if (!owed_.empty() && owed_.begin()->second.due < now) {
    Fail(owed_.begin()->second.node, "does not answer in time");
  }
  if (leaders > leaders_max_) Fail(id, "sees leadership flap");
  if (NeedsElection(illness_) || (illness_.victim == id && illness_.delay_us == 0))
    renewed_at_.erase(id);
  if (renewed_at_.contains(id) && now - renewed_at_[id] > kLeaseSeconds * kSecond) {
    Fail(id, "answers no renewal until its client gives up the lease");
  }
  CheckVerdict(node, now >= settles_at_);
}

void AvailabilityJudge::CheckVerdict(const SimNode& node, bool has_settled) const {
  const server::Health health = node.health();
  bool is_right = true;
  if (illness_.part == Illness::Part::kNone) {
    is_right = !has_settled || health == server::Health();
  } else if (illness_.part == Illness::Part::kProcessor) {
    is_right = health == server::Health();
  } else if (illness_.victim != node.id() || illness_.part == Illness::Part::kBandwidth) {
    is_right = !health.is_sick();
  } else if (has_settled) {
    if (node.core().role() == raft::Role::kLeader) Fail(node.id(), "still leads");
    is_right = illness_.is_total() ? health.misses_changes() : health.is_sick();
  }
  if (!is_right) Fail(node.id(), "calls itself " + std::string(NameOf(health.state)));
}

}  // namespace raftkv::sim::sickness
