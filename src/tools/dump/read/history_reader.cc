#include "tools/dump/read/history_reader.h"

#include "datadir/history_record.h"
#include "store/tables/cluster_state.h"

namespace raftkv::tools::dump {

StatusOr<ClusterHistory> ReadHistory(const NodeDirectory& directory) {
  store::Engine* const engine = directory.engine();
  RAFTKV_ASSIGN_OR_RETURN(ClusterHistory stored,
                          datadir::ReadClusterHistory(engine, directory.path()));
  // Damage in the state is reported by the commands that are about the state.
  const auto members = store::ReadMembers(engine->db(), engine->kv());
  if (!members.ok()) return stored;
  // A member stores an id or a rollback that it has learned from the log only at its next start.
  const auto published = datadir::PublishedHistory(stored.cluster, *members);
  return published && datadir::AdoptsPublished(stored, *published) ? *published : stored;
}

std::string HistoryText(const Json& history) {
  if (history.is_null()) return "unknown";
  const auto id = [](const Json& json) {
    return json["id"].is_null() ? HistoryIdText({}) : json["id"].get<std::string>();
  };
  std::string text = id(history) + ", " + history["origin"].get<std::string>();
  if (history["ancestors"].empty()) return text;
  const Json& parent = history["ancestors"].front();
  text += " from " + id(parent);
  if (parent["revision"] != 0) return text + " at revision " + parent["revision"].dump();
  return parent["index"] == 0 ? text : text + " at entry " + parent["index"].dump();
}

}  // namespace raftkv::tools::dump
