#include "server/config/recovery_flags.h"

#include <absl/strings/ascii.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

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

struct SpanTerm {
  std::string number;
  std::string unit;

  bool HasUnit(const char* one) const { return ParseSpanMs("1" + unit) == ParseSpanMs(one); }
};

// Splits a text that ParseSpanMs accepts. Its first number may be the word "a".
std::vector<SpanTerm> TermsOfSpan(const std::string& text) {
  std::vector<SpanTerm> terms;
  for (auto at = text.begin(); at != text.end();) {
    const auto end =
        std::find_if(std::find_if(at, text.end(), absl::ascii_isalpha), text.end(),
                     [](char c) { return !absl::ascii_isalpha(c) && !absl::ascii_isspace(c); });
    std::string term(at, end);
    absl::StripAsciiWhitespace(&term);
    const auto unit = std::find_if_not(term.rbegin(), term.rend(), absl::ascii_isalpha).base();
    terms.push_back({{term.begin(), unit}, {unit, term.end()}});
    at = end;
  }
  return terms;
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

void ResolveRetention(const Settings& settings, ParsedOptions* parsed) {
  constexpr int64_t kMonthDays = 31;
  constexpr int64_t kLongestMs = int64_t{250} * 365 * 24 * 3600 * 1000;  // as in ParseSpanMs
  const Setting* const setting = settings.Find("backup-retention");
  if (setting == nullptr) return;
  const std::vector<SpanTerm> terms = TermsOfSpan(setting->value);
  bool has_months = false;
  int64_t ms = 0;
  for (size_t i = 0; i < terms.size(); ++i) {
    const bool is_like_clock = (i > 0 && terms[i - 1].HasUnit("1h")) ||
                               (i + 1 < terms.size() && terms[i + 1].HasUnit("1s"));
    const auto& [number, unit] = terms[i];
    const bool is_months = unit == "M" && !is_like_clock;
    has_months = has_months || is_months;
    const int64_t term_ms = is_months ? kMonthDays * ParseSpanMs(number + "d").value_or(0)
                                      : ParseSpanMs(number + unit).value_or(0);
    ms = std::min(ms + term_ms, kLongestMs);
  }
  if (!has_months) return;
  parsed->options.backup.retention_ms = static_cast<uint64_t>(ms);
  parsed->warnings.push_back("--backup-retention=" + setting->value +
                             ": M may mean minutes or months, and is taken as months of 31 days, "
                             "which deletes less; write 31d for a month, or 1min for a minute");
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
          "How far back point-in-time recovery can go; older backup files are deleted");
  app->add_option("--backup-log-bytes", flags.log_bytes_max,
                  "Maximum size of the Raft log that a member keeps so that a lagging backup can "
                  "catch up; beyond that, the backup gets a gap that can't be restored")
      ->capture_default_str();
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
