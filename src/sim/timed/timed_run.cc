#include "sim/timed/timed_run.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "sim/host/hosts.h"
#include "sim/network.h"
#include "sim/timed/processor.h"

namespace raftkv::sim {
namespace {

// Returns a plan with the defaults of raftkvd, and without faults.
Plan TimedPlan(const Scenario& scenario) {
  Plan plan{.seed = scenario.seed, .nodes = scenario.round_trip_ms.size(), .clients = 0};
  plan.node.is_timed = plan.node.raft.defer_commit = plan.node.engine.has_merge_planner = true;
  plan.node.request_timeout_us = 7 * kSecond;
  return plan;
}

// Sends the requests of a scenario, and measures the responses.
class TimedClients {
 public:
  explicit TimedClients(const Scenario& scenario)
      : scenario_(scenario), results_(scenario.groups.size()), served_at_(scenario.groups.size()) {
    world_.network->round_trip_ms = scenario.round_trip_ms;
    world_.make_scheduler = [this](Host* host) {
      return std::make_unique<Processor>(host, scenario_.costs,
                                         std::bind_front(&TimedClients::TakeAnswer, this));
    };
  }

  StatusOr<std::vector<GroupResult>> Run() {
    RAFTKV_RETURN_IF_ERROR(AssignRoles());
    for (size_t group = 0; group < results_.size(); ++group) {
      for (size_t i = 0; i < scenario_.groups[group].clients; ++i) Ask(group, /*asks_again=*/true);
      if (scenario_.groups[group].rate > 0) AskAtRate(group);
    }
    RunFor(scenario_.warmup_seconds);
    std::ranges::fill(results_, GroupResult());
    std::ranges::fill(served_at_, world_.now());
    for (const size_t member : scenario_.failing) hosts_[member]->paused_until = UINT64_MAX / 2;
    RunFor(scenario_.seconds);
    for (size_t group = 0; group < results_.size(); ++group) EndGap(group);
    return results_;
  }

 private:
  struct Request {
    size_t group = 0;
    uint64_t sent_at = 0;
    bool asks_again = false;
  };

  void RunFor(double seconds) { world_.RunFor(static_cast<uint64_t>(seconds * kSecond)); }

  Status AssignRoles() {
    const auto with_learners = [this](const server::ClusterView& view) -> StatusOr<Membership> {
      Membership target = view.membership;
      while (target.learners.size() < scenario_.learners)
        target.learners.insert(target.voters.extract(*target.voters.rbegin()));
      return target;
    };
    for (int attempt = 0; attempt < 20; ++attempt) {
      RunFor(3);
      Host* const leader = hosts_.Leader();
      if (leader == nullptr) continue;
      if (leader != hosts_[0]) {
        leader->TransferLeadership(NodeId(1));
      } else if (leader->node.core().membership().learners.size() < scenario_.learners) {
        leader->Do([&] { leader->node.ChangeMembers(with_learners, [](const auto&) {}); });
      } else {
        return Status::Ok();
      }
    }
    return {Code::kDeadlineExceeded, "member 0 does not become leader: the delays are too long"};
  }

  void AskAtRate(size_t group) {
    Ask(group, /*asks_again=*/false);
    world_.At(static_cast<uint64_t>(std::ceil(kSecond / scenario_.groups[group].rate)),
              [this, group] { AskAtRate(group); });
  }

  void Ask(size_t group, bool asks_again) {
    constexpr size_t kValueBytes = 256;
    constexpr uint64_t kKeys = 10'000;
    const uint64_t id = world_.NewId();
    requests_[id] = {group, world_.now(), asks_again};
    Host* const host = hosts_[scenario_.groups[group].member];
    const auto give = [id, host, writes = scenario_.groups[group].writes] {
      etcdserverpb::PutRequest put;
      put.set_key("k" + std::to_string(id % kKeys));
      if (!writes) return host->node.ReadKey(id, put.key());
      put.mutable_value()->resize(kValueBytes);
      host->node.Write(
          id, store::EncodeCommand(store::CommandType::kPut, id, {}, put.SerializeAsString()));
    };
    dynamic_cast<Processor&>(host->scheduler()).Give(scenario_.costs.request, give);
  }

  void TakeAnswer(const Answer& answer) {
    const Request request = requests_.extract(answer.request).mapped();
    if (answer.status.ok()) {
      results_[request.group].latencies_us.push_back(world_.now() - request.sent_at);
      EndGap(request.group);
    }
    if (request.asks_again) Ask(request.group, true);
  }

  void EndGap(size_t group) {
    results_[group].gap_us = std::max(
        results_[group].gap_us, world_.now() - std::exchange(served_at_[group], world_.now()));
  }

  const Scenario& scenario_;
  World world_{TimedPlan(scenario_), /*trace=*/false};
  const Hosts hosts_{world_.AddSite(0)};
  std::map<uint64_t, Request> requests_;
  std::vector<GroupResult> results_;
  std::vector<uint64_t> served_at_;
};

}  // namespace

StatusOr<std::vector<GroupResult>> RunTimed(const Scenario& scenario) {
  spdlog::set_level(spdlog::level::off);
  try {
    return TimedClients(scenario).Run();
  } catch (const std::runtime_error& failure) {
    return Status(Code::kInternal, failure.what());
  }
}

}  // namespace raftkv::sim
