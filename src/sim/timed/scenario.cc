#include "sim/timed/scenario.h"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace raftkv::sim {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Costs, request, entry, copy, message, sync)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ClientGroup, member, writes, clients, rate)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Scenario, seed, round_trip_ms, learners, costs, groups,
                                   warmup_seconds, seconds, failing)

StatusOr<Scenario> ReadScenario(std::istream& in) {
  Scenario scenario;
  try {
    nlohmann::json::parse(in).get_to(scenario);
  } catch (const nlohmann::json::exception& error) {
    return Status(Code::kInvalidArgument, error.what());
  }
  const size_t size = scenario.round_trip_ms.size();
  const auto is_row = [size](const auto& row) {
    return row.size() == size && std::ranges::min(row) >= 0;
  };
  const auto exists = [size](size_t member) { return member < size; };
  if (!std::ranges::all_of(scenario.round_trip_ms, is_row) || !exists(scenario.learners) ||
      !std::ranges::all_of(scenario.failing, exists) ||
      !std::ranges::all_of(scenario.groups, exists, &ClientGroup::member)) {
    return Status(
        Code::kInvalidArgument,
        "round_trip_ms needs a row and a column for each member, and one member must vote");
  }
  const Costs& costs = scenario.costs;
  if (std::min({costs.request, costs.entry, costs.copy, costs.message, costs.sync,
                scenario.warmup_seconds}) < 0 ||
      scenario.seconds <= 0) {
    return Status(Code::kInvalidArgument, "costs and times must be positive");
  }
  return scenario;
}

std::string ResultsAsJson(std::vector<GroupResult> results, double seconds) {
  nlohmann::json list = nlohmann::json::array();
  for (auto& [latencies, gap_us] : results) {
    std::ranges::sort(latencies);
    const size_t count = latencies.size();
    list.push_back({{"ops_per_s", static_cast<double>(count) / seconds},
                    {"p50_us", count == 0 ? 0 : latencies[count / 2]},
                    {"p99_us", count == 0 ? 0 : latencies[count * 99 / 100]},
                    {"gap_us", gap_us}});
  }
  return list.dump();
}

}  // namespace raftkv::sim
