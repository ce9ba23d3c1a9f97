#include "server/api/lease_api.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "server/lease/lease_owners.h"
#include "store/records/lease_owner.h"

namespace raftkv::server {
namespace {

// How often an id that the node made up, and that turned out to be taken, is replaced by another.
constexpr int kIdTries = 3;
constexpr size_t kPageSize = 512;  // of leases; a scan can pause between two pages

}  // namespace

int64_t LeaseIds::Next(uint64_t wall_ms) {
  uint64_t last = last_.load();
  uint64_t next = 0;
  do {
    next = std::max(last + 1, wall_ms << 8);
  } while (!last_.compare_exchange_weak(last, next));
  // 41 bits of time last until 2039; the sign stays free.
  const uint64_t time = (next >> 8) & ((uint64_t{1} << 41) - 1);
  return static_cast<int64_t>(time << 22 | node_ << 8 | (next & 0xff));
}

LeaseApi::LeaseApi(NodeId self, std::chrono::milliseconds election_timeout, const Parts& parts)
    : self_(self),
      ttl_min_s_((election_timeout.count() * 3 + 1999) / 2000),
      parts_(parts),
      ids_(self) {}

// --- Grant and revoke -------------------------------------------------------------------------

void LeaseApi::Grant(etcdserverpb::LeaseGrantRequest request, const RequestContext& context,
                     Done<etcdserverpb::LeaseGrantResponse> done) {
  Status status;
  if (request.ttl() > store::kLeaseTtlMaxS) status = ErrLeaseTtlTooLarge();
  if (status.ok()) status = parts_.path->CheckWritable();
  if (!status.ok()) return done(std::move(status), {});
  request.set_ttl(std::max(request.ttl(), ttl_min_s_));
  store::SetLeaseOwner(LeaseOwnerFor(context.holder(), self_), &request);
  const auto grant = [this](const auto& admitted, const RequestContext& of_call, auto answer) {
    if (admitted.id() == 0) return GrantWithId(admitted, of_call, kIdTries, std::move(answer));
    parts_.path->Submit(store::CommandType::kLeaseGrant, admitted, of_call, std::move(answer));
  };
  parts_.path->Admit({.has_data = true, .leases = 1}, std::move(request), context, std::move(done),
                     grant);
}

void LeaseApi::GrantWithId(etcdserverpb::LeaseGrantRequest request, const RequestContext& context,
                           int tries, Done<etcdserverpb::LeaseGrantResponse> done) {
  request.set_id(ids_.Next(WallClockMs()));
  // A session keeps the first answer to a request, so that another try would only repeat it.
  if (context.session.present()) tries = 1;
  Done<etcdserverpb::LeaseGrantResponse> when_granted =
      [this, request, context, tries, done = std::move(done)](
          Status status, etcdserverpb::LeaseGrantResponse&& response) {
        if (status.reason() == Reason::kLeaseExists && tries > 1) {
          GrantWithId(request, context, tries - 1, done);
        } else {
          done(std::move(status), std::move(response));
        }
      };
  parts_.path->Submit(store::CommandType::kLeaseGrant, request, context, std::move(when_granted));
}

void LeaseApi::Revoke(etcdserverpb::LeaseRevokeRequest request, const RequestContext& context,
                      Done<etcdserverpb::LeaseRevokeResponse> done) {
  if (Status status = parts_.path->CheckWritable(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  parts_.path->Submit(store::CommandType::kLeaseRevoke, request, context, std::move(done));
}

// --- Questions --------------------------------------------------------------------------------

void LeaseApi::TimeToLive(etcdserverpb::LeaseTimeToLiveRequest request,
                          const RequestContext& context,
                          Done<Large<etcdserverpb::LeaseTimeToLiveResponse>> done) {
  Status status = parts_.path->CheckReadable();
  if (status.ok()) status = parts_.path->CheckVoting();
  if (!status.ok()) {
    done(std::move(status), {});
    return;
  }
  parts_.leases->Find(request.id(),
                      [this, request, origin = ReadOrigin::Of(context),
                       done = std::move(done)](const StatusOr<LeaseStanding>& standing) {
                        if (!standing.ok()) {
                          done(standing.status(), {});
                          return;
                        }
                        etcdserverpb::LeaseTimeToLiveResponse response;
                        response.set_id(request.id());
                        response.set_grantedttl(standing->ttl_s);
                        response.set_ttl(standing->ttl_s == 0 ? -1 : standing->rest_s);
                        if (standing->ttl_s != 0) {
                          ConfirmLease(request.keys(), origin, std::move(response), done);
                          return;
                        }
                        parts_.path->FillCurrentHeader(response.mutable_header());
                        done(Status::Ok(), {std::move(response)});
                      });
}

// Reads the lease and its keys after a barrier. The leader may be ahead of this node. It may also be
// behind, because a follower can apply and acknowledge a revocation first.
void LeaseApi::ConfirmLease(bool with_keys, const ReadOrigin& origin,
                            etcdserverpb::LeaseTimeToLiveResponse response,
                            Done<Large<etcdserverpb::LeaseTimeToLiveResponse>> done) {
  RequestPath::Reading<Large<etcdserverpb::LeaseTimeToLiveResponse>> reading;
  const auto read =
      [this, response = std::move(response)](
          const store::MayGoOn& may_go_on,
          store::EncodedKeys* keys) -> StatusOr<etcdserverpb::LeaseTimeToLiveResponse> {
    etcdserverpb::LeaseTimeToLiveResponse confirmed = response;
    confirmed.mutable_header()->set_revision(parts_.store->revision());
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<store::Lease> lease,
                            parts_.store->FindLease(response.id()));
    if (!lease) {
      confirmed.set_grantedttl(0);
      confirmed.set_ttl(-1);
    } else if (keys != nullptr) {
      RAFTKV_RETURN_IF_ERROR(parts_.store->EncodeLeaseKeys(response.id(), may_go_on, keys));
    }
    return confirmed;
  };
  if (with_keys) {
    reading.scan = read;  // a lease may have any number of keys
    reading.origin = origin;
  } else {
    reading.read = [read] { return read(nullptr, nullptr); };
    reading.origin.holder = origin.holder;
  }
  reading.done = std::move(done);
  parts_.path->Read(/*serializable=*/false, std::move(reading));
}

void LeaseApi::Leases(etcdserverpb::LeaseLeasesRequest /*request*/, const RequestContext& context,
                      Done<Large<etcdserverpb::LeaseLeasesResponse>> done) {
  RequestPath::Reading<Large<etcdserverpb::LeaseLeasesResponse>> reading;
  reading.origin = ReadOrigin::Of(context);
  reading.scan = [this](const store::MayGoOn& may_go_on,
                        store::EncodedKeys*) -> StatusOr<etcdserverpb::LeaseLeasesResponse> {
    etcdserverpb::LeaseLeasesResponse response;
    response.mutable_header()->set_revision(parts_.store->revision());
    std::optional<int64_t> after;
    for (;;) {
      RAFTKV_ASSIGN_OR_RETURN(const std::vector<store::Lease> page,
                              parts_.store->Leases(after, kPageSize));
      for (const store::Lease& lease : page) response.add_leases()->set_id(lease.id);
      if (page.size() < kPageSize) return response;
      after = page.back().id;
      const auto listed = static_cast<size_t>(response.leases_size());
      if (!may_go_on({.keys = listed, .kept = listed * sizeof(etcdserverpb::LeaseStatus)})) {
        return store::ErrReadCancelled();
      }
    }
  };
  reading.done = std::move(done);
  parts_.path->Read(/*serializable=*/false, std::move(reading));
}

}  // namespace raftkv::server
