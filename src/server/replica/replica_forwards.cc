// A replica's part in forwarding: it sends writes to the leader, or as the leader proposes those of
// its followers.
#include <algorithm>
#include <unordered_set>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"
#include "server/replica/replica.h"
#include "store/records/command.h"
#include "store/validate.h"

namespace raftkv::server {

void Replica::ForwardWrites(NodeId leader) {
  // In pieces: all that waited for a leader may be more than a link takes at once.
  while (!waiting_writes_.empty()) {
    const size_t most = std::min(waiting_writes_.size(), kProposeCommandsMax);
    std::vector<std::string> commands;
    for (size_t bytes = 0; commands.size() < most && bytes < kProposeBytesMax;) {
      bytes += waiting_writes_[commands.size()].command.size();
      commands.push_back(waiting_writes_[commands.size()].command);
    }
    const size_t taken = commands.size();
    if (!io_->Forward(leader, core_->term(), std::move(commands))) return;  // parked
    for (size_t i = 0; i < taken; ++i, waiting_writes_.pop_front())
      forwards_.Add(std::move(waiting_writes_.front()));
  }
}

// They are never parked: the follower holds the deadline, and a refusal lets it look for the leader
// again.
void Replica::ProposeForwarded(ForwardedHere forwarded, std::optional<uint64_t> time_ms, Time now) {
  auto& [from, bound_to, commands] = forwarded;
  // 0.5.0 names no term if it knows the leader only from a snapshot.
  const bool is_in_term =
      bound_to.none() || bound_to == core_->term() || Mutated(Mutation::kForwardAnyTerm);
  std::vector<Payload> payloads;
  std::vector<uint64_t> ids;
  std::vector<uint64_t> invalid;
  std::vector<uint64_t> not_now;
  std::vector<uint64_t> too_large;
  for (std::string& command : commands) {
    const uint64_t id = store::CommandRequestId(command);
    if (!time_ms || !is_in_term || MustWaitForFormerLeader(command, now) || IsHeld(command)) {
      not_now.push_back(id);
      continue;
    }
    // One that can't be applied would stop every replica; none may enter the log.
    const Status valid = store::FeatureLevelOf(command) > io_->feature_level()
                             ? ErrMembersTooOld()
                             : store::ValidateCommand(command);
    if (!valid.ok()) {
      LogError("refused a forwarded write from={:x} reason=\"{}\"", from.value(), valid.message());
      invalid.push_back(id);
      continue;
    }
    if (IsTooLargeForNow(command)) {
      too_large.push_back(id);
      continue;
    }
    ids.push_back(id);
    store::StampCommandTime(&command, *time_ms);
    store::StampCommandRules(&command, io_->feature_level());
    payloads.push_back(std::make_shared<const std::string>(std::move(command)));
  }
  if (!invalid.empty()) io_->RefuseForward(from, bound_to, invalid, ForwardRefusal::kInvalid);
  if (!not_now.empty()) io_->RefuseForward(from, bound_to, not_now, ForwardRefusal::kNotLeader);
  if (!too_large.empty())
    io_->RefuseForward(from, bound_to, too_large, ForwardRefusal::kOverloaded);
  if (payloads.empty()) return;
  const StatusOr<LogPosition> first = core_->Propose(payloads);
  if (!first.ok()) {
    const bool overloaded = first.status().code() == Code::kResourceExhausted;
    io_->RefuseForward(from, bound_to, ids,
                       overloaded ? ForwardRefusal::kOverloaded : ForwardRefusal::kNotLeader);
    return;
  }
  pacer_.OnForwarded(from, first->index + (payloads.size() - 1));
  counts_.proposals += payloads.size();
}

void Replica::OnForwardRefused(Term bound_to, const std::vector<uint64_t>& request_ids,
                               ForwardRefusal reason) {
  for (const uint64_t id : request_ids) {
    forwards_.OnRefused(id, bound_to,
                        reason == ForwardRefusal::kInvalid      ? ErrMembersTooOld()
                        : reason == ForwardRefusal::kOverloaded ? log_room_.Refuse()
                                                                : Status::Ok());
  }
}

// Holds back the writes of connections that have an earlier write which may be sent later.
void Replica::ParkBehindEarlierWrites() {
  if (waiting_writes_.empty() || core_->leader().none()) return;
  std::unordered_set<uint64_t> behind;
  for (const ReplicaWrite& write : parked_writes_) behind.insert(write.connection);
  forwards_.AddUndecided(&behind);
  behind.erase(0);
  if (behind.empty()) return;
  std::erase_if(waiting_writes_, [&](ReplicaWrite& write) {
    if (!behind.contains(write.connection)) return false;
    parked_writes_.push_back(std::move(write));
    return true;
  });
}

}  // namespace raftkv::server
