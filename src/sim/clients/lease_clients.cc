// Clients that hold leases, and the promises that they were given: a lease lives at least for its TTL
// after the request that granted or renewed it.
#include "sim/clients/lease_clients.h"

#include <algorithm>
#include <utility>

#include "sim/clients/rights_client.h"
#include "sim/judges/checker.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kAnswerTimeoutUs = 3 * kSecond;

}  // namespace

void LeaseClients::Start() {
  for (size_t i = 0; i < plan_.lease_holders; ++i) {
    holders_.push_back(std::make_unique<LeaseHolder>());
    LeaseHolder* const holder = holders_.back().get();
    holder->user = UserName(i);
    world_->At(rng_.Below(kSecond), [this, holder] { ActOnLease(holder); });
  }
  if (!holders_.empty()) RenewAtDeposed();
}

// The promises of a leader that does not know of its successor are the hardest to keep. It has only a
// moment to make them.
void LeaseClients::RenewAtDeposed() {
  if (stopped_) return;
  world_->At(100 * kMillisecond, [this] { RenewAtDeposed(); });
  for (Host* host : hosts_) {
    if (!IsDeposed(*host)) continue;
    for (const auto& holder : holders_) {
      // The holder gives the lease up, because a later renewal would hide a broken promise.
      if (holder->id != 0) RenewWhileDeposed(host, std::exchange(holder->id, 0));
    }
  }
}

// Only the last promises reach clearly beyond the TTL with which the successor began.
void LeaseClients::RenewWhileDeposed(Host* host, int64_t id) {
  if (!IsDeposed(*host)) return;
  Renew(&former_holder_, host, id, [this, host, id] {
    world_->At(20 * kMillisecond, [this, host, id] { RenewWhileDeposed(host, id); });
  });
}

bool LeaseClients::IsDeposed(const Host& host) const {
  return hosts_.Runs(host) && host.node.leads() && &host != hosts_.Leader();
}

void LeaseClients::ActOnLease(LeaseHolder* holder) {
  // Often enough to keep the shortest lease, as long as everything works.
  world_->At(rng_.Between(100 * kMillisecond, 800 * kMillisecond),
             [this, holder] { ActOnLease(holder); });
  if (holder->is_busy) return;
  if (holder->id == 0) {
    if (!stopped_) Grant(holder);
    return;
  }
  const uint64_t dice = rng_.Below(100);
  if (stopped_ || dice < 4) {
    holder->id = 0;  // nobody renews it any more, so it must end by itself
  } else if (dice < 8) {
    promises_.erase(holder->id);
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(std::exchange(holder->id, 0));
    WriteForLease(holder, kRevokeCall, revoke,
                  [this, holder, id = revoke.id()](const Answer& answer) {
                    // A slow clock lets a former leader renew for longer than its successor expects.
                    if (answer.status.ok() && plan_.of(Fault::kSkew) == 0) RenewRevoked(holder, id);
                  });
  } else if (dice < 30) {
    etcdserverpb::PutRequest put;
    put.set_key("k" + std::to_string(rng_.Below(plan_.keys + 2)));
    put.set_value(requests_->NewValue() + "leased");
    put.set_lease(holder->id);
    WriteForLease(holder, kPutCall, put, [](const Answer&) {});
  } else {
    Renew(holder, hosts_.Any(&rng_), holder->id);
  }
}

void LeaseClients::Grant(LeaseHolder* holder) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(static_cast<int64_t>(world_->NewId()) * (rng_.Percent(20) ? -1 : 1));
  grant.set_ttl(static_cast<int64_t>(rng_.Between(2, 6)));
  WriteForLease(holder, kGrantCall, grant,
                [this, holder, grant, asked = world_->now()](const Answer& answer) {
                  if (!answer.status.ok()) return;
                  holder->id = grant.id();
                  Promise(grant.id(), asked, grant.ttl());
                });
}

void LeaseClients::WriteForLease(LeaseHolder* holder, std::string_view path,
                                 const google::protobuf::MessageLite& body, Requests::Done done) {
  Host* const host = hosts_.Any(&rng_);
  const uint64_t request = Expect(holder, std::move(done));
  hosts_.On(host, world_->Latency(), [=, bytes = body.SerializeAsString()] {
    host->node.Call({request, path, bytes, holder->user});
  });
}

void LeaseClients::Renew(LeaseHolder* holder, Host* host, int64_t id,
                         const std::function<void()>& renewed) {
  const uint64_t asked = world_->now();
  const uint64_t request = Expect(holder, [this, holder, id, asked, renewed](const Answer& answer) {
    if (!answer.status.ok()) return;
    if (answer.lease_ttl_s > 0) {
      Promise(id, asked, answer.lease_ttl_s);
      if (renewed) renewed();
      return;
    }
    holder->id = 0;
    const auto promise = promises_.find(id);
    if (promise != promises_.end() && world_->now() < promise->second) {
      throw Violation("the lease " + std::to_string(id) + " was said to be over before its time");
    }
  });
  hosts_.On(host, world_->Latency(), [host, request, id] { host->node.RenewLease(request, id); });
}

void LeaseClients::RenewRevoked(LeaseHolder* holder, int64_t id) {
  Host* const host = hosts_.Any(&rng_);
  const uint64_t request = Expect(holder, [id](const Answer& answer) {
    if (answer.status.ok() && answer.lease_ttl_s > 0) {
      throw Violation("the lease " + std::to_string(id) + " was renewed after its revocation");
    }
  });
  hosts_.On(host, world_->Latency(), [host, request, id] { host->node.RenewLease(request, id); });
}

// Returns the number of a request whose answer `done` gets, if there is one in time.
uint64_t LeaseClients::Expect(LeaseHolder* holder, Requests::Done done) {
  holder->is_busy = true;
  const uint64_t request =
      requests_->Expect([holder, done = std::move(done)](const Answer& answer) {
        holder->is_busy = false;
        done(answer);
      });
  world_->At(kAnswerTimeoutUs, [this, holder, request] {
    if (requests_->Forget(request)) holder->is_busy = false;
  });
  return request;
}

// Counts from when the client asked, and allows for clocks that run too fast: the TTL is measured by
// the clock of one leader, and a former leader may renew leases for another election timeout.
void LeaseClients::Promise(int64_t id, uint64_t asked, int64_t ttl_s) {
  const uint64_t skew = plan_.of(Fault::kSkew);
  const auto timeout_us =
      static_cast<uint64_t>(std::chrono::microseconds(plan_.node.lease.election_timeout).count());
  const uint64_t lasts = static_cast<uint64_t>(ttl_s) * kSecond * (100 - skew) / 100;
  const uint64_t unsure = 2 * timeout_us * skew / 100 + 2 * kMillisecond;
  uint64_t& until = promises_[id];
  until = std::max(until, asked + lasts - std::min(lasts, unsure));
}

void LeaseClients::CheckEnded(const std::vector<int64_t>& ids) {
  for (const int64_t id : ids) {
    ++world_->summary.leases_ended;
    const auto promise = promises_.find(id);
    if (promise == promises_.end()) continue;
    if (world_->now() < promise->second) {
      throw Violation("the lease " + std::to_string(id) + " ended " +
                      std::to_string((promise->second - world_->now()) / kMillisecond) +
                      " ms before its time");
    }
    promises_.erase(promise);
  }
}

}  // namespace raftkv::sim
