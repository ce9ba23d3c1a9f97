#include "store/lease_applier.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "store/records/lease_owner.h"

namespace raftkv::store {

Status LeaseApplier::Grant(const etcdserverpb::LeaseGrantRequest& request) {
  if (leases_->Find(request.id())) return ErrLeaseExists();
  const Lease lease{
      .id = request.id(), .ttl_s = request.ttl(), .granted = applied_->position.index};
  leases_->Store(lease);
  ++applied_->leases;
  ++applied_->leases_granted;
  events_.push_back({LeaseEvent::Kind::kGranted, lease, LeaseOwnerOf(request)});
  return Status::Ok();
}

Status LeaseApplier::Revoke(int64_t id, LeaseEndRoom room) {
  const std::optional<Lease> lease = leases_->Find(id);
  if (!lease) return ErrLeaseNotFound();
  End(*lease, &room);
  return Status::Ok();
}

void LeaseApplier::Expire(const LeaseExpiry& expiry, LeaseEndRoom room) {
  if (expiry.term != applied_->position.term && !Mutated(Mutation::kExpiryAnyTerm)) return;
  for (const LeaseExpiry::One& one : expiry.leases) {
    const std::optional<Lease> lease = leases_->Find(one.id);
    if (lease && lease->granted == one.granted) End(*lease, &room);
  }
}

void LeaseApplier::Checkpoint(const LeaseCheckpoint& checkpoint) {
  if (checkpoint.term != applied_->position.term) return;
  for (const LeaseCheckpoint::One& one : checkpoint.leases) {
    std::optional<Lease> lease = leases_->Find(one.id);
    if (!lease || lease->granted != one.granted || lease->ending) continue;
    lease->remaining_s = one.remaining_s;
    leases_->Store(*lease);
    events_.push_back({LeaseEvent::Kind::kCheckpointed, *lease});
  }
}

// `keys` must be in order.
void LeaseApplier::DeleteKeys(int64_t id, std::span<const std::string_view> keys) {
  std::vector<BatchWriter::LiveKey> found;
  const auto note = [&](const KeyVersion& version) {
    const std::string_view next = keys[found.size()];
    if (version.lease == id && version.key == next)
      found.push_back({next, version.mod, id, version.value_bytes()});
  };
  // The keys of a large lease mostly lie together, and then one scan is much faster than a search for
  // each. The scan gives up if it meets too many others.
  constexpr size_t kKeysForScan = 1000;
  constexpr size_t kStepsPerSearch = 8;
  MvccView* const view = writer_->view();
  Status status;
  if (keys.size() >= kKeysForScan) {
    size_t steps = 0;
    const MayGoOn pays = [&](const ScanWork&) {
      return ++steps < kKeysForScan + kStepsPerSearch * found.size();
    };
    view->Supervise(&pays);
    status = view->Scan({.key = keys.front(), .end = keys.back()}, writer_->begin_revision(),
                        Values::kSkip, [&](const KeyVersion& version) {
                          note(version);
                          return true;
                        });
    view->Supervise(nullptr);
    if (status.code() == Code::kCancelled) status = Status::Ok();
  }
  for (size_t i = found.size(); i < keys.size() && status.ok(); ++i) {
    std::optional<KeyVersion> version;
    status = view->GetWithoutValue(keys[i], writer_->begin_revision(), &version);
    if (version) note(*version);
  }
  RAFTKV_CHECK(status.ok(), "reading applied state: " + status.message());
  RAFTKV_CHECK(found.size() == keys.size(), "a key is listed under a lease that it does not have");
  writer_->DeleteInOrder(found);
}

// Deletes as many keys as there is room for, and takes that off the room.
void LeaseApplier::End(Lease lease, LeaseEndRoom* room) {
  bool all = true;
  std::string next_key;
  writer_->Begin();
  do {
    // Found first, then deleted: the table must not change while it is read.
    std::vector<std::string_view> keys;
    size_t free_bytes = writer_->MakeRoom();
    const auto take = [&](std::string_view key) {
      all = room->keys_max > 0 && room->key_bytes_max >= key.size();
      if (!all) return false;
      if (free_bytes == 0) {
        if (Mutated(Mutation::kLeaseEndsInPart)) return all = false;
        next_key = key;
        return false;
      }
      --room->keys_max;
      room->key_bytes_max -= key.size();
      free_bytes -= std::min(free_bytes, VersionBytes(key));
      keys.push_back(writer_->overlay()->Keep(key));
      return true;
    };
    leases_->ForEachKey(lease.id, take, std::exchange(next_key, {}));
    DeleteKeys(lease.id, keys);
  } while (!next_key.empty());
  writer_->End();
  if (all) {
    leases_->Remove(lease.id);
    --applied_->leases;
    events_.push_back({LeaseEvent::Kind::kGone, lease});
  } else {
    lease.ending = true;
    leases_->Store(lease);
    events_.push_back({LeaseEvent::Kind::kEnding, lease});
  }
}

}  // namespace raftkv::store
