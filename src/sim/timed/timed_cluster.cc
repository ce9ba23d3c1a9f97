#include "sim/timed/timed_cluster.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <utility>

#include "sim/node/node.h"
#include "sim/units.h"
#include "store/records/command.h"

namespace raftkv::sim {
namespace {

constexpr size_t kTimedValueBytes = 256;
constexpr uint64_t kTimedKeys = 10'000;
// A turn of the processor takes at most so many inputs, as a real node reads its sockets in parts.
constexpr size_t kTurnInputsMax = 256;

// Returns the defaults of raftkvd.
NodeOptions TimedNodeOptions() {
  NodeOptions options;
  options.is_timed = true;
  options.raft.defer_commit = true;
  options.request_timeout_us = 7 * kSecond;
  return options;
}

class TimedCluster {
 public:
  explicit TimedCluster(const Scenario& scenario)
      : scenario_(scenario),
        costs_(scenario.costs),
        rng_(scenario.seed),
        results_(scenario.groups.size()),
        served_at_(scenario.groups.size()) {}

  StatusOr<std::vector<GroupResult>> Run() {
    RAFTKV_RETURN_IF_ERROR(StartMembers());
    RAFTKV_RETURN_IF_ERROR(ElectFirstMember());
    for (size_t group = 0; group < results_.size(); ++group) {
      for (size_t i = 0; i < scenario_.groups[group].clients; ++i) Ask(group, /*asks_again=*/true);
      if (scenario_.groups[group].rate > 0) AskAtRate(group);
    }
    RunFor(scenario_.warmup_seconds);
    std::ranges::fill(results_, GroupResult());
    std::ranges::fill(served_at_, now_);
    for (const size_t member : scenario_.failing) members_[member].has_failed = true;
    RunFor(scenario_.seconds);
    for (size_t group = 0; group < results_.size(); ++group) EndGap(group);
    return results_;
  }

 private:
  struct Input {
    double cost_us = 0;
    std::function<void(SimNode&)> give;
  };
  struct Member {
    std::unique_ptr<SimNode> node;
    std::deque<Input> inputs;
    bool is_working = false;
    bool is_syncing = false;
    bool has_failed = false;
    uint64_t wake_at = 0;
  };
  struct Request {
    size_t group = 0;
    uint64_t sent_at = 0;
    bool asks_again = false;
  };

  void After(double delay_us, std::function<void()> run) {
    events_.emplace(now_ + static_cast<uint64_t>(std::ceil(delay_us)), std::move(run));
  }

  void RunFor(double seconds) {
    const uint64_t end = now_ + static_cast<uint64_t>(seconds * kSecond);
    while (!events_.empty() && events_.begin()->first <= end) {
      const auto event = events_.extract(events_.begin());
      now_ = event.key();
      event.mapped()();
    }
    now_ = end;
  }

  Status StartMembers() {
    members_ = std::vector<Member>(scenario_.round_trip_ms.size());
    Membership all;
    for (size_t id = 1; id <= members_.size(); ++id) {
      (id + scenario_.learners > members_.size() ? all.learners : all.voters).insert(NodeId(id));
    }
    for (size_t i = 0; i < members_.size(); ++i) {
      members_[i].node =
          std::make_unique<SimNode>(NodeId(i + 1), TimedNodeOptions(), rng_.Next(), &nobody_);
      // Members that started at the same instant would tick together, and split more votes.
      members_[i].node->clock().steady = now_ += rng_.Below(100 * kMillisecond);
      RAFTKV_RETURN_IF_ERROR(members_[i].node->Start(all));
    }
    for (Member& member : members_) Give(&member, {});
    return Status::Ok();
  }

  Status ElectFirstMember() {
    for (int attempt = 0; attempt < 20; ++attempt) {
      RunFor(3);
      for (Member& member : members_) {
        if (member.node->core().role() != raft::Role::kLeader) continue;
        if (&member == &members_[0]) return Status::Ok();
        Give(&member, {0, [](SimNode& node) { node.TransferLeadership(NodeId(1)); }});
      }
    }
    return {Code::kDeadlineExceeded, "member 0 does not become leader: the delays are too long"};
  }

  void Give(Member* member, Input input) {
    member->inputs.push_back(std::move(input));
    if (!std::exchange(member->is_working, true)) After(0, [this, member] { Work(member); });
  }

