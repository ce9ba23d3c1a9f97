#include "server/config/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <filesystem>
#include <utility>

#include "common/formats/integer.h"
#include "common/formats/quantities.h"
#include "common/text.h"
#include "server/config/auth_flags.h"
#include "server/config/cluster_flags.h"
#include "server/config/config_file.h"
#include "server/config/environment.h"
#include "server/config/etcd_flags.h"
#include "server/config/flag_topics.h"
#include "server/config/log_flags.h"
#include "server/config/memory_defaults.h"
#include "server/config/recovery_flags.h"
#include "server/config/tls_flags.h"

namespace raftkv::server {
namespace {

// Flags as text, before they are checked.
struct RawOptions {
  ClusterFlags cluster;
  std::string host_whitelist;
  std::string cors;
  std::string compaction_mode = "periodic";
  std::string compaction_retention = "0";
  LogFlags log;
  TlsFlags tls;
  AuthFlags auth;
};

std::string CheckEtcdVersion(const std::string& text) {
  const std::string_view release = std::string_view(text).substr(0, 4);
  const auto patch = ParseInteger<uint8_t>(text.substr(release.size()));
  const bool is_known = std::ranges::contains(std::array{"3.4.", "3.5.", "3.6.", "3.7."}, release);
  if (is_known && patch && text == std::string(release) + std::to_string(*patch)) return "";
  return "'" + text + "' is no release of etcd 3.4 to 3.7; write it like 3.6.0";
}

// Scripts that call the program etcd look for etcd's first line.
std::string VersionText(const std::filesystem::path& program) {
  const std::string own = "raftkvd " + Version() + "\n";
  return program.filename() == "etcd" ? "etcd Version: " + ServerOptions().etcd_version + "\n" + own
                                      : own;
}

void DefineFlags(CLI::App* app, ServerOptions* o, RawOptions* raw) {
  app->add_option("--etcd-version", o->etcd_version,
                  "Version of etcd to report, for tools that require a certain version")
      ->check(CLI::Validator(CheckEtcdVersion, ""));
  app->add_option("--host-whitelist", raw->host_whitelist,
                  "Additional host names to accept in the Host header of HTTP requests (a,b,...); "
                  "'*': any, which lets web pages use the node through a visitor's browser");
  app->add_option(
      "--cors", raw->cors,
      "Web sites whose pages may use this node (https://ui.example,...); '*': any, which "
      "lets every page use it through a visitor's browser (default: none)");
  app->add_option("--heartbeat-interval", o->heartbeat_interval_ms,
                  "Milliseconds between a leader's heartbeats")
      ->check(CLI::Range(1, 60'000));
  app->add_option("--election-timeout", o->election_timeout_ms,
                  "Milliseconds without a leader before an election; at least 5 heartbeats")
      ->check(CLI::Range(5, 600'000));
  app->add_option("--max-request-bytes", o->max_request_bytes,
                  "Maximum size of a request, in bytes; at most 50 MiB")
      ->check(CLI::Range(int64_t{1}, INT64_MAX));
  app->add_option("--max-txn-ops", o->max_txn_ops,
                  "Maximum number of operations in one transaction")
      ->check(CLI::Range(1U, UINT32_MAX));
  app->add_option("--max-watches", o->max_watches,
                  "Maximum number of watches on this node; each takes about 500 bytes of memory")
      ->check(CLI::Range(1, 1'000'000'000));
  app->add_option("--max-inflight-requests", o->max_inflight_requests,
                  "Maximum number of requests being served at once; more are refused with 'too "
                  "many requests'")
      ->check(CLI::Range(1, 10'000'000));
  app->add_option(
         "--max-http-requests", o->max_http_requests,
         "Maximum number of HTTP requests being served or waiting at once; more are refused")
      ->check(CLI::Range(1, 1'000'000'000));
  app->add_option("--max-http-watches", o->max_http_watches,
                  "Maximum number of watches, WebSockets and waiting lock requests over HTTP; more "
                  "are refused")
      ->check(CLI::Range(1, 1'000'000'000));
  app->add_flag("--enable-grpc-gateway", o->serves_gateway,
                "Serve etcd's JSON gateway, /v3/, which the web page needs too (default: true)");
  app->add_option("--processors", o->processors,
                  "Number of processors to start event loops and threads for; a small memory limit "
                  "lowers it. 0: all that the node may use")
      ->check(CLI::Range(0, 4096));
  app->add_option("--memory-limit-bytes", o->memory_limit_bytes,
                  "Memory limit that caches and requests must fit into; 0: the limit of the "
                  "container or machine")
      ->check(CLI::Range(uint64_t{0}, uint64_t{1} << 50));
  app->add_option(
         "--block-cache-bytes", o->block_cache_bytes,
         "Memory for live keys, and for cached blocks, indexes and filters of the database")
      ->check(CLI::Range(uint64_t{1} << 20, uint64_t{1} << 44));
  app->add_option("--memtable-bytes", o->memtable_bytes,
                  "Memory for applied writes that are not yet flushed to the database files; also "
                  "limits how much of the log is replayed after a crash")
      ->check(CLI::Range(uint64_t{1} << 16, uint64_t{1} << 34));
  app->add_option(
         "--wal-bytes-max", o->wal_bytes_max,
         "Maximum total size of the write-ahead log files, all of which are read at startup")
      ->check(CLI::Range(uint64_t{1} << 20, uint64_t{1} << 40));
  // As in etcd 3.6, and before it.
  app->add_option("--watch-progress-notify-interval,--experimental-watch-progress-notify-interval",
                  o->watch_progress_interval_ms,
                  "How often an idle watch gets a progress notification, if it asked for them, "
                  "such as 5s or 10m; at least 100ms")
      ->transform(CLI::Validator(DurationToMs, "DURATION"))
      ->check(CLI::Range(uint64_t{0}, uint64_t{1} << 40))
      ->default_str("10m");
  app->add_option("--session-ttl", o->session_ttl_ms,
                  "Milliseconds until an idle client session expires. The leader's flag applies to "
                  "the whole cluster (default: keep the cluster's setting, initially 3600000)")
      ->check(CLI::Range(uint64_t{1000}, uint64_t{1} << 40));
  app->add_option(
         "--max-sessions", o->max_sessions,
         "Maximum number of client sessions, which make retries of writes safe. The leader's flag "
         "applies to the whole cluster (default: keep the cluster's setting, initially 100000)")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 32));
}

// How much log, replay and disk a node may take.
void DefineUpkeepFlags(CLI::App* app, ServerOptions* o, RawOptions* raw) {
  app->add_option("--auto-compaction-retention", raw->compaction_retention,
                  "How much key history to keep: a duration such as 30m or 12 (hours), or a number "
                  "of revisions with --auto-compaction-mode=revision; 0: no automatic compaction");
  app->add_option("--auto-compaction-mode", raw->compaction_mode,
                  "What --auto-compaction-retention counts: 'periodic' (time) or 'revision'")
      ->check(CLI::IsMember({"periodic", "revision"}));
  const auto any = CLI::Range(uint64_t{0}, uint64_t{1} << 50);
  app->add_option("--snapshot-catchup-entries", o->snapshot_catchup_entries,
                  "Log entries to keep after they are applied and flushed, so that a lagging "
                  "follower can catch up without a snapshot. Unless this flag is set, a large "
                  "store keeps more while a follower lags")
      ->check(any);
  app->add_option("--snapshot-catchup-bytes", o->snapshot_catchup_bytes,
                  "Maximum total size of the log entries kept for lagging followers; fewer bytes "
                  "are kept while no follower lags")
      ->check(any);
  app->add_option("--replay-entries-max", o->replay_entries_max,
                  "Flush to the database files when a restart would have to replay more log "
                  "entries than this")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 50));
  app->add_option("--replay-bytes-max", o->replay_bytes_max,
                  "Flush to the database files when a restart would have to replay more bytes of "
                  "the log than this")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 50));
  app->add_option("--replay-ms-max", o->replay_ms_max,
                  "Flush to the database files when the entries that a restart would have to "
                  "replay took more milliseconds of CPU time to apply than this")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 40));
  app->add_option("--snapshot-format", o->snapshot_format,
                  "Format of the backups that etcdctl and other clients of etcd get: 'etcd', or "
                  "'raftkv', which is faster but which etcd can't restore")
      ->check(CLI::IsMember({"etcd", "raftkv"}));
  app->add_option("--snapshot-rate-bytes", o->snapshot_rate_bytes,
                  "Maximum bytes per second for sending a snapshot to a member, and for writing a "
                  "full backup; at least 1 MiB, or 0 for no limit")
      ->check(CLI::Range(uint64_t{0}, uint64_t{0}) |
              CLI::Range(uint64_t{1} << 20, uint64_t{1} << 50));
  app->add_option(
         "--free-space-reserve-bytes", o->free_space_reserve_bytes,
         "Raise the NOSPACE alarm, which refuses puts, below this much free disk; 0: never")
      ->check(any);
  app->add_option("--quota-backend-bytes", o->quota_backend_bytes,
                  "Raise the NOSPACE alarm, which refuses puts, above this much data; 0: never")
      ->check(CLI::Range(-(int64_t{1} << 62), INT64_MAX));
  app->add_option("--corrupt-check-time,--corrupt-check-time-s,--experimental-corrupt-check-time",
                  o->corrupt_check_time_s,
                  "Time between comparisons of the members' data, in seconds or like 5m; 0: never")
      ->check(any);
  app->add_option("--defrag-rate-bytes", o->defrag_rate_bytes,
                  "Maximum bytes per second that defragmentation rewrites; 0: no limit")
      ->check(any);
  app->add_option("--max-learners,--experimental-max-learners", o->max_learners,
                  "Maximum number of learners (members that do not vote), not counting standbys")
      ->check(CLI::Range(0, INT32_MAX));
}

constexpr uint64_t kCompactionHoursMax = 100 * 365 * 24;

// Returns the duration that the flag `name` was set to, or 0 if it is off.
StatusOr<uint64_t> ReadDurationMs(const std::string& name, std::string text) {
  const std::string problem = DurationToMs(text);
  if (!problem.empty()) return Status(Code::kInvalidArgument, name + ": " + problem);
  return std::stoull(text);
}

Status ResolveUpkeep(const RawOptions& raw, ServerOptions* o, std::vector<std::string>* warnings) {
  const std::string& retention = raw.compaction_retention;
  const uint64_t number = ParseInteger<uint64_t>(retention).value_or(UINT64_MAX);
  const bool is_number = number <= (1u << 31);
  if (raw.compaction_mode == "revision") {
    // etcd takes the nanoseconds for revisions, and so keeps everything.
    if (!is_number && ParseDuration(retention)) {
      warnings->push_back("--auto-compaction-retention=" + retention +
                          " has no effect: --auto-compaction-mode=revision takes a number");
      return Status::Ok();
    }
    if (!is_number) {
      return {Code::kInvalidArgument, "--auto-compaction-retention: '" + retention +
                                          "' is no number of revisions, which "
                                          "--auto-compaction-mode=revision takes; write it like "
                                          "1000"};
    }
    o->auto_compaction.revisions = number;
    return Status::Ok();
  }
  if (is_number && number > kCompactionHoursMax) {
    warnings->push_back("--auto-compaction-retention=" + retention +
                        " has no effect: it is more than 100 years; for a number of revisions, add "
                        "--auto-compaction-mode=revision");
    return Status::Ok();
  }
  RAFTKV_ASSIGN_OR_RETURN(o->auto_compaction.period_ms,
                          ReadDurationMs("--auto-compaction-retention",
                                         is_number && number > 0 ? retention + "h" : retention));
  o->auto_compaction.period_ms =
      std::min(o->auto_compaction.period_ms, kCompactionHoursMax * 3'600'000);
  return Status::Ok();
}

// Replaces the values that etcd starts with, but that can't be used as they are.
void FitToLimits(ServerOptions* o, std::vector<std::string>* warnings) {
  if (o->max_request_bytes > kRequestBytesMax) {
    o->max_request_bytes = kRequestBytesMax;
    warnings->push_back("--max-request-bytes has no effect above " +
                        std::to_string(kRequestBytesMax) + "; larger requests are refused");
  }
  uint64_t& interval_ms = o->watch_progress_interval_ms;
  interval_ms = interval_ms == 0 ? ServerOptions().watch_progress_interval_ms
                                 : std::max<uint64_t>(interval_ms, 100);
  o->max_learners = std::max(o->max_learners, 1U);  // each new member begins as one
}

Status Resolve(const RawOptions& raw, ParsedOptions* parsed) {
  ServerOptions* const o = &parsed->options;
  std::vector<std::string>* const warnings = &parsed->warnings;
  FitToLimits(o, warnings);
  RAFTKV_RETURN_IF_ERROR(ResolveClusterFlags(raw.cluster, o, warnings));
  RAFTKV_RETURN_IF_ERROR(CheckRestoreFlags(*o));
  if (!o->etcd_wal_dir.empty()) {
    parsed->notes.emplace_back(
        "--wal-dir has no effect on raftkv's log, which is in --data-dir; only etcd's is read "
        "there");
  }
  RAFTKV_RETURN_IF_ERROR(ResolveLogFlags(raw.log, o, &parsed->notes));
  RAFTKV_RETURN_IF_ERROR(ResolveTlsFlags(raw.tls, o, warnings));
  RAFTKV_RETURN_IF_ERROR(ResolveAuthFlags(raw.auth, o, warnings));
  RAFTKV_RETURN_IF_ERROR(ResolveUpkeep(raw, o, warnings));
  o->host_whitelist = SplitCommas(raw.host_whitelist);
  for (const std::string& name : o->host_whitelist) {
    if (name.find_first_of("/ ") != std::string::npos) {
      return {Code::kInvalidArgument,
              "--host-whitelist: '" + name + "' is not a host name; give it without http://"};
    }
  }
  o->cors = SplitCommas(raw.cors);
  for (std::string& origin : o->cors) {
    if (origin.ends_with('/')) origin.pop_back();
    const size_t scheme = origin.find("://");
    if (origin == "*" ||
        (scheme != std::string::npos && origin.find('/', scheme + 3) == std::string::npos)) {
      continue;
    }
    return {Code::kInvalidArgument, "--cors: '" + origin +
                                        "' is not a site as browsers name it; write it like "
                                        "https://ui.example:8443, without a path"};
  }
  if (o->election_timeout_ms < 5 * o->heartbeat_interval_ms) {
    return {Code::kInvalidArgument, "--election-timeout (" +
                                        std::to_string(o->election_timeout_ms) +
                                        " ms) must be at least 5 times --heartbeat-interval (" +
                                        std::to_string(o->heartbeat_interval_ms) + " ms)"};
  }
  return Status::Ok();
}

// Returns a reminder for error messages that variables set flags too, because the wrong flag may
// not be on the command line.
std::string SaidBy(const Environment& environment) {
  if (environment.used.empty()) return "";
  return " (the environment sets flags too: " + Join(environment.used, " ") + ")";
}

// Rounds up, because etcd starts with any duration.
std::string AsWholeSeconds(std::string& text) {
  const std::optional<std::chrono::nanoseconds> duration = ParseDuration(text);
  if (!duration) return AsSeconds(text);
  text = std::to_string(std::chrono::ceil<std::chrono::seconds>(*duration).count());
  return "";
}

// Lets the flags for sizes and times take units.
void AcceptUnits(CLI::App* app) {
  for (CLI::Option* option : app->get_options()) {
    if (option->get_lnames().front().find("-bytes") == std::string::npos) continue;
    option->transform(CLI::Validator(AsBytes, ""));
  }
  for (const char* name :
       {"--heartbeat-interval", "--election-timeout", "--session-ttl", "--replay-ms-max"}) {
    app->get_option(name)->transform(CLI::Validator(AsMilliseconds, ""));
  }
  app->get_option("--auth-token-ttl")->transform(CLI::Validator(AsSeconds, ""));
  app->get_option("--corrupt-check-time")->transform(CLI::Validator(AsWholeSeconds, ""));
}

void DefineAllFlags(CLI::App* app, ServerOptions* options, RawOptions* raw) {
  app->option_defaults()->always_capture_default();  // for the help, and for Apply
  DefineClusterFlags(app, options, &raw->cluster);
  DefineFlags(app, options, raw);
  DefineLogFlags(app, options, &raw->log);
  DefineTlsFlags(app, options, &raw->tls);
  DefineAuthFlags(app, options, &raw->auth);
  DefineUpkeepFlags(app, options, raw);
  DefineRecoveryFlags(app, options);
  app->set_version_flag("--version", "raftkvd " + Version());
  app->add_option("--config-file", options->config_file,
                  "Read flags from this file, raftkv's TOML or etcd's YAML; the command line wins")
      ->configurable(false);
  AcceptUnits(app);
}

KnownFlags FlagsOf(const CLI::App& app) {
  KnownFlags flags;
  for (const CLI::Option* option : app.get_options()) {
    KnownFlag::Kind kind = KnownFlag::Kind::kNumber;
    if (option->get_type_name().starts_with("TEXT")) kind = KnownFlag::Kind::kText;
    if (option->get_expected_min() == 0) kind = KnownFlag::Kind::kSwitch;
    for (const std::string& name : option->get_lnames()) {
      flags[name] = {option->get_lnames().front(), kind, !option->get_configurable(),
                     option->get_multi_option_policy() == CLI::MultiOptionPolicy::Join};
    }
  }
  AddEtcdFlags(&flags);
  return flags;
}

// Returns the settings of all sources, with those that win last.
StatusOr<Settings> MergeSources(const Settings& command_line, const Environment& environment,
                                const KnownFlags& flags) {
  Settings merged = environment.settings;
  const Setting* file = command_line.Find("config-file");
  if (file == nullptr) file = environment.settings.Find("config-file");
  if (file != nullptr && !file->value.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(merged, ReadConfigFile(file->value, flags));
    merged.all.push_back(*file);
  }
  merged.all.insert(merged.all.end(), command_line.all.begin(), command_line.all.end());
  merged.warnings.insert(merged.warnings.end(), command_line.warnings.begin(),
                         command_line.warnings.end());
  return merged;
}

// Gives the options of `app` their values.
Status Apply(const Settings& settings, const KnownFlags& flags, CLI::App* app) {
  std::vector<std::string> arguments;  // the last one first, as CLI11 expects
  for (const Setting& setting : settings.all) {
    const std::string flag = "--" + setting.name;
    const CLI::Option* const option = app->get_option_no_throw(flag);
    if (option == nullptr || settings.Find(setting.name) != &setting) continue;
    const KnownFlag::Kind kind = flags.at(setting.name).kind;
    if (!setting.value.empty()) {
      arguments.push_back(flag + "=" + setting.value);
    } else if (kind != KnownFlag::Kind::kText && setting.line == 0) {
      return InvalidArgument(flag + "= has no value; give one, or leave the flag out");
    } else if (kind == KnownFlag::Kind::kSwitch) {
      arguments.push_back(flag);
    } else if (kind == KnownFlag::Kind::kNumber || option->get_default_str().empty() ||
               setting.name == "initial-cluster-token") {
      // Installers write every flag, set or not. So the other empty texts stand for the default.
      arguments.insert(arguments.end(), {"", flag});
    }
  }
  try {
    app->parse(std::move(arguments));
  } catch (const CLI::ParseError& error) {
    return InvalidArgument(std::string(error.what()) + "; see raftkvd --help");
  }
  return Status::Ok();
}

// Returns the file, line and key of the first flag in `message` that the config file has set, or "".
std::string PlaceInFile(const std::string& message, const Settings& settings) {
  for (size_t at = 0; (at = message.find("--", at)) != std::string::npos;) {
    at += 2;
    const size_t end = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-", at);
    const Setting* const setting = settings.Find(message.substr(at, end - at));
    if (setting == nullptr || setting->line == 0) continue;
    return settings.Find("config-file")->value + ": line " + std::to_string(setting->line) + ": '" +
           setting->key + "': ";
  }
  return "";
}

}  // namespace

KnownFlags AllFlags() {
  ServerOptions options;
  RawOptions raw;
  CLI::App app;
  DefineAllFlags(&app, &options, &raw);
  return FlagsOf(app);
}

StatusOr<ParsedOptions> ParseOptions(int argc, const char* const* argv,
                                     const char* const* variables, uint64_t memory_limit_bytes,
                                     size_t processors, bool follows_system_memory) {
  ParsedOptions parsed;
  RawOptions raw;
  CLI::App app{"raftkvd: one node of a raftkv cluster", "raftkvd"};
  DefineAllFlags(&app, &parsed.options, &raw);
  const KnownFlags flags = FlagsOf(app);
  const std::vector<std::string> arguments(argv + std::min(argc, 1), argv + argc);
  RAFTKV_ASSIGN_OR_RETURN(Settings command_line, ReadCommandLine(arguments, flags));
  std::erase_if(command_line.all, [](const Setting& setting) {
    return (setting.name == "help" || setting.name == "version") && setting.value == "false";
  });
  // It names no file, so it must not hide the environment.
  if (const Setting* file = command_line.Find("config-file"); file && file->value.empty()) {
    std::erase_if(command_line.all, [](const Setting& each) { return each.name == "config-file"; });
  }
  if (command_line.Find("help") != nullptr || command_line.Find("version") != nullptr) {
    parsed.exit_now = true;
    cli::SetHelp(&app, FlagTopics());
    parsed.output = command_line.Find("help") ? app.help() : VersionText(argv[0]);
    return parsed;
  }
  RAFTKV_ASSIGN_OR_RETURN(const Environment environment,
                          ReadEnvironment(flags, command_line, variables));
  RAFTKV_ASSIGN_OR_RETURN(const Settings settings, MergeSources(command_line, environment, flags));
  parsed.warnings = settings.warnings;
  Status status = Apply(settings, flags, &app);
  if (status.ok()) status = CheckEtcdFlags(settings, &parsed.notes);
  if (status.ok()) status = Resolve(raw, &parsed);
  if (!status.ok()) {
    return InvalidArgument(PlaceInFile(status.message(), settings) + status.message() +
                           SaidBy(environment));
  }
  ServerOptions& options = parsed.options;
  if (options.memory_limit_bytes != 0 && options.memory_limit_bytes < (64 << 20)) {
    return InvalidArgument(
        "--memory-limit-bytes is in bytes, and too small for a node; 256 MiB are 268435456");
  }
  FitDefaultsToMemory(memory_limit_bytes, app, &parsed);
  options.follows_system_memory = follows_system_memory;
  options.catchup_entries_may_grow = app.count("--snapshot-catchup-entries") == 0;
  options.threads = ThreadCounts::Within(options.processors != 0 ? options.processors : processors,
                                         options.FirstMemoryPlan().limit_bytes);
  options.auth.bcrypt_threads = options.threads.pool();
  if (!environment.used.empty()) {
    parsed.notes.push_back("flags are set by the environment: " + Join(environment.used, " "));
  }
  if (!environment.unknown.empty()) {
    parsed.warnings.push_back("variables that name no flag are ignored: " +
                              Join(environment.unknown, " "));
  }
  return parsed;
}

std::string Version() { return RAFTKV_VERSION; }

}  // namespace raftkv::server
