#include "sim/sickness/sickness.h"

#include <fmt/core.h>

#include <algorithm>

namespace raftkv::sim::sickness {
namespace {

Cluster* ClusterOfRunning(const Host& host) {
  if (!host.runs()) throw Stuck(host.name() + " does not run");
  return host.cluster();
}

}  // namespace

void Sickness::Start() {
  if (world_->plan().of(Fault::kIllness) == 0) return;
  world_->At(is_judged_ ? 10 * kSecond : rng_.Below(10 * kSecond), [this] { NextSpell(); });
  if (!is_judged_) return;
  world_->At(4 * kSecond, [this] {
    for (Host* host : hosts_) {
      UseKeys(host);
      KeepLease(host);
    }
    Check();
  });
}

void Sickness::NextSpell() {
  const uint64_t length_us = rng_.Between(is_judged_ ? 14 * kSecond : kSecond, 15 * kSecond);
  world_->At(length_us, [this] { NextSpell(); });
  if (world_->is_calm) return;
  const bool is_ill = ++spells_ % 2 == 1 && !(is_judged_ && is_done());
  const Host* const leader = hosts_.Leader();
  if (is_judged_ && leader == nullptr) throw Stuck("there is no leader");
  Illness& illness = world_->illness;
  illness =
      is_ill ? DrawIllness(&rng_, hosts_.size(), leader != nullptr ? leader->flags.id : NodeId(1))
             : Illness();
  illness.ends_at = world_->now() + length_us;
  world_->Trace(ToString(illness));
  if (is_ill) world_->Count(Fault::kIllness);
  if (is_judged_) judge_.Begin(illness, world_->now(), leader->cluster()->checker.leaders());
  for (int range = 0; range < 2; ++range) Overload(range, /*deletes=*/false);
}

// Each of these writes takes over a second to apply, and the next one waits behind it.
void Sickness::Overload(int range, bool deletes) {
  Host* const leader = hosts_.Leader();
  if (leader == nullptr || !leader->Suffers(Illness::Part::kProcessor)) return;
  Requests& requests = leader->cluster()->requests;
  const auto go_on = [=, this](const Answer& answer) {
    if (answer.status.ok()) Overload(range, !deletes);
  };
  if (deletes) {
    etcdserverpb::DeleteRangeRequest remove;
    remove.set_key(fmt::format("c{}/", range));
    remove.set_range_end(fmt::format("c{}0", range));
    return requests.Call(leader, kDeleteCall, remove, go_on);
  }
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 200; ++i) {
    etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
    put->set_key(fmt::format("c{}/{}", range, i));
    put->set_value(requests.NewValue());
  }
  requests.Call(leader, kTxnCall, txn, go_on);
}

// --- The judged clients ---------------------------------------------------------------------------

void Sickness::Check() {
  if (is_done()) return;
  world_->At(20 * kMillisecond, [this] { Check(); });
  for (const Host* host : hosts_)
    judge_.Check(host->node, world_->now(), ClusterOfRunning(*host)->checker.leaders());
}

void Sickness::UseKeys(Host* host) {
  if (is_done()) return;
  world_->At(rng_.Between(100, 400) * kMillisecond, [this, host] { UseKeys(host); });
  Cluster* const cluster = ClusterOfRunning(*host);
  const Finished asked{.is_read = rng_.Percent(25),
                       .key = "j",
                       .value = cluster->requests.NewValue() + std::string(200, '.'),
                       .floor = answered_revision_,
                       .node = host->position() + 1};
  const uint64_t request =
      cluster->requests.Expect([this, cluster, done = asked](const Answer& answer) mutable {
        judge_.OnAnswered(answer);
        if (answer.status.ok()) {
          if (done.is_read) done.value = answer.value;
          done.revision = answer.revision;
          cluster->checker.OnFinished(done);
          answered_revision_ = std::max(answered_revision_, answer.revision);
        } else if (!done.is_read && answer.status.code() != Code::kOutcomeUnknown) {
          cluster->checker.NeverApplied(done.value.value_or(""));
        }
      });
  judge_.OnAsked(host->node.id(), request, world_->now());
  host->Do([&] {
    if (asked.is_read) return host->node.ReadKey(request, asked.key);
    etcdserverpb::PutRequest put;
    put.set_key(asked.key);
    put.set_value(asked.value.value_or(""));
    host->node.Call({request, kPutCall, put.SerializeAsString()});
  });
}

// Renews as often as etcd's client does.
void Sickness::KeepLease(Host* host) {
  if (is_done()) return;
  world_->At(AvailabilityJudge::kLeaseSeconds * kSecond / 3, [this, host] { KeepLease(host); });
  Requests& requests = ClusterOfRunning(*host)->requests;
  if (const int64_t lease = leases_[host]; lease != 0) {
    const uint64_t request = requests.Expect([this, host, lease](const Answer& answer) {
      if (!answer.status.ok() || leases_[host] != lease) return;
      judge_.OnRenewed(host->node.id(), answer.lease_ttl_s, world_->now());
      if (answer.lease_ttl_s == 0) leases_[host] = 0;
    });
    return host->Do([&] { host->node.RenewLease(request, lease); });
  }
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(static_cast<int64_t>(world_->NewId()));
  grant.set_ttl(AvailabilityJudge::kLeaseSeconds);
  requests.Call(host, kGrantCall, grant, [this, host, grant](const Answer& answer) {
    if (answer.status.ok()) leases_[host] = grant.id();
  });
}

}  // namespace raftkv::sim::sickness
