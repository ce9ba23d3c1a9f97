#include "server/config/recovery_flags.h"

#include <absl/strings/numbers.h>

#include <CLI/CLI.hpp>
#include <string>

#include "backup/place/place_flags.h"
#include "common/formats/moment.h"
#include "common/formats/quantities.h"

namespace raftkv::server {
namespace {

CLI::Option* AddSpan(CLI::App* app, const char* name, uint64_t* ms, const char* by_default,
                     const char* description) {
  const auto to_ms = [](std::string& text) -> std::string {
    constexpr uint64_t kLeastMs = 100;
    const std::string problem = DurationToMs(text);
    return problem.empty() && std::stoull(text) < kLeastMs ? "it must be at least 100ms" : problem;
  };
  return app->add_option(name, *ms, description)
      ->transform(CLI::Validator(to_ms, "DURATION"))
      ->default_str(by_default);
}

// Nobody keeps backups for minutes, so here 6M are six months.
std::string MonthsToDays(std::string text) {
  uint32_t months = 0;
  if (!text.ends_with('M') || !absl::SimpleAtoi(text.substr(0, text.size() - 1), &months)) {
    return text;
  }
  return std::to_string(uint64_t{31} * months) + "d";
}

// Members start at different times, so the moment must not depend on the present.
PastPoint ParseRestoreTo(const std::string& text) {
  constexpr int64_t kCenturyMs = int64_t{36525} * 24 * 3600 * 1000;
  const StatusOr<PastPoint> once = ParsePastPoint(text, 2 * kCenturyMs);
  const StatusOr<PastPoint> again = ParsePastPoint(text, 3 * kCenturyMs);
  if (once.ok() && again.ok() && *once == *again) return *once;
  const StatusOr<PastPoint> now = ParsePastPoint(text, NowMs());
  if (!now.ok()) throw CLI::ValidationError("--restore-to", now.status().message());
  throw CLI::ValidationError("--restore-to", "'" + text +
                                                 "' depends on when a member starts; write '" +
                                                 FormatMoment(now->time_ms.value_or(0)) + "'");
}

void DefineRestoreFlags(CLI::App* app, ServerOptions* options) {
  app->add_flag("--restore-if-empty", options->restores_if_empty,
                "If all members have empty data directories, restore the cluster from --backup-to. "
                "Safe to leave on");
  app->add_option_function<std::string>(
      "--restore-to",
      [options](const std::string& text) { options->restore_to = ParseRestoreTo(text); },
      "With --restore-if-empty: restore to this revision, or to a time such as '2027-01-05 14:03 "
      "UTC' (default: the latest state in the backup)");
  app->add_option("--restore-history", options->restore_history,
                  "With --restore-if-empty: the id of the cluster history, or the name of the "
                  "backup series, to restore if the choice is ambiguous");
}

}  // namespace

Status CheckRestoreFlags(const ServerOptions& options) {
  if (options.restores_if_empty && options.backup.to.place.empty())
    return InvalidArgument("--restore-if-empty needs --backup-to, which says where the backup is");
  if (!options.restores_if_empty &&
      (options.restore_to != PastPoint() || !options.restore_history.empty())) {
    return InvalidArgument("--restore-to and --restore-history need --restore-if-empty");
  }
  return Status::Ok();
}

void DefineRecoveryFlags(CLI::App* app, ServerOptions* options) {
  BackupOptions& flags = options->backup;
  app->add_option("--backup-to", flags.to.place,
                  "Keep a continuous backup in this directory, or in s3://BUCKET/PREFIX; give all "
                  "members the same backup storage");
  AddSpan(app, "--backup-lag", &flags.lag_ms, "10s",
          "How far the backup may lag behind the cluster");
  AddSpan(app, "--backup-full-every", &flags.full_every_ms, "24h",
          "Write a full backup at least this often, if anything has changed");
  AddSpan(app, "--backup-check-every", &flags.check_every_ms, "24h",
          "How often the leader reads back and checks all backup files that are needed to restore "
          "the latest state");
  AddSpan(app, "--backup-retention", &flags.retention_ms, "7d",
          "How far back point-in-time recovery can go; older backup files are deleted")
      ->transform(MonthsToDays);
  app->add_option("--backup-log-bytes", flags.log_bytes_max,
                  "Maximum size of the Raft log that a member keeps so that a lagging backup can "
                  "catch up; beyond that, the backup gets a gap that can't be restored");
  backup::AddPlaceFlags(app, &flags.to, /*has_short_names=*/false);
  DefineRestoreFlags(app, options);
  app->add_flag("--heal", options->heals,
                "If this member's data is damaged or gone, move what is left aside and get a fresh "
                "copy from the other members. Safe to leave on");
  app->add_flag("--force-new-cluster", options->forces_new_cluster,
                "Recover from a loss of quorum: make this member a cluster of one, with every "
                "write that it has");
}

}  // namespace raftkv::server
