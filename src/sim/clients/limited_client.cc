#include "sim/clients/limited_client.h"

#include <utility>

#include <fmt/core.h>

#include "election.pb.h"
#include "rules.pb.h"
#include "sim/judges/checker.h"

namespace raftkv::sim {
namespace {

constexpr uint64_t kConnection = 100;
constexpr std::string_view kRuleCall = "/raftkvpb.Rules/Change";
constexpr uint64_t kLeaseSeconds = 6;

void Ignore(const Answer&) {}

raftkvpb::RuleChange QuotaOn(const std::string& name, uint64_t keys_max) {
  raftkvpb::RuleChange change;
  change.mutable_rule()->mutable_quota()->set_prefix(name + "/");
  change.mutable_rule()->mutable_quota()->set_max_keys(keys_max);
  return change;
}

}  // namespace

void LimitedClient::Start() {
  if (world_->plan().has_limits) world_->At(rng_.Below(kSecond), [this] { BeginRound(); });
}

void LimitedClient::Call(const Round& round, std::string_view path,
                         const google::protobuf::MessageLite& body, Requests::Done done) {
  const ClientCall call{.request = requests_->Expect(std::move(done)),
                        .path = path,
                        .body = body.SerializeAsString(),
                        .connection = kConnection};
  hosts_.On(round.host, 0, [host = round.host, call] { host->node.Call(call); });
}

void LimitedClient::BeginRound() {
  if (is_stopped_) return;
  world_->At(rng_.Between(kSecond, 4 * kSecond), [this] { BeginRound(); });
  const uint64_t id = world_->NewId();
  const auto round = std::make_shared<Round>(Round{.host = hosts_.Any(&rng_),
                                                   .name = fmt::format("q{}", id),
                                                   .lease = static_cast<int64_t>(id),
                                                   .keys_max = rng_.Between(1, 12),
                                                   .began_at = world_->now()});
  if (rng_.Percent(30)) LimitRate(*round);
  if (rng_.Percent(20)) TakeMemory(hosts_.Any(&rng_));
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(round->lease);
  grant.set_ttl(kLeaseSeconds);
  Call(*round, kGrantCall, grant, [this, round](const Answer& granted) {
    if (!granted.status.ok()) return;
    Call(*round, kRuleCall, QuotaOn(round->name, round->keys_max),
         [this, round](const Answer& set) {
           if (set.status.ok()) SendWrites(round);
         });
  });
}

void LimitedClient::LimitRate(const Round& round) {
  raftkvpb::RuleChange change;
  raftkvpb::ClientLimit* const limit = change.mutable_rule()->mutable_client_limit();
  limit->set_kind(raftkvpb::ClientLimit::ADDRESS);
  limit->set_name(FrontEnd::HostOf(kConnection, 1));
  limit->set_requests_per_second(rng_.Between(3, 20));
  change.set_remove(rng_.Percent(30));
  Call(round, kRuleCall, change, Ignore);
}

// As a crowd of connections does, for a moment.
void LimitedClient::TakeMemory(Host* host) {
  hosts_.On(host, rng_.Below(kSecond), [host, for_us = rng_.Below(300 * kMillisecond)] {
    MemoryBudget* const memory = &host->node.memory();
    const auto bytes = static_cast<int64_t>(memory->limit_bytes());
    memory->Add(MemoryBudget::kClients, bytes);
    host->Later(for_us, [memory, bytes] { memory->Add(MemoryBudget::kClients, -bytes); });
  });
}

void LimitedClient::SendWrites(const SharedRound& round) {
  round->unanswered = rng_.Between(3, 16);
  for (uint64_t i = 0; i < round->unanswered; ++i) {
    const bool deletes = rng_.Percent(20);
    const auto take_answer = [this, round, deletes](const Answer& answer) {
      round->keys_put += !deletes && answer.status.ok();
      // Once the lease may have ended, its keys may have made room.
      const bool is_in_time = world_->now() < round->began_at + kLeaseSeconds * kSecond / 2;
      if (round->keys_put > round->keys_max && is_in_time) {
        throw Violation(fmt::format("{} keys were put under a quota of {} on {}/", round->keys_put,
                                    round->keys_max, round->name));
      }
      if (--round->unanswered == 0) EndRound(round);
    };
    if (deletes) {
      // Its keys are counted first, so the next put could overtake it.
      etcdserverpb::DeleteRangeRequest remove;
      remove.set_key("p");
      remove.set_range_end("q");
      Call(*round, kDeleteCall, remove, take_answer);
    } else {
      etcdserverpb::PutRequest put;
      put.set_key(fmt::format("{}/{}", round->name, i));
      put.set_value(requests_->NewValue());
      put.set_lease(round->lease);
      Call(*round, kPutCall, put, take_answer);
    }
  }
}

void LimitedClient::EndRound(const SharedRound& round) {
  v3electionpb::LeaderRequest question;
  question.set_name(round->name);
  Call(*round, "/v3electionpb.Election/Leader", question, [this, round](const Answer& answer) {
    CheckLeader(*round, answer);
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(round->lease);
    if (rng_.Percent(70)) Call(*round, kRevokeCall, revoke, Ignore);
    raftkvpb::RuleChange change = QuotaOn(round->name, round->keys_max);
    change.set_remove(true);
    Call(*round, kRuleCall, change, Ignore);
  });
}

void LimitedClient::CheckLeader(const Round& round, const Answer& answer) {
  const bool is_in_time = world_->now() < round.began_at + kLeaseSeconds * kSecond / 2;
  // That is the code of "no leader". Other errors say nothing about the election.
  const bool is_answered = answer.status.ok() || answer.status.code() == Code::kUnknown;
  if (round.keys_put == 0 || !is_in_time || !is_answered) return;
  v3electionpb::LeaderResponse response;
  if (!response.ParseFromString(answer.response) ||
      !response.kv().key().starts_with(round.name + "/"))
    throw Violation("the election " + round.name + " has candidates, but names none as its leader");
  ++world_->summary.leaders_named;
}

}  // namespace raftkv::sim
