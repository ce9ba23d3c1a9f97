#include "server/config/etcd_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstddef>
#include <iterator>

#include "common/url.h"

namespace raftkv::server {
namespace {

enum class Kind { kSwitch, kValue };
enum class Otherwise { kIgnored, kRefused };

struct EtcdFlag {
  const char* name;
  Kind kind;
  const char* usual;  // values, separated by commas, that raftkv complies with anyway
  Otherwise otherwise;
  const char* why;  // completes "--name has no effect: ..." or "--name=value is not supported: ..."
};

constexpr char kSnapshots[] =
    "raftkv decides by size and time what to flush and how much of its log to keep; see "
    "--snapshot-catchup-entries and --replay-entries-max";
constexpr char kBackend[] = "it tunes etcd's storage engine, and raftkv has another one";
constexpr char kConnections[] = "raftkv has its own limits for connections";
constexpr char kCompared[] =
    "the leader compares the members' data by itself; see --corrupt-check-time-s";
constexpr char kLogFiles[] = "the log goes to stderr, whose reader rotates it";
constexpr char kDiscovery[] = "raftkv has no discovery; name the members in --initial-cluster";
constexpr char kAutoTls[] =
    "certificates that nobody verifies keep no impostor out; make some with raftkvctl certs and "
    "give them with --cert-file and --peer-cert-file";
constexpr char kWarnings[] = "raftkv logs no slow requests; /metrics has how long they take";
constexpr char kAlways[] = "it is always on";

constexpr EtcdFlag kFlags[] = {
    {"--snapshot-count", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--max-snapshots", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--max-wals", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--experimental-snapshot-catchup-entries", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--wal-dir", Kind::kValue, "", Otherwise::kRefused,
     "the log is in --data-dir, with all other data; leave this flag out"},
    {"--quota-backend-bytes", Kind::kValue, "", Otherwise::kIgnored,
     "the data may grow until only --free-space-reserve-bytes of the disk are free; then puts are "
     "refused"},
    {"--backend-batch-interval", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--backend-batch-limit", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--backend-bbolt-freelist-type", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--experimental-backend-bbolt-freelist-type", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--bootstrap-defrag-threshold-megabytes", Kind::kValue, "0", Otherwise::kIgnored, kBackend},
    {"--experimental-bootstrap-defrag-threshold-megabytes", Kind::kValue, "0", Otherwise::kIgnored,
     kBackend},
    {"--experimental-txn-mode-write-with-shared-buffer", Kind::kSwitch, "", Otherwise::kIgnored,
     kBackend},
    {"--compaction-batch-limit", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--experimental-compaction-batch-limit", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--compaction-sleep-interval", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--experimental-compaction-sleep-interval", Kind::kValue, "", Otherwise::kIgnored, kBackend},
    {"--max-concurrent-streams", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--grpc-keepalive-min-time", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--grpc-keepalive-interval", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--grpc-keepalive-timeout", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--socket-reuse-port", Kind::kSwitch, "false", Otherwise::kIgnored,
     "a port that another process listens on is refused, so that two nodes never share one"},
    {"--socket-reuse-address", Kind::kSwitch, "true", Otherwise::kIgnored, kAlways},
    {"--enable-grpc-gateway", Kind::kSwitch, "true", Otherwise::kRefused,
     "the JSON gateway can't be switched off; keep strangers out with --trusted-ca-file"},
    {"--enable-v2", Kind::kSwitch, "false", Otherwise::kRefused,
     "raftkv has no v2 API; leave this flag out, and have clients use v3 (Patroni: etcd3)"},
    {"--experimental-enable-v2v3", Kind::kValue, "", Otherwise::kRefused,
     "raftkv has no v2 API; leave this flag out, and have clients use v3"},
    {"--v2-deprecation", Kind::kValue, "not-yet,write-only,write-only-drop-data,gone",
     Otherwise::kIgnored, "raftkv has no v2 API"},
    {"--proxy", Kind::kValue, "off", Otherwise::kRefused,
     "raftkv has no proxy mode; clients may ask any member"},
    {"--strict-reconfig-check", Kind::kSwitch, "true", Otherwise::kIgnored, kAlways},
    {"--pre-vote", Kind::kSwitch, "true", Otherwise::kIgnored, kAlways},
    {"--initial-election-tick-advance", Kind::kSwitch, "true", Otherwise::kIgnored,
     "a node that starts always waits for a leader for a whole --election-timeout"},
    {"--experimental-initial-corrupt-check", Kind::kSwitch, "false", Otherwise::kIgnored,
     kCompared},
    {"--experimental-compact-hash-check-enabled", Kind::kSwitch, "false", Otherwise::kIgnored,
     kCompared},
    {"--experimental-compact-hash-check-time", Kind::kValue, "", Otherwise::kIgnored, kCompared},
    {"--compact-hash-check-time", Kind::kValue, "", Otherwise::kIgnored, kCompared},
    {"--feature-gates", Kind::kValue, "", Otherwise::kIgnored,
     "raftkv has none of etcd's experiments; it compares the members' data (InitialCorruptCheck, "
     "CompactHashCheck) by itself, see --corrupt-check-time-s"},
    {"--discovery", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-srv", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-endpoints", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-token", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-fallback", Kind::kValue, "proxy,exit", Otherwise::kIgnored, kDiscovery},
    {"--auto-tls", Kind::kSwitch, "false", Otherwise::kRefused, kAutoTls},
    {"--peer-auto-tls", Kind::kSwitch, "false", Otherwise::kRefused, kAutoTls},
    {"--peer-skip-client-san-verification", Kind::kSwitch, "false", Otherwise::kRefused,
     "a member's certificate must be valid for the host in its peer URL; raftkvctl certs makes "
     "one"},
    {"--force-new-cluster", Kind::kSwitch, "false", Otherwise::kRefused,
     "to go on with one member's data, save it with raftkvctl snapshot save and start a new "
     "cluster with raftkvctl snapshot restore"},
    {"--unsafe-no-fsync", Kind::kSwitch, "false", Otherwise::kIgnored,
     "every write is synced to the disk before it is confirmed"},
    {"--enable-pprof", Kind::kSwitch, "false", Otherwise::kIgnored,
     "it profiles programs in Go; use perf"},
    {"--metrics", Kind::kValue, "basic,extensive", Otherwise::kIgnored, "there is one set"},
    {"--logger", Kind::kValue, "zap", Otherwise::kIgnored, "see --log-format and --log-level"},
    {"--log-outputs", Kind::kValue, "default,stderr,stdout", Otherwise::kRefused,
     "the log goes to stderr; leave this flag out, and redirect stderr (2>FILE)"},
    {"--warning-apply-duration", Kind::kValue, "", Otherwise::kIgnored, kWarnings},
    {"--experimental-warning-apply-duration", Kind::kValue, "", Otherwise::kIgnored, kWarnings},
    {"--warning-unary-request-duration", Kind::kValue, "", Otherwise::kIgnored, kWarnings},
    {"--experimental-warning-unary-request-duration", Kind::kValue, "", Otherwise::kIgnored,
     kWarnings},
    {"--enable-log-rotation", Kind::kSwitch, "false", Otherwise::kIgnored, kLogFiles},
    {"--log-rotation-config-json", Kind::kValue, "", Otherwise::kIgnored, kLogFiles},
};

// Converts the values that Go accepts for a boolean flag to "true" or "false".
std::string AsSwitch(std::string value) {
  std::ranges::transform(value, value.begin(), [](unsigned char c) { return std::tolower(c); });
  if (value == "1" || value == "t") return "true";
  if (value == "0" || value == "f") return "false";
  return value;
}

bool IsUsual(const EtcdFlag& flag, const std::string& value) {
  const std::vector<std::string> usual = SplitCommas(flag.usual);
  return std::ranges::find(usual, value) != usual.end();
}

}  // namespace

void EtcdFlags::Define(CLI::App* app) {
  for (const EtcdFlag& flag : kFlags) {
    std::string& value = values_.emplace_back();
    CLI::Option* option = flag.kind == Kind::kSwitch ? app->add_flag(flag.name, value)
                                                     : app->add_option(flag.name, value);
    option->group("");
  }
}

Status EtcdFlags::Check(std::vector<std::string>* notes) const {
  for (size_t i = 0; i < values_.size(); ++i) {
    const EtcdFlag& flag = kFlags[i];
    const std::string value = flag.kind == Kind::kSwitch ? AsSwitch(values_[i]) : values_[i];
    if (value.empty() || IsUsual(flag, value)) continue;
    if (flag.otherwise == Otherwise::kRefused) {
      return {Code::kInvalidArgument,
              std::string(flag.name) + "=" + value + " is not supported: " + flag.why};
    }
    notes->push_back(std::string(flag.name) + " has no effect: " + flag.why);
  }
  return Status::Ok();
}

}  // namespace raftkv::server
