#include "server/config/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string_view>

#include "common/text.h"
#include "common/utf8.h"
#include "server/config/auth_flags.h"
#include "server/config/default_urls.h"
#include "server/config/duration.h"
#include "server/config/environment.h"
#include "server/config/etcd_flags.h"
#include "server/config/memory_defaults.h"
#include "server/config/tls_flags.h"

namespace raftkv::server {
namespace {

Status ParseUrls(const std::string& flag, const std::string& text, std::vector<Url>* urls) {
  for (const std::string& part : SplitCommas(text)) {
    StatusOr<Url> url = ParseUrl(part);
    if (!url.ok()) return {Code::kInvalidArgument, "--" + flag + ": " + url.status().message()};
    urls->push_back(*std::move(url));
  }
  if (urls->empty()) return {Code::kInvalidArgument, "--" + flag + ": give at least one URL"};
  return Status::Ok();
}

// What others are told: `text`, or what this node listens on where nothing is given.
Status ParseAdvertised(const std::string& flag, const std::string& text,
                       const std::vector<Url>& listen, std::vector<Url>* urls) {
  if (!text.empty()) return ParseUrls(flag, text, urls);
  *urls = listen;
  return Status::Ok();
}

// Flags as text, before they are checked.
struct RawOptions {
  std::string listen_client_urls = "http://127.0.0.1:2379";
  std::string advertise_client_urls;
  std::string listen_peer_urls = "http://127.0.0.1:2380";
  std::string initial_advertise_peer_urls;
  std::string listen_http_urls;
  std::string advertise_http_urls;
  std::string listen_metrics_urls;
  std::string host_whitelist;
  std::string cors;
  std::string initial_cluster;
  std::string initial_cluster_state = "new";
  std::string corrupt_check_time;
  std::string compaction_mode = "periodic";
  std::string compaction_retention = "0";
  TlsFlags tls;
  AuthFlags auth;
};

// Refuses what CLI11 would misunderstand without a word. It takes a quote that is not closed, or
// one cut off at a '#', for a part of the value: the node would be called '"n1'. Of a key that is
// there twice it takes the first.
class ConfigFile : public CLI::ConfigTOML {
 public:
  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    std::stringstream text;
    text << WithoutByteOrderMark({std::istreambuf_iterator<char>(input), {}});
    std::map<std::string, int> lines_by_key;
    std::string line;
    for (int number = 1; std::getline(text, line); ++number) {
      const auto refuse = [number](const std::string& problem) {
        throw CLI::ConfigError("line " + std::to_string(number) + ": " + problem);
      };
      CLI::detail::trim(line);
      if (const std::string problem = QuoteProblem(line); !problem.empty()) refuse(problem);
      const std::string key = KeyIn(line);
      if (key.empty()) continue;
      const auto [first, is_new] = lines_by_key.emplace(key, number);
      if (is_new) continue;
      refuse("'" + key + "' is set already, in line " + std::to_string(first->second) +
             "; remove one of them");
    }
    text.clear();
    text.seekg(0);
    return CLI::ConfigTOML::from_config(text);
  }

 private:
  // Editors on Windows put one before the text.
  static std::string WithoutByteOrderMark(std::string text) {
    if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
    if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
      throw CLI::ConfigError("the file is in UTF-16; save it as UTF-8");
    }
    return text;
  }

  // The key that a trimmed line sets, as CLI11 reads it; "" where there is none.
  static std::string KeyIn(const std::string& line) {
    const size_t equals = line.find('=');
    if (equals == std::string::npos || line.starts_with(';') || line.starts_with('#')) return "";
    std::string key = CLI::detail::trim_copy(line.substr(0, equals));
    CLI::detail::remove_quotes(key);
    return key.starts_with("--") ? key.substr(2) : key;
  }

  static std::string QuoteProblem(std::string_view line) {
    char quote = 0;
    if (line.starts_with(';')) return "";
    for (const char c : line) {
      if (quote == 0 && c == '#') return "";
      if (quote == 0 && (c == '"' || c == '\'')) {
        quote = c;
      } else if (c == quote) {
        quote = 0;
      } else if (c == '#') {
        return "a value with a '#' can't be given in a file, only as a flag";
      }
    }
    return quote == 0 ? "" : std::string("a quote (") + quote + ") is not closed";
  }
};