  // Runs one turn of the member's processor. What comes of it leaves at the end of the turn.
  void Work(Member* member) {
    if (member->has_failed) return;
    SimNode& node = *member->node;
    node.clock() = {now_, now_};
    double cost_us = 1;
    for (size_t i = 0; i < kTurnInputsMax && !member->inputs.empty(); ++i) {
      const Input& input = member->inputs.front();
      cost_us += input.cost_us;
      if (input.give) input.give(node);
      member->inputs.pop_front();
    }
    node.Wake();
    cost_us += Apply(&node);
    std::vector<Packet> packets = node.TakeOutbox();
    for (const Packet& packet : packets) cost_us += CostToSend(packet);
    After(cost_us, [this, member, packets = std::move(packets), answers = node.TakeAnswers()] {
      Send(packets);
      for (const Answer& answer : answers) TakeAnswer(answer);
      EndTurn(member);
    });
  }

  // Applies what is committed, and returns the cost.
  double Apply(SimNode* node) const {
    const uint64_t before = node->store().applied().position.index.value();
    while (node->HasApplyWork()) {
      node->ApplySome();
      node->ReportApplied();
      node->Wake();
    }
    while (node->HasBackgroundWork()) node->RunBackgroundWork();
    return costs_.entry *
           static_cast<double>(node->store().applied().position.index.value() - before);
  }

  void EndTurn(Member* member) {
    if (!member->is_syncing && member->node->HasLogWork()) Sync(member);
    member->is_working = !member->inputs.empty();
    if (member->is_working) return Work(member);
    const uint64_t at = std::max(now_, member->node->wake_at());
    if (std::exchange(member->wake_at, at) == at) return;
    events_.emplace(at, [this, member, at] {
      if (member->wake_at == at) Give(member, {});
    });
  }

  void Sync(Member* member) {
    member->is_syncing = true;
    member->node->WriteLog();
    After(costs_.sync, [this, member, packets = member->node->TakeOutbox()] {
      Send(packets);
      Give(member, {costs_.message * static_cast<double>(packets.size()), [member](SimNode& node) {
                      member->is_syncing = false;
                      node.Report();
                    }});
    });
  }

  double CostToSend(const Packet& packet) const {
    const auto* message = std::get_if<raft::Message>(&packet.body);
    const auto* append =
        message == nullptr ? nullptr : std::get_if<raft::AppendRequest>(&message->body);
    return costs_.message +
           costs_.copy * static_cast<double>(append == nullptr ? 0 : append->entries.size());
  }

  void Send(const std::vector<Packet>& packets) {
    for (const Packet& packet : packets) {
      const size_t to = packet.to.value() - 1;
      After(scenario_.round_trip_ms[packet.from.value() - 1][to] * kMillisecond / 2, [this, to,
                                                                                      packet] {
        Give(&members_[to], {costs_.message, [packet](SimNode& node) { node.Receive(packet); }});
      });
    }
  }

  void AskAtRate(size_t group) {
    Ask(group, /*asks_again=*/false);
    After(kSecond / scenario_.groups[group].rate, [this, group] { AskAtRate(group); });
  }

  void Ask(size_t group, bool asks_again) {
    const uint64_t id = ++last_request_;
    requests_[id] = {group, now_, asks_again};
    const auto give = [id, writes = scenario_.groups[group].writes](SimNode& node) {
      etcdserverpb::PutRequest put;
      put.set_key("k" + std::to_string(id % kTimedKeys));
      if (!writes) return node.ReadKey(id, put.key());
      put.mutable_value()->resize(kTimedValueBytes);
      node.Write(id,
                 store::EncodeCommand(store::CommandType::kPut, id, {}, put.SerializeAsString()));
    };
    Give(&members_[scenario_.groups[group].member], {costs_.request, give});
  }

  void TakeAnswer(const Answer& answer) {
    const Request request = requests_.extract(answer.request).mapped();
    if (answer.status.ok()) {
      results_[request.group].latencies_us.push_back(now_ - request.sent_at);
      EndGap(request.group);
    }
    if (request.asks_again) Ask(request.group, true);
  }

  void EndGap(size_t group) {
    results_[group].gap_us =
        std::max(results_[group].gap_us, now_ - std::exchange(served_at_[group], now_));
  }

  const Scenario& scenario_;
  const Costs costs_;
  Rng rng_;
  NodeObserver nobody_;
  std::vector<Member> members_;
  std::multimap<uint64_t, std::function<void()>> events_;  // those of one time stay in order
  uint64_t now_ = 0;
  std::map<uint64_t, Request> requests_;
  uint64_t last_request_ = 0;
  std::vector<GroupResult> results_;
  std::vector<uint64_t> served_at_;
};

}  // namespace

StatusOr<std::vector<GroupResult>> RunTimed(const Scenario& scenario) {
  spdlog::set_level(spdlog::level::off);
  return TimedCluster(scenario).Run();
}

}  // namespace raftkv::sim
