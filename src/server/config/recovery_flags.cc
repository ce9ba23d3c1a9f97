#include "server/config/recovery_flags.h"

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "backup/place/place_flags.h"
#include "common/formats/moment.h"

namespace raftkv::server {
namespace {

void AddSpan(CLI::App* app, const char* name, uint64_t* ms, const char* by_default,
             const char* description) {
  const auto to_ms = [](std::string& text) -> std::string {
    constexpr int64_t kLeastMs = 100;
    const std::optional<int64_t> span = ParseSpanMs(text);
    if (span < kLeastMs) {
      return "'" + text + "' is no duration of at least 100ms; write it like 10s, 12h or 30d";
    }
    text = std::to_string(*span);
    return "";
  };
  app->add_option(name, *ms, description)
      ->transform(CLI::Validator(to_ms, "DURATION"))
      ->default_str(by_default);
}

}  // namespace

void DefineRecoveryFlags(CLI::App* app, ServerOptions* options) {
  BackupOptions& flags = options->backup;
  app->add_option("--backup-to", flags.to.place,
                  "Keep a continuous backup in this directory, or in s3://BUCKET/PREFIX; give all "
                  "members the same");
  AddSpan(app, "--backup-lag", &flags.lag_ms, "10s", "How far the backup may be behind");
  AddSpan(app, "--backup-full-every", &flags.full_every_ms, "24h",
          "How often the backup gets a full copy, at least, if anything has changed");
  AddSpan(app, "--backup-check-every", &flags.check_every_ms, "24h",
          "How often the leader reads back all that a restore of the newest moment needs");
  AddSpan(app, "--backup-retention", &flags.retention_ms, "7d",
          "How far back every moment can be restored; older files are deleted");
  app->add_option("--backup-log-bytes", flags.log_bytes_max,
                  "Log that a member keeps while the backup is behind; beyond it, the backup gets "
                  "a gap")
      ->capture_default_str();
  backup::AddPlaceFlags(app, &flags.to, /*has_short_names=*/false);
  app->add_flag("--heal", options->heals,
                "If this member's data is damaged or gone, set it aside and get it from the other "
                "members; may stay on");
  app->add_flag("--force-new-cluster", options->forces_new_cluster,
                "After the loss of a majority: go on with this member alone, and all writes that "
                "it has");
}

}  // namespace raftkv::server