void DefineFlags(CLI::App* app, ServerOptions* o, RawOptions* raw) {
  app->add_option("--name", o->name, "This member's name; must be in --initial-cluster")
      ->capture_default_str();
  app->add_option("--data-dir", o->data_dir,
                  "Directory of this node's data (default: <name>.raftkv)");
  app->add_option("--listen-client-urls", raw->listen_client_urls,
                  "Where clients are served: gRPC (etcd v3), JSON, REST, health, metrics")
      ->capture_default_str();
  app->add_option("--advertise-client-urls", raw->advertise_client_urls,
                  "Client URLs told to others (default: --listen-client-urls)");
  app->add_option("--listen-peer-urls", raw->listen_peer_urls, "Where other members reach this one")
      ->capture_default_str();
  app->add_option("--initial-advertise-peer-urls", raw->initial_advertise_peer_urls,
                  "Peer URLs told to others (default: --listen-peer-urls)");
  app->add_option("--listen-http-urls", raw->listen_http_urls,
                  "Also serve HTTP here, and no gRPC; 'none': only at --listen-client-urls "
                  "(default: http://127.0.0.1:2381, if that port is free and there is neither TLS "
                  "nor --listen-metrics-urls)");
  app->add_option("--advertise-http-urls", raw->advertise_http_urls,
                  "HTTP URLs told to others (default: --listen-http-urls)");
  app->add_option("--listen-metrics-urls", raw->listen_metrics_urls,
                  "Also serve /metrics, /health, /livez and /readyz here, and nothing else");
  app->add_option(
      "--host-whitelist", raw->host_whitelist,
      "More host names by which HTTP clients may ask for this node (a,b,...); '*': any, "
      "which lets web pages use the node through a visitor's browser");
  app->add_option(
      "--cors", raw->cors,
      "Web sites whose pages may use this node (https://ui.example,...); '*': any, which "
      "lets every page use it through a visitor's browser (default: none)");
  app->add_option("--initial-cluster", raw->initial_cluster,
                  "All members: name=peer-url,... (default: this node alone)");
  app->add_option("--initial-cluster-state", raw->initial_cluster_state,
                  "'new', or 'existing' for a member that was added to a running cluster")
      ->check(CLI::IsMember({"new", "existing"}))
      ->capture_default_str();
  app->add_option("--initial-cluster-token", o->initial_cluster_token,
                  "Tells clusters apart: nodes with different tokens refuse each other")
      ->capture_default_str();
  app->add_option("--heartbeat-interval", o->heartbeat_interval_ms,
                  "Milliseconds between a leader's heartbeats")
      ->check(CLI::Range(1, 60'000))
      ->capture_default_str();
  app->add_option("--election-timeout", o->election_timeout_ms,
                  "Milliseconds without a leader before an election; at least 5 heartbeats")
      ->check(CLI::Range(5, 600'000))
      ->capture_default_str();
  app->add_option("--max-request-bytes", o->max_request_bytes, "Largest request taken, in bytes")
      ->check(CLI::Range(uint64_t{1024}, uint64_t{16} << 20))
      ->capture_default_str();
  app->add_option("--max-txn-ops", o->max_txn_ops, "Most operations in one transaction")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  app->add_option("--max-watches", o->max_watches,
                  "Watches on this node, which take about 500 bytes each; more are refused")
      ->check(CLI::Range(1, 1'000'000'000))
      ->capture_default_str();
  app->add_option("--max-inflight-requests", o->max_inflight_requests,
                  "Requests being served at once; more are refused as 'too many requests'")
      ->check(CLI::Range(1, 10'000'000))
      ->capture_default_str();
  app->add_option("--block-cache-bytes", o->block_cache_bytes,
                  "Memory for cached blocks, indexes and filters of the database")
      ->check(CLI::Range(uint64_t{1} << 20, uint64_t{1} << 44))
      ->capture_default_str();
  app->add_option("--memtable-bytes", o->memtable_bytes,
                  "Memory for applied state not yet flushed; also bounds the replay after a crash")
      ->check(CLI::Range(uint64_t{1} << 16, uint64_t{1} << 34))
      ->capture_default_str();
  app->add_option("--wal-bytes-max", o->wal_bytes_max,
                  "Write-ahead log files kept at most; a start reads all of them")
      ->check(CLI::Range(uint64_t{1} << 20, uint64_t{1} << 40))
      ->capture_default_str();
  // As in etcd 3.6, and before it.
  app->add_option(
         "--watch-progress-notify-interval,--experimental-watch-progress-notify-interval",
         o->watch_progress_interval_ms,
         "How often watches that want it hear that they have missed nothing: 5s, 10m; at least "
         "100ms")
      ->transform(CLI::Validator(DurationToMs, "DURATION"))
      ->check(CLI::Range(uint64_t{100}, uint64_t{1} << 40))
      ->default_str("10m");
  app->add_option("--session-ttl", o->session_ttl_ms,
                  "Ask the cluster to remember idle client sessions for so many milliseconds; the "
                  "leader's flag decides (default: as the cluster does, at first 3600000)")
      ->check(CLI::Range(uint64_t{1000}, uint64_t{1} << 40));
  app->add_option("--max-sessions", o->max_sessions,
                  "Ask the cluster to remember so many client sessions at once; the leader's flag "
                  "decides (default: as the cluster does, at first 100000)")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 32));
  // Version 0.1.0 had it. The empty group hides it from --help.
  app->add_option("--client-threads")->check(CLI::Range(1, 256))->group("");
  // Accepts etcd's values too: levels above error, and "console" for text.
  app->add_option("--log-level", o->log_level, "trace, debug, info, warn or error")
      ->transform(CLI::Transformer({{"dpanic", "error"}, {"panic", "error"}, {"fatal", "error"}}))
      ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}))
      ->capture_default_str();
  app->add_option("--log-format", o->log_format, "text or json")
      ->transform(CLI::Transformer({{"console", "text"}}))
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
}

// How much log, replay and disk a node may take.
void DefineUpkeepFlags(CLI::App* app, ServerOptions* o, RawOptions* raw) {
  app->add_option("--auto-compaction-retention", raw->compaction_retention,
                  "How much history to keep: 12 (hours), 30m; or a number of revisions; 0: all of "
                  "it, until somebody compacts it")
      ->capture_default_str();
  app->add_option("--auto-compaction-mode", raw->compaction_mode,
                  "What --auto-compaction-retention counts: 'periodic' (time) or 'revision'")
      ->check(CLI::IsMember({"periodic", "revision"}))
      ->capture_default_str();
  const auto any = CLI::Range(uint64_t{0}, uint64_t{1} << 50);
  app->add_option("--snapshot-catchup-entries", o->snapshot_catchup_entries,
                  "Entries kept in the log behind the durable applied state, for late followers")
      ->check(any)
      ->capture_default_str();
  app->add_option("--snapshot-catchup-bytes", o->snapshot_catchup_bytes,
                  "At most so many bytes of them; of large ones, less while no follower is behind")
      ->check(any)
      ->capture_default_str();
  app->add_option("--replay-entries-max", o->replay_entries_max,
                  "Flush the applied state when a restart would replay more entries")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 50))
      ->capture_default_str();
  app->add_option("--replay-bytes-max", o->replay_bytes_max,
                  "Flush the applied state when a restart would replay more bytes")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 50))
      ->capture_default_str();
  app->add_option("--replay-ms-max", o->replay_ms_max,
                  "Flush the applied state when a restart would replay what took longer to apply")
      ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 40))
      ->capture_default_str();
  app->add_option("--snapshot-rate-bytes", o->snapshot_rate_bytes,
                  "Bytes a second at which a snapshot is sent to a member, at least 1 MiB; 0: no "
                  "limit")
      ->check(CLI::Range(uint64_t{0}, uint64_t{0}) |
              CLI::Range(uint64_t{1} << 20, uint64_t{1} << 50))
      ->capture_default_str();
  app->add_option(
         "--free-space-reserve-bytes", o->free_space_reserve_bytes,
         "Raise the NOSPACE alarm, which refuses puts, below this much free disk; 0: never")
      ->check(any)
      ->capture_default_str();
  app->add_option("--corrupt-check-time-s", o->corrupt_check_time_s,
                  "Seconds between comparisons of the members' data; 0: never")
      ->check(any)
      ->capture_default_str();
  app->add_option("--corrupt-check-time,--experimental-corrupt-check-time", raw->corrupt_check_time,
                  "The same as a duration, as etcd takes it: 5m, 1h; 0: never");
  app->add_option("--defrag-rate-bytes", o->defrag_rate_bytes,
                  "Bytes a second that defragmentation rewrites; 0: no limit")
      ->check(any)
      ->capture_default_str();
  app->add_option("--max-learners,--experimental-max-learners", o->max_learners,
                  "Most members that do not vote (yet) at once")
      ->check(CLI::Range(1, 64))
      ->capture_default_str();
}

