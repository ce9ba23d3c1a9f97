#include "server/lease/lease_backlog.h"

#include <algorithm>
#include <iterator>

#include "rpc.pb.h"
#include "store/records/lease.h"

namespace raftkv::server {

void LeaseBacklog::Update(const BacklogUpdate& update) {
  unseen_to_ = update.unseen_to;
  replay_to_ = update.replay_to;
  last_rights_change_ = update.last_rights_change;
  commit_ = update.commit;
  applied_ = update.applied;
  if (const Index from = update.truncate_from; !from.none()) {
    while (!in_log_order_.empty() && in_log_order_.back()->second.index >= from) {
      changes_.erase(in_log_order_.back());
      in_log_order_.pop_back();
    }
    for (Index* index : {&last_, &last_copy_, &dropped_to_, &checkpoints_dropped_to_}) {
      *index = std::min(*index, from - 1);
    }
  }
  while (!in_log_order_.empty() && IsApplied(in_log_order_.front()->second.index)) {
    changes_.erase(in_log_order_.front());
    in_log_order_.pop_front();
  }
  for (const Entry& entry : update.lease_commands) Add(entry);
}

// A command that can't be decoded is skipped, because applying it ends the process.
void LeaseBacklog::Add(const Entry& entry) {
  using enum store::CommandType;
  last_ = entry.index;
  const StatusOr<store::Command> command = store::DecodeCommand(entry.bytes());
  if (!command.ok()) return;
  Change change;
  change.index = entry.index;
  change.type = command->type;
  change.has_session = command->session.present();
  change.caller = command->caller;
  const auto add_request = [&](auto request) {
    if (!request.ParseFromArray(command->body.data(), static_cast<int>(command->body.size())))
      return;
    change.id = request.id();
    if constexpr (requires { request.ttl(); }) change.ttl_s = request.ttl();
    Add(change);
  };
  const auto add_list = [&](const auto& list) {
    if (!list.ok() || list->term != entry.term) return;  // it has no effect in another term
    for (const auto& one : list->leases) {
      change.id = one.id;
      change.granted = one.granted;
      if constexpr (requires { one.remaining_s; }) change.remaining_s = one.remaining_s;
      Add(change);
    }
  };
  if (change.type == kLeaseGrant) add_request(etcdserverpb::LeaseGrantRequest());
  if (change.type == kLeaseRevoke) add_request(etcdserverpb::LeaseRevokeRequest());
  if (change.type == kLeaseExpire) add_list(store::DecodeLeaseExpiry(command->body));
  if (change.type == kLeaseCheckpoint) add_list(store::DecodeLeaseCheckpoint(command->body));
  if (change.type == kCopy) last_copy_ = entry.index;
}

void LeaseBacklog::Add(const Change& change) {
  // An unlisted checkpoint stops no renewal, so checkpoints leave room for the other changes.
  // Replayed checkpoints may fill the list: dropping them would reset all TTLs at each crash.
  if (change.type == store::CommandType::kLeaseCheckpoint && change.index > replay_to_ &&
      changes_.size() >= kChangesMax / 2) {
    checkpoints_dropped_to_ = change.index;
  } else if (changes_.size() < kChangesMax) {
    in_log_order_.push_back(changes_.emplace(change.id, change));
  } else {
    dropped_to_ = change.index;
  }
}

LeaseBacklog::Pending LeaseBacklog::Of(int64_t id) const {
  const Index unlisted = std::max(unseen_to_, dropped_to_);
  Pending pending{std::max(unlisted, last_copy_), unlisted,
                  std::max(unlisted, checkpoints_dropped_to_)};
  for (auto [it, end] = changes_.equal_range(id); it != end; ++it) {
    const Change& change = it->second;
    Index* last = &pending.end;
    if (change.type == store::CommandType::kLeaseGrant) last = &pending.grant;
    if (change.type == store::CommandType::kLeaseCheckpoint) last = &pending.checkpoint;
    *last = std::max(*last, change.index);
  }
  return pending;
}

const LeaseBacklog::Change* LeaseBacklog::FindDecisive(int64_t id,
                                                       const store::AuthState& auth) const {
  if (!is_complete() || !IsApplied(last_copy_)) return nullptr;
  const bool may_be_granted = !IsApplied(Of(id).grant);
  const auto [begin, end] = changes_.equal_range(id);
  if (may_be_granted && std::next(begin) != end) return nullptr;
  for (auto it = begin; it != end; ++it) {
    const Change& change = it->second;
    if (change.type != store::CommandType::kLeaseCheckpoint && change.index <= commit_ &&
        CannotBeRefused(change, auth)) {
      return &change;
    }
  }
  return nullptr;
}

std::optional<int64_t> LeaseBacklog::FindRemainingSeconds(int64_t id, Index granted) const {
  const Change* last = nullptr;
  for (auto [it, end] = changes_.equal_range(id); it != end; ++it) {
    const Change& change = it->second;
    if (change.type == store::CommandType::kLeaseCheckpoint && change.granted == granted)
      last = &change;
  }
  const Index unlisted = std::max({unseen_to_, dropped_to_, checkpoints_dropped_to_});
  if (last == nullptr || last->index <= unlisted || last->remaining_s == 0) return std::nullopt;
  return last->remaining_s;
}

// This must accept no more than RightsApplier does.
bool LeaseBacklog::CannotBeRefused(const Change& change, const store::AuthState& auth) const {
  if (change.type == store::CommandType::kLeaseExpire) return true;
  // A command of a session may repeat an earlier one, and then does nothing.
  if (change.has_session || !IsApplied(last_rights_change_)) return false;
  if (!auth.enabled()) return true;
  const store::User* user = change.caller ? auth.FindUser(change.caller->user) : nullptr;
  if (user == nullptr) return false;
  if (change.caller->credential != 0 && change.caller->credential != user->credential) return false;
  // Whether another user may revoke the lease depends on the keys that it has by then.
  return user->rights->is_root || change.type == store::CommandType::kLeaseGrant;
}

}  // namespace raftkv::server
