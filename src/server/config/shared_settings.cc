#include "server/config/shared_settings.h"
#include <array>
#include <utility>

namespace raftkv::server {
namespace {

// Unlike FormatSpan, this does not round, so different values never look alike.
std::string ExactSpan(uint64_t ms) {
  constexpr std::array<std::pair<uint64_t, const char*>, 4> kUnits{
      {{86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}}};
  if (ms == 0) return "0";
  for (const auto& [unit_ms, unit] : kUnits) {
    if (ms % unit_ms == 0) return std::to_string(ms / unit_ms) + unit;
  }
  return std::to_string(ms) + "ms";
}

}  // namespace

std::map<std::string, std::string> SharedSettings(const ServerOptions& options,
                                                  const std::string& backup_key_id) {
  const AutoCompaction& compaction = options.auto_compaction;
  std::map<std::string, std::string> settings{
      {"--election-timeout", ExactSpan(options.election_timeout_ms)},
      {"--heartbeat-interval", ExactSpan(options.heartbeat_interval_ms)},
      {"--max-request-bytes", std::to_string(options.max_request_bytes)},
      {"--max-txn-ops", std::to_string(options.max_txn_ops)},
      {"--auth-token", options.auth.jwt ? "jwt" : "simple"},
      {"--auth-token-ttl", ExactSpan(options.auth.token_ttl.count() * 1000)},
      {"--auto-compaction-retention", compaction.revisions != 0
                                          ? std::to_string(compaction.revisions) + " revisions"
                                          : ExactSpan(compaction.period_ms)}};
  settings["--hold-upgrades"] = options.holds_upgrades ? "on" : "off";
  if (options.max_sessions) settings["--max-sessions"] = std::to_string(*options.max_sessions);
  if (options.session_ttl_ms) settings["--session-ttl"] = ExactSpan(*options.session_ttl_ms);
  const BackupOptions& backup = options.backup;
  if (backup.to.place.empty()) return settings;
  settings.insert({{"--backup-to", backup.to.place},
                   {"--backup-key-file", backup_key_id.empty() ? "no key" : "key " + backup_key_id},
                   {"--backup-retention", ExactSpan(backup.retention_ms)},
                   {"--backup-lag", ExactSpan(backup.lag_ms)},
                   {"--backup-full-every", ExactSpan(backup.full_every_ms)},
                   {"--backup-s3-sse", backup.to.s3_sse},
                   {"--backup-s3-kms-key-id", backup.to.s3_kms_key_id},
                   {"--restore-if-empty", options.restores_if_empty ? "on" : "off"}});
  return settings;
}

}  // namespace raftkv::server