constexpr uint64_t kCompactionPeriodMaxMs = 100ull * 365 * 24 * 3'600'000;

// Returns the duration that the flag `name` was set to, or 0 if it is off.
StatusOr<uint64_t> ReadDurationMs(const std::string& name, std::string text) {
  if (text == "0" || text == "0s") return 0;
  const std::string problem = DurationToMs(text);
  if (!problem.empty()) return Status(Code::kInvalidArgument, name + ": " + problem);
  return std::stoull(text);
}

Status ResolveUpkeep(const RawOptions& raw, ServerOptions* o) {
  if (!raw.corrupt_check_time.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t ms,
                            ReadDurationMs("--corrupt-check-time", raw.corrupt_check_time));
    o->corrupt_check_time_s = (ms + 999) / 1000;
  }
  const std::string& retention = raw.compaction_retention;
  uint64_t number = 0;
  const char* const text_end = retention.data() + retention.size();
  const auto [end, error] = std::from_chars(retention.data(), text_end, number);
  const bool is_number = error == std::errc() && end == text_end && number <= (1u << 31);
  if (raw.compaction_mode == "revision") {
    if (!is_number) {
      return {Code::kInvalidArgument, "--auto-compaction-retention: '" + retention +
                                          "' is no number of revisions, which "
                                          "--auto-compaction-mode=revision takes; write it like "
                                          "1000"};
    }
    o->auto_compaction.revisions = number;
    return Status::Ok();
  }
  RAFTKV_ASSIGN_OR_RETURN(o->auto_compaction.period_ms,
                          ReadDurationMs("--auto-compaction-retention",
                                         is_number && number > 0 ? retention + "h" : retention));
  if (o->auto_compaction.period_ms > kCompactionPeriodMaxMs) {
    return InvalidArgument("--auto-compaction-retention: " + retention +
                           " is more than 100 years; for a number of revisions, add "
                           "--auto-compaction-mode=revision");
  }
  return Status::Ok();
}

