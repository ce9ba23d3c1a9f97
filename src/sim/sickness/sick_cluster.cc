#include "sim/sickness/sick_cluster.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "sim/units.h"
#include "store/records/command.h"

namespace raftkv::sim::sickness {
namespace {

using Part = Illness::Part;

constexpr int kIllnesses = 3;
constexpr uint64_t kSpellUs = 14 * kSecond;

Membership DrawVoters(Rng* rng) {
  Membership membership;
  for (uint64_t id = rng->Percent(70) ? 3 : 5; id > 0; --id) membership.voters.insert(NodeId(id));
  return membership;
}

}  // namespace

SickCluster::SickCluster(const Plan& plan, bool trace)
    : trace_(trace), rng_(plan.seed), membership_(DrawVoters(&rng_)), checker_(membership_) {
  SeedRocksDb(static_cast<uint32_t>(rng_.Next()));
  NodeOptions options;
  options.raft.defer_commit = true;
  options.raft.store_idle_commit = true;
  options.raft.cache_bytes_max = 1000;  // each check of the invariants goes through the cache
  options.request_timeout_us = 7 * kSecond;
  for (const NodeId id : membership_.voters) {
    members_.push_back({std::make_unique<SimNode>(id, options, rng_.Next(), &checker_)});
  }
}

RunSummary SickCluster::Run() {
  for (Member& member : members_) {
    member.node->clock().steady = now_ += rng_.Below(100 * kMillisecond);
    const Status started = member.node->Start(membership_);
    if (!started.ok()) throw Crashed(started.ToString());
  }
  for (Member& member : members_) {
    UseKeys(&member);
    KeepLease(&member);
  }
  RunSpell({});
  for (int i = 0; i < kIllnesses; ++i) {
    for (const Illness& spell : {DrawIllness(&rng_, members_.size(), Leader()), Illness()}) {
      judge_.Begin(spell, now_, checker_.leaders());
      RunSpell(spell);
    }
  }
  return summary();
}

RunSummary SickCluster::summary() const {
  RunSummary summary = summary_;
  summary.micros = now_;
  summary.acknowledged = checker_.acknowledged();
  summary.leaders = checker_.leaders();
  return summary;
}

void SickCluster::At(uint64_t delay_us, std::function<void()> run) {
  events_.emplace(now_ + delay_us, std::move(run));
}

void SickCluster::RunSpell(const Illness& illness) {
  Trace(ToString(illness));
  illness_ = illness;
  spell_ends_at_ = now_ + kSpellUs + rng_.Below(kSecond);
  for (Member& member : members_) {
    member.node->set_applying_reads(illness.Hits(member.node->id(), Part::kReads));
  }
  while (events_.begin()->first < spell_ends_at_) {
    const auto event = events_.extract(events_.begin());
    now_ = event.key();
    summary_.hash = Mix(summary_.hash, now_);
    ++summary_.steps;
    event.mapped()();
  }
}

void SickCluster::Trace(const std::string& event) const {
  if (trace_) std::printf("%12.6f %s\n", static_cast<double>(now_) / 1e6, event.c_str());
}

NodeId SickCluster::Leader() const {
  const NodeId leader = members_.front().node->core().leader();
  if (leader.none()) throw Stuck("all are well, but there is no leader");
  return leader;
}

// --- Nodes, disks and links -------------------------------------------------------------------

void SickCluster::Do(Member* member, const std::function<void(SimNode&)>& input) {
  SimNode& node = *member->node;
  node.clock() = {now_, now_};
  input(node);
  node.Report();
  while (node.HasLeaseWork()) node.WorkOnLeases();
  while (node.HasBackgroundWork()) node.RunBackgroundWork();
  for (Packet& packet : node.TakeOutbox()) Send(std::move(packet));
  for (const Answer& answer : node.TakeAnswers())
    expected_.extract(answer.request).mapped()(answer);
  if (node.HasLogWork()) {
    UseDisk(member, illness_.Hits(node.id(), Part::kLog), &member->is_syncing, &SimNode::WriteLog);
  }
  if (node.HasApplyWork()) {
    const bool is_ill =
        illness_.Hits(node.id(), Part::kApply) || illness_.Hits(node.id(), Part::kReads);
    UseDisk(member, is_ill, &member->is_applying, [](SimNode& applier) {
      while (applier.HasApplyWork()) applier.ApplySome();
    });
  }
  const uint64_t at = std::max(now_ + 1, node.wake_at());
  if (std::exchange(member->wake_at, at) != at) {
    At(at - now_, [this, member, at] {
      if (member->wake_at == at) Do(member, &SimNode::Wake);
    });
  }
  if (const server::Health health = node.health();
      std::exchange(member->traced, health) != health) {
    Trace(node.name() + " is " + std::string(NameOf(health.state)) + ": " +
          std::string(NameOf(health.cause)));
  }
  judge_.Check(node, now_, checker_.leaders());
}

void SickCluster::UseDisk(Member* member, bool is_ill, bool* is_busy,
                          std::function<void(SimNode&)> work) {
  if (std::exchange(*is_busy, true)) return;
  const uint64_t delay_us = is_ill ? std::min(illness_.delay_us, spell_ends_at_ - now_) : 0;
  At(delay_us + rng_.Between(100, 5000), [this, member, is_busy, work = std::move(work)] {
    *is_busy = false;
    Do(member, work);
  });
}

void SickCluster::Send(Packet packet) {
  ++summary_.messages;
  if (illness_.Hits(packet.from, Part::kOutgoing) || illness_.Hits(packet.to, Part::kIncoming))
    return;
  Member* const to = &members_[packet.to.value() - 1];
  uint64_t leaves_at = now_;
  const auto* message = std::get_if<raft::Message>(&packet.body);
  const auto* append = message ? std::get_if<raft::AppendRequest>(&message->body) : nullptr;
  // As between real members, only entries wait behind entries.
  if (append != nullptr && illness_.Hits(packet.to, Part::kBandwidth)) {
    leaves_at = std::max(now_, to->link_free_at);
    for (const Entry& entry : append->entries) {
      leaves_at += EntryBytes(entry) * kSecond / illness_.bytes_per_second;
    }
    to->link_free_at = leaves_at = std::min(leaves_at, spell_ends_at_);
  }
  At(leaves_at - now_ + kMillisecond, [this, to, packet = std::move(packet)] {
    Do(to, [&packet](SimNode& node) { node.Receive(packet); });
  });
}

// --- Clients ----------------------------------------------------------------------------------

uint64_t SickCluster::Expect(OnAnswer on_answer) {
  expected_[++last_request_] = std::move(on_answer);
  return last_request_;
}

void SickCluster::UseKeys(Member* member) {
  At(rng_.Between(100, 400) * kMillisecond, [this, member] { UseKeys(member); });
  const NodeId id = member->node->id();
  const Finished asked{.is_read = rng_.Percent(25),
                       .key = "k",
                       .value = std::to_string(last_request_) + std::string(200, '.'),
                       .floor = answered_revision_,
                       .node = id.value()};
  const uint64_t request = Expect([this, done = asked](const Answer& answer) mutable {
    judge_.OnAnswered(answer);
    if (answer.status.ok()) {
      if (done.is_read) done.value = answer.value;
      done.revision = answer.revision;
      checker_.OnFinished(done);
      answered_revision_ = std::max(answered_revision_, answer.revision);
    } else if (!done.is_read && answer.status.code() != Code::kOutcomeUnknown) {
      checker_.NeverApplied(done.value.value_or(""));
    }
  });
  judge_.OnAsked(id, request, now_);
  Do(member, [&](SimNode& node) {
    if (asked.is_read) return node.ReadKey(request, asked.key);
    etcdserverpb::PutRequest put;
    put.set_key(asked.key);
    put.set_value(asked.value.value_or(""));
    node.Write(request, store::EncodeCommand(store::CommandType::kPut, request, {},
                                             put.SerializeAsString()));
  });
}

// Renews as often as etcd's client does.
void SickCluster::KeepLease(Member* member) {
  At(AvailabilityJudge::kLeaseSeconds * kSecond / 3, [this, member] { KeepLease(member); });
  if (member->lease != 0) {
    const uint64_t request = Expect([this, member, lease = member->lease](const Answer& answer) {
      if (!answer.status.ok() || member->lease != lease) return;
      judge_.OnRenewed(member->node->id(), answer.lease_ttl_s, now_);
      if (answer.lease_ttl_s == 0) member->lease = 0;
    });
    return Do(member, [&](SimNode& node) { node.RenewLease(request, member->lease); });
  }
  const uint64_t request = Expect([member](const Answer& answer) {
    if (answer.status.ok()) member->lease = static_cast<int64_t>(answer.request);
  });
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(static_cast<int64_t>(request));
  grant.set_ttl(AvailabilityJudge::kLeaseSeconds);
  Do(member, [&](SimNode& node) {
    node.Write(request, store::EncodeCommand(store::CommandType::kLeaseGrant, request, {},
                                             grant.SerializeAsString()));
  });
}

}  // namespace raftkv::sim::sickness
