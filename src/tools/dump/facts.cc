#include "tools/dump/facts.h"

#include <absl/time/time.h>
#include <fmt/core.h>

#include "rpc.pb.h"
#include "store/tables/auth_reader.h"
#include "tools/dump/read/history_reader.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/history_json.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {

StatusOr<NodeFacts> ReadNodeFacts(const NodeDirectory& directory, store::Engine* state) {
  const LogMeta log = ReadLogMeta(directory.engine());
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds bounds, ReadLogBounds(directory.engine(), log));
  RAFTKV_ASSIGN_OR_RETURN(const auto last_term, ReadLastTerm(directory.engine(), bounds));
  return NodeFacts{.log = log,
                   .bounds = bounds,
                   .last_term = last_term,
                   .history = ReadHistory(directory),
                   .applied = ReadApplied(state),
                   .cluster = store::ReadClusterState(state->db(), state->kv()),
                   .auth = store::ReadAuthState(state->db(), state->kv())};
}

Json IdentityJson(const NodeDirectory& directory, const NodeFacts& facts) {
  const store::NodeIdentity& identity = directory.engine()->identity();
  // The format is 2 once a value is kept apart, which the applied record says.
  const bool has_apart = facts.applied.ok() && facts.applied->layout != store::ValueLayout::kInline;
  return {{"format_version", has_apart ? 2 : identity.format_version},
          {"cluster_id", IdText(identity.cluster.value())},
          {"node_id", IdText(identity.node.value())},
          {"node_name", identity.node_name},
          {"history", facts.history.ok() ? ClusterHistoryJson(*facts.history) : Json(nullptr)},
          {"hard_state", HardStateJson(facts.log.hard_state)}};
}

Json LogJson(const NodeFacts& facts) {
  const bool empty = facts.bounds.first > facts.bounds.last;
  return {{"first", empty ? Json(nullptr) : Json(facts.bounds.first.value())},
          {"last", empty ? Json(nullptr) : Json(facts.bounds.last.value())},
          {"last_term", facts.last_term ? Json(facts.last_term->value()) : Json(nullptr)}};
}

Json PositionJson(const LogPosition& position) {
  return {{"index", position.index.value()}, {"term", position.term.value()}};
}

Json HardStateJson(const StatusOr<HardState>& state) {
  if (!state.ok()) return nullptr;
  return {{"term", state->term.value()},
          {"vote", state->vote.none() ? Json(nullptr) : Json(IdText(state->vote.value()))},
          {"commit", state->commit.value()}};
}

Json AppliedJson(const StatusOr<store::AppliedRecord>& applied, const TimeOfDay& times) {
  if (!applied.ok()) return nullptr;
  return {{"index", applied->position.index.value()},
          {"term", applied->position.term.value()},
          {"revision", applied->revision},
          {"compact_revision", applied->compact_revision},
          {"compacted_to", applied->compacted_to},
          {"time_ms", times.OfStamp(applied->time_ms)},
          {"sessions", applied->sessions},
          {"bumped_to", applied->bumped_to},
          {"leases", applied->leases},
          {"leases_granted", applied->leases_granted},
          {"sessions_max", applied->session_limits.sessions_max},
          {"session_ttl_ms", applied->session_limits.ttl_ms},
          {"auth_revision", applied->auth_revision}};
}

Json AuthJson(const StatusOr<store::AuthState>& auth) {
  if (!auth.ok()) return nullptr;
  return {{"enabled", auth->enabled()},
          {"users", auth->users().size()},
          {"roles", auth->roles().size()}};
}

Json AlarmsJson(const StatusOr<store::ClusterState>& cluster) {
  if (!cluster.ok()) return nullptr;
  Json json = Json::array();
  for (const store::Alarm& alarm : cluster->alarms) {
    const auto type = static_cast<etcdserverpb::AlarmType>(alarm.type);
    json.push_back(
        {{"member", IdText(alarm.member.value())}, {"alarm", etcdserverpb::AlarmType_Name(type)}});
  }
  return json;
}

Json WalJson(const store::WalScan& scan) {
  Json files = Json::array();
  for (const store::WalFileReport& file : scan.files) {
    files.push_back({{"name", file.name},
                     {"bytes", file.bytes},
                     {"valid_bytes", file.valid_bytes},
                     {"records", file.records}});
  }
  const bool torn = scan.recovery == store::WalRecovery::kTornTail;
  Json json{{"tail", torn ? "torn" : "clean"}};
  if (torn) {
    json["torn"] = {
        {"file", scan.torn_file}, {"offset", scan.torn_offset}, {"bytes", scan.torn_bytes}};
  }
  json["files"] = std::move(files);
  return json;
}

std::string Words(const Json& json) {
  if (json.is_null()) return "none";
  if (json.is_string()) return EscapeText(json.get_ref<const std::string&>());
  if (!json.is_structured()) return json.dump();
  std::string out;
  for (const auto& [name, value] : json.items()) {
    if (!out.empty()) out += json.is_array() ? " " : ", ";
    out += json.is_array() ? Words(value) : name + " " + Words(value);
  }
  return out.empty() ? "none" : out;
}

void AppendLine(const std::string& label, const std::string& words, std::string* text) {
  if (!text->empty()) text->push_back('\n');
  text->append(fmt::format("{:<17} {}", label, words));
}

std::string TimeText(uint64_t ms_since_epoch) {
  const absl::Time time = absl::UnixEpoch() + absl::Seconds(ms_since_epoch / 1000) +
                          absl::Milliseconds(ms_since_epoch % 1000);
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone());
}

}  // namespace raftkv::tools::dump