Status ResolveCluster(const RawOptions& raw, ServerOptions* o, std::vector<std::string>* warnings) {
  const std::string cluster = raw.initial_cluster.empty()
                                  ? o->name + "=" + o->initial_advertise_peer_urls[0].ToString()
                                  : raw.initial_cluster;
  std::set<std::string> names;
  std::set<NodeId> ids;
  std::map<std::string, std::string> names_by_url;
  for (const std::string& part : SplitCommas(cluster)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return {Code::kInvalidArgument,
              "--initial-cluster: '" + part +
                  "' is not name=http://host:port or name=https://host:port"};
    }
    MemberOptions member;
    member.name = part.substr(0, equals);
    StatusOr<Url> url = ParseUrl(part.substr(equals + 1));
    if (!url.ok()) {
      return {Code::kInvalidArgument, "--initial-cluster: " + url.status().message()};
    }
    member.peer_url = WithLoopback("--initial-cluster", *url, warnings);
    member.id = DeriveNodeId(o->initial_cluster_token, member.name);
    if (!names.insert(member.name).second) {
      return {Code::kInvalidArgument, "--initial-cluster names '" + member.name + "' twice"};
    }
    const auto [other, is_own] = names_by_url.emplace(member.peer_url.ToString(), member.name);
    if (!is_own) {
      return {Code::kInvalidArgument, "--initial-cluster gives '" + other->second + "' and '" +
                                          member.name + "' the same URL, " + other->first +
                                          "; every member needs its own"};
    }
    if (!ids.insert(member.id).second) {
      return {Code::kInvalidArgument, "--initial-cluster: the id of '" + member.name +
                                          "' collides with another's; choose another name"};
    }
    o->initial_cluster.push_back(std::move(member));
  }
  if (!names.contains(o->name)) {
    return {Code::kInvalidArgument, "--initial-cluster does not name this node ('" + o->name +
                                        "'); add " + o->name + "=<its peer URL> or set --name"};
  }
  ReplaceUnspecifiedHosts(o, warnings);
  o->join_existing = raw.initial_cluster_state == "existing";
  o->id = DeriveNodeId(o->initial_cluster_token, o->name);
  o->cluster_id = DeriveClusterId(o->initial_cluster_token, names);
  return Status::Ok();
}

