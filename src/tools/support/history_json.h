// Shows a cluster's history as JSON, the same in all tools.
#pragma once

#include <array>

#include <nlohmann/json.hpp>

#include "common/ids/cluster_history.h"
#include "tools/support/text.h"

namespace raftkv::tools {

inline nlohmann::ordered_json ClusterHistoryJson(const ClusterHistory& history) {
  using Value = nlohmann::ordered_json;
  constexpr std::array kOrigins = {"adopted", "founded", "restored", "recovered"};
  const auto id = [](HistoryId of) {
    return of.none() ? Value(nullptr) : Value(HistoryIdText(of));
  };
  Value ancestors = Value::array();
  for (const HistoryBranch& branch : history.ancestors) {
    ancestors.push_back({{"id", id(branch.id)},
                         {"cluster_id", IdText(branch.cluster.value())},
                         {"left_by", branch.is_recovery ? "recovery" : "restore"},
                         {"index", branch.position.index.value()},
                         {"term", branch.position.term.value()},
                         {"revision", branch.revision}});
  }
  return {{"id", id(history.id)},
          {"origin", kOrigins.at(static_cast<size_t>(history.origin))},
          {"ancestors", ancestors}};
}

}  // namespace raftkv::tools
