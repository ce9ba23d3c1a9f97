// Clients that hold leases, and the promises that they were given: a lease lives at least for its TTL
// after the request that granted or renewed it.
#include <algorithm>
#include <utility>

#include "sim/host.h"
#include "sim/units.h"
#include "store/records/command.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kAnswerTimeoutUs = 3 * kSecond;

}  // namespace

void Cluster::StartLeaseHolders() {
  for (size_t i = 0; i < plan_.lease_holders; ++i) {
    lease_holders_.push_back(std::make_unique<LeaseHolder>());
    LeaseHolder* const holder = lease_holders_.back().get();
    holder->user = UserName(i);
    At(lease_rng_.Below(kSecond), [this, holder] { ActOnLease(holder); });
  }
}

void Cluster::ActOnLease(LeaseHolder* holder) {
  // Often enough to keep the shortest lease, as long as everything works.
  At(lease_rng_.Between(100 * kMillisecond, 800 * kMillisecond),
     [this, holder] { ActOnLease(holder); });
  if (holder->is_busy) return;
  if (holder->id == 0) {
    if (!clients_stop_) Grant(holder);
    return;
  }
  const uint64_t dice = lease_rng_.Below(100);
  if (clients_stop_ || dice < 4) {
    holder->id = 0;  // nobody renews it any more, so it must end by itself
  } else if (dice < 8) {
    lease_promises_.erase(holder->id);
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(std::exchange(holder->id, 0));
    WriteForLease(holder, store::CommandType::kLeaseRevoke, revoke, [](const Answer&) {});
  } else if (dice < 30) {
    etcdserverpb::PutRequest put;
    put.set_key("k" + std::to_string(lease_rng_.Below(plan_.keys + 2)));
    put.set_value("v" + std::to_string(++last_value_) + "-leased");
    put.set_lease(holder->id);
    WriteForLease(holder, store::CommandType::kPut, put, [](const Answer&) {});
  } else {
    Renew(holder);
  }
}

void Cluster::Grant(LeaseHolder* holder) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(lease_rng_.Percent(20) ? -++last_lease_ : ++last_lease_);
  grant.set_ttl(static_cast<int64_t>(lease_rng_.Between(2, 6)));
  WriteForLease(holder, store::CommandType::kLeaseGrant, grant,
                [this, holder, grant, asked = now_](const Answer& answer) {
                  if (!answer.status.ok()) return;
                  holder->id = grant.id();
                  Promise(grant.id(), asked, grant.ttl());
                });
}

void Cluster::WriteForLease(LeaseHolder* holder, store::CommandType type,
                            const google::protobuf::MessageLite& body,
                            std::function<void(const Answer&)> done) {
  Host* const host = AnyHost(&lease_rng_);
  const uint64_t request = Expect(holder, std::move(done));
  On(host, Latency(), [=, this, bytes = body.SerializeAsString()] {
    WriteAs(host, holder->user, request, type, {}, bytes);
  });
}

void Cluster::Renew(LeaseHolder* holder) {
  Host* const host = AnyHost(&lease_rng_);
  const int64_t id = holder->id;
  const uint64_t request = Expect(holder, [this, holder, id, asked = now_](const Answer& answer) {
    if (!answer.status.ok()) return;
    if (answer.lease_ttl_s > 0) {
      Promise(id, asked, answer.lease_ttl_s);
      return;
    }
    holder->id = 0;
    const auto promise = lease_promises_.find(id);
    if (promise != lease_promises_.end() && now_ < promise->second) {
      throw Violation("the lease " + std::to_string(id) + " was said to be over before its time");
    }
  });
  On(host, Latency(), [host, request, id] { host->node.RenewLease(request, id); });
}

// Returns the number of a request whose answer `done` gets, if there is one in time.
uint64_t Cluster::Expect(LeaseHolder* holder, std::function<void(const Answer&)> done) {
  const uint64_t request = ++last_request_;
  holder->is_busy = true;
  requests_[request] = [holder, done = std::move(done)](const Answer& answer) {
    holder->is_busy = false;
    done(answer);
  };
  At(kAnswerTimeoutUs, [this, holder, request] {
    if (requests_.erase(request) > 0) holder->is_busy = false;
  });
  return request;
}

// Counts from when the client asked, and allows for clocks that run too fast: the TTL is measured by
// the clock of one leader, and a former leader may renew leases for another election timeout.
void Cluster::Promise(int64_t id, uint64_t asked, int64_t ttl_s) {
  const uint64_t skew = plan_.of(Fault::kSkew);
  const auto timeout_us =
      static_cast<uint64_t>(std::chrono::microseconds(plan_.node.lease.election_timeout).count());
  const uint64_t lasts = static_cast<uint64_t>(ttl_s) * kSecond * (100 - skew) / 100;
  const uint64_t unsure = 2 * timeout_us * skew / 100 + 2 * kMillisecond;
  uint64_t& until = lease_promises_[id];
  until = std::max(until, asked + lasts - std::min(lasts, unsure));
}

// Leases whose end was applied somewhere for the first time.
void Cluster::CheckEndedLeases() {
  for (const int64_t id : checker_.TakeEndedLeases()) {
    ++summary_.leases_ended;
    const auto promise = lease_promises_.find(id);
    if (promise == lease_promises_.end()) continue;
    if (now_ < promise->second) {
      throw Violation("the lease " + std::to_string(id) + " ended " +
                      std::to_string((promise->second - now_) / kMillisecond) +
                      " ms before its time");
    }
    lease_promises_.erase(promise);
  }
}

}  // namespace raftkv::sim