Status Resolve(const RawOptions& raw, ServerOptions* o, std::vector<std::string>* warnings) {
  if (o->name.empty()) return {Code::kInvalidArgument, "--name must not be empty"};
  // Names are protobuf's strings in the log and in messages: one that is not would be refused by
  // whoever reads it, every replica among them.
  if (!IsUtf8(o->name)) return {Code::kInvalidArgument, "--name must be valid UTF-8"};
  if (!IsUtf8(raw.initial_cluster)) {
    return {Code::kInvalidArgument, "--initial-cluster must be valid UTF-8"};
  }
  if (o->data_dir.empty()) o->data_dir = o->name + ".raftkv";
  RAFTKV_RETURN_IF_ERROR(
      ParseUrls("listen-client-urls", raw.listen_client_urls, &o->listen_client_urls));
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("advertise-client-urls", raw.advertise_client_urls,
                                         o->listen_client_urls, &o->advertise_client_urls));
  RAFTKV_RETURN_IF_ERROR(ParseUrls("listen-peer-urls", raw.listen_peer_urls, &o->listen_peer_urls));
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("initial-advertise-peer-urls",
                                         raw.initial_advertise_peer_urls, o->listen_peer_urls,
                                         &o->initial_advertise_peer_urls));
  if (!raw.listen_http_urls.empty() && raw.listen_http_urls != "none") {
    RAFTKV_RETURN_IF_ERROR(
        ParseUrls("listen-http-urls", raw.listen_http_urls, &o->listen_http_urls));
  }
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("advertise-http-urls", raw.advertise_http_urls,
                                         o->listen_http_urls, &o->advertise_http_urls));
  if (!raw.listen_metrics_urls.empty()) {
    RAFTKV_RETURN_IF_ERROR(
        ParseUrls("listen-metrics-urls", raw.listen_metrics_urls, &o->listen_metrics_urls));
  }
  RAFTKV_RETURN_IF_ERROR(ResolveTlsFlags(raw.tls, o));
  RAFTKV_RETURN_IF_ERROR(ResolveAuthFlags(raw.auth, o));
  RAFTKV_RETURN_IF_ERROR(ResolveUpkeep(raw, o));
  o->host_whitelist = SplitCommas(raw.host_whitelist);
  for (const std::string& name : o->host_whitelist) {
    if (name.find_first_of("/:[] ") != std::string::npos) {
      return {Code::kInvalidArgument, "--host-whitelist: '" + name +
                                          "' is not a host name; give it without http:// and port"};
    }
  }
  o->cors = SplitCommas(raw.cors);
  for (const std::string& origin : o->cors) {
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
  return ResolveCluster(raw, o, warnings);
}

