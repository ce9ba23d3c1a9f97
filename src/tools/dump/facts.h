// Formats facts about a directory as JSON and as text, for several subcommands.
#pragma once

#include <optional>
#include <string>

#include "common/ids/cluster_history.h"
#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"
#include "store/files/wal_scanner.h"
#include "store/records/applied_record.h"
#include "store/rights/auth_state.h"
#include "store/tables/cluster_state.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/read/time_of_day.h"
#include "tools/dump/report.h"

namespace raftkv::tools::dump {

// Holds what `meta` and `summary` both show. A record that can't be read has the reason instead.
struct NodeFacts {
  LogMeta log;
  LogBounds bounds;
  std::optional<Term> last_term;
  StatusOr<ClusterHistory> history;
  StatusOr<store::AppliedRecord> applied;
  // What the applied state knows of the cluster, as of the applied record.
  StatusOr<store::ClusterState> cluster;
  StatusOr<store::AuthState> auth;
};

// `state` is the directory's applied state, or a copy in which its log was replayed.
StatusOr<NodeFacts> ReadNodeFacts(const NodeDirectory& directory, store::Engine* state);

// Says whose directory this is: its format, ids, history and hard state.
Json IdentityJson(const NodeDirectory& directory, const NodeFacts& facts);

// Says where the log begins and ends.
Json LogJson(const NodeFacts& facts);

Json PositionJson(const LogPosition& position);

// Return a record as JSON, or null if it could not be read.
Json HardStateJson(const StatusOr<HardState>& state);
Json AppliedJson(const StatusOr<store::AppliedRecord>& applied, const TimeOfDay& times);
// Returns whether authentication is on, and how many users and roles there are.
Json AuthJson(const StatusOr<store::AuthState>& auth);
Json AlarmsJson(const StatusOr<store::ClusterState>& cluster);

// Describes the WAL files, and how they end.
Json WalJson(const store::WalScan& scan);

// Formats a JSON value as words: objects as "name value, name value", lists with spaces, null as
// "none".
std::string Words(const Json& json);

// Appends a line of `text` with a label in front, aligned with the others.
void AppendLine(const std::string& label, const std::string& words, std::string* text);

// Formats a time like "2026-01-02T03:04:05.678Z".
std::string TimeText(uint64_t ms_since_epoch);

}  // namespace raftkv::tools::dump
