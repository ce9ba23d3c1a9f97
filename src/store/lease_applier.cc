#include "store/lease_applier.h"

#include <optional>
#include <string_view>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/mutation.h"

namespace raftkv::store {

Status LeaseApplier::Grant(const etcdserverpb::LeaseGrantRequest& request,
                           etcdserverpb::LeaseGrantResponse* response) {
  if (leases_->Find(request.id())) return ErrLeaseExists();
  const Lease lease{
      .id = request.id(), .ttl_s = request.ttl(), .granted = applied_->position.index};
  leases_->Store(lease);
  ++applied_->leases;
  ++applied_->leases_granted;
  events_.push_back({LeaseEvent::Kind::kGranted, lease});
  response->mutable_header()->set_revision(writer_->begin_revision());
  response->set_id(lease.id);
  response->set_ttl(lease.ttl_s);
  return Status::Ok();
}

Status LeaseApplier::Revoke(int64_t id, etcdserverpb::LeaseRevokeResponse* response) {
  const std::optional<Lease> lease = leases_->Find(id);
  if (!lease) return ErrLeaseNotFound();
  DeleteLimits room = limits_;
  End(*lease, &room);
  response->mutable_header()->set_revision(writer_->begin_revision());
  return Status::Ok();
}

void LeaseApplier::Expire(const LeaseExpiry& expiry) {
  if (expiry.term != applied_->position.term && !Mutated(Mutation::kExpiryAnyTerm)) return;
  DeleteLimits room = limits_;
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

// Deletes as many keys as there is room for, and takes that off the room.
void LeaseApplier::End(Lease lease, DeleteLimits* room) {
  // Found first, then deleted: the table must not change while it is read.
  std::vector<std::string_view> keys;
  bool all = true;
  leases_->ForEachKey(lease.id, [&](std::string_view key) {
    all = room->keys_max > 0 && room->key_bytes_max >= key.size();
    if (!all) return false;
    --room->keys_max;
    room->key_bytes_max -= key.size();
    keys.push_back(writer_->overlay()->Keep(key));
    return true;
  });
  writer_->Begin();
  for (const std::string_view key : keys) {
    std::optional<KeyVersion> version;
    const Status status =
        writer_->view()->GetWithoutValue(key, writer_->begin_revision(), &version);
    RAFTKV_CHECK(status.ok(), "reading applied state: " + status.message());
    RAFTKV_CHECK(version && version->lease == lease.id,
                 "a key is listed under a lease that it does not have");
    writer_->Delete(key, version->mod, version->lease);
  }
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