// Returns a reminder for error messages that variables set flags too, because the wrong flag may
// not be on the command line.
std::string SaidBy(const Environment& environment) {
  if (environment.used.empty()) return "";
  return " (the environment sets flags too: " + Join(environment.used, " ") + ")";
}

// Converts -name to --name. etcd accepts both, and old guides use one dash.
std::vector<std::string> WithTwoDashes(std::vector<std::string> arguments) {
  for (std::string& argument : arguments) {
    if (argument.size() > 2 && argument[0] == '-' && argument[1] >= 'a' && argument[1] <= 'z') {
      argument.insert(0, 1, '-');
    }
  }
  return arguments;
}

}  // namespace

StatusOr<ParsedOptions> ParseOptions(int argc, const char* const* argv,
                                     const char* const* variables,
                                     std::optional<uint64_t> memory_limit_bytes) {
  ParsedOptions parsed;
  RawOptions raw;
  EtcdFlags etcd_flags;
  CLI::App app{"raftkvd: one node of a raftkv cluster", "raftkvd"};
  DefineFlags(&app, &parsed.options, &raw);
  DefineTlsFlags(&app, &parsed.options, &raw.tls);
  DefineAuthFlags(&app, &parsed.options, &raw.auth);
  DefineUpkeepFlags(&app, &parsed.options, &raw);
  etcd_flags.Define(&app);
  app.set_version_flag("--version", "raftkvd " + Version());
  app.set_config("--config-file", "", "Read flags from this TOML file; the command line wins");
  app.config_formatter(std::make_shared<ConfigFile>());
  // A misspelt key must not be ignored: the operator believes it is in force.
  app.allow_config_extras(CLI::config_extras_mode::error);
  std::vector<std::string> arguments = WithTwoDashes({argv + std::min(argc, 1), argv + argc});
  for (const std::string& argument : arguments) {
    // CLI11 would use the next flag as the value.
    if (!argument.starts_with("--") || argument.find('=') != argument.size() - 1) continue;
    return InvalidArgument(argument + " has no value; give one, or leave the flag out");
  }
  const Environment environment = ReadEnvironment(app, arguments, variables);
  // They go first: behind a last flag that lacks its value, CLI11 would use one as that value.
  arguments.insert(arguments.begin(), environment.flags.begin(), environment.flags.end());
  std::ranges::reverse(arguments);  // the order that CLI11 expects
  try {
    app.parse(std::move(arguments));
  } catch (const CLI::Success& success) {  // --help, --version
    parsed.exit_now = true;
    parsed.output = dynamic_cast<const CLI::CallForVersion*>(&success)
                        ? std::string(success.what()) + "\n"
                        : app.help();
    return parsed;
  } catch (const CLI::ConfigError& error) {
    return Status(Code::kInvalidArgument,
                  app["--config-file"]->as<std::string>() + ": " + error.what() +
                      "; see raftkvd --help for the config keys, which are the flags' names");
  } catch (const CLI::ParseError& error) {
    return Status(Code::kInvalidArgument, std::string(error.what()) +
                                              "; see raftkvd --help for the flags and config keys" +
                                              SaidBy(environment));
  }
  Status status = etcd_flags.Check(&parsed.notes);
  if (status.ok() && app.count("--corrupt-check-time") > 0 &&
      app.count("--corrupt-check-time-s") > 0) {
    status = InvalidArgument(
        "--corrupt-check-time and --corrupt-check-time-s set the same; give one of them");
  }
  if (status.ok()) status = Resolve(raw, &parsed.options, &parsed.warnings);
  if (!status.ok()) return Status(status.code(), status.message() + SaidBy(environment));
  if (memory_limit_bytes) FitDefaultsToMemory(*memory_limit_bytes, app, &parsed);
  if (app.count("--listen-http-urls") == 0) {
    parsed.options.default_http_url = DefaultHttpUrl(parsed.options);
  }
  if (app.count("--client-threads") > 0) {
    parsed.warnings.emplace_back(
        "--client-threads has no effect: one thread takes all requests off the network; you can "
        "leave it out");
  }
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
