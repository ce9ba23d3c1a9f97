#include "server/config/etcd_flags.h"

#include <algorithm>
#include <cctype>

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
    "the leader compares the members' data by itself; see --corrupt-check-time";
constexpr char kDiscovery[] =
    "raftkv uses no discovery service; name the members in --initial-cluster, or use "
    "--discovery-srv";
constexpr char kNoV2[] = "raftkv has no v2 API; have clients use v3 (Patroni: etcd3)";
constexpr char kProxy[] = "raftkv has no proxy mode; clients may ask any member";
constexpr char kTracing[] = "raftkv sends no traces; /metrics has how long requests take";
constexpr char kCheckpoints[] = "the time that leases have left is always saved every 5 minutes";
constexpr char kMemoryLock[] =
    "raftkv locks no memory; --block-cache-bytes sets the size of its cache";
constexpr char kDowngrade[] = "raftkv has no Downgrade call";
constexpr char kAlways[] = "it is always on";

constexpr EtcdFlag kFlags[] = {
    {"--snapshot-count", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--max-snapshots", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--max-wals", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
    {"--experimental-snapshot-catchup-entries", Kind::kValue, "", Otherwise::kIgnored, kSnapshots},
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
    {"--v2-deprecation", Kind::kValue, "not-yet,write-only,write-only-drop-data,gone",
     Otherwise::kIgnored, "raftkv has no v2 API"},
    {"--proxy", Kind::kValue, "off", Otherwise::kRefused, kProxy},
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
     "CompactHashCheck) by itself, see --corrupt-check-time"},
    {"--discovery", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-endpoints", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--discovery-token", Kind::kValue, "", Otherwise::kRefused, kDiscovery},
    {"--unsafe-no-fsync", Kind::kSwitch, "false", Otherwise::kIgnored,
     "every write is synced to the disk before it is confirmed"},
    {"--enable-pprof", Kind::kSwitch, "false", Otherwise::kIgnored,
     "it profiles programs in Go; use perf"},
    {"--metrics", Kind::kValue, "basic,extensive", Otherwise::kIgnored, "there is one set"},
    {"--logger", Kind::kValue, "zap", Otherwise::kIgnored, "see --log-format and --log-level"},
    {"--enable-v2", Kind::kSwitch, "false", Otherwise::kIgnored, kNoV2},
    {"--experimental-enable-v2v3", Kind::kValue, "", Otherwise::kIgnored, kNoV2},
    {"--proxy-failure-wait", Kind::kValue, "", Otherwise::kIgnored, kProxy},
    {"--proxy-refresh-interval", Kind::kValue, "", Otherwise::kIgnored, kProxy},
    {"--proxy-dial-timeout", Kind::kValue, "", Otherwise::kIgnored, kProxy},
    {"--proxy-write-timeout", Kind::kValue, "", Otherwise::kIgnored, kProxy},
    {"--proxy-read-timeout", Kind::kValue, "", Otherwise::kIgnored, kProxy},
    {"--discovery-fallback", Kind::kValue, "proxy,exit", Otherwise::kIgnored, kDiscovery},
    {"--discovery-proxy", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-dial-timeout", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-request-timeout", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-keepalive-time", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-keepalive-timeout", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-cert", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-key", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-cacert", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-user", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-password", Kind::kValue, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-insecure-transport", Kind::kSwitch, "", Otherwise::kIgnored, kDiscovery},
    {"--discovery-insecure-skip-tls-verify", Kind::kSwitch, "", Otherwise::kIgnored, kDiscovery},
    {"--raft-read-timeout", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--raft-write-timeout", Kind::kValue, "", Otherwise::kIgnored, kConnections},
    {"--experimental-set-member-localaddr", Kind::kSwitch, "false", Otherwise::kIgnored,
     "the system chooses the address from which a member connects"},
    {"--enable-distributed-tracing", Kind::kSwitch, "false", Otherwise::kIgnored, kTracing},
    {"--distributed-tracing-address", Kind::kValue, "", Otherwise::kIgnored, kTracing},
    {"--distributed-tracing-service-name", Kind::kValue, "", Otherwise::kIgnored, kTracing},
    {"--distributed-tracing-instance-id", Kind::kValue, "", Otherwise::kIgnored, kTracing},
    {"--distributed-tracing-sampling-rate", Kind::kValue, "", Otherwise::kIgnored, kTracing},
    {"--memory-mlock", Kind::kSwitch, "false", Otherwise::kIgnored, kMemoryLock},
    {"--downgrade-check-time", Kind::kValue, "", Otherwise::kIgnored, kDowngrade},
    {"--experimental-enable-distributed-tracing", Kind::kSwitch, "false", Otherwise::kIgnored,
     kTracing},
    {"--experimental-distributed-tracing-address", Kind::kValue, "", Otherwise::kIgnored, kTracing},
    {"--experimental-distributed-tracing-service-name", Kind::kValue, "", Otherwise::kIgnored,
     kTracing},
    {"--experimental-distributed-tracing-instance-id", Kind::kValue, "", Otherwise::kIgnored,
     kTracing},
    {"--experimental-distributed-tracing-sampling-rate", Kind::kValue, "", Otherwise::kIgnored,
     kTracing},
    {"--experimental-memory-mlock", Kind::kSwitch, "false", Otherwise::kIgnored, kMemoryLock},
    {"--experimental-downgrade-check-time", Kind::kValue, "", Otherwise::kIgnored, kDowngrade},
    {"--experimental-enable-lease-checkpoint", Kind::kSwitch, "true", Otherwise::kIgnored,
     kCheckpoints},
    {"--experimental-enable-lease-checkpoint-persist", Kind::kSwitch, "true", Otherwise::kIgnored,
     kCheckpoints},
    {"--experimental-stop-grpc-service-on-defrag", Kind::kSwitch, "false", Otherwise::kIgnored,
     "a member serves as usual while it is defragmented"},
    {"--next-cluster-version-compatible", Kind::kSwitch, "false", Otherwise::kIgnored, kDowngrade},
    {"--log-package-levels", Kind::kValue, "", Otherwise::kIgnored,
     "there is one level; see --log-level"},
};

// etcd still takes these flags of its first versions, as switches, and ignores them.
constexpr const char* kObsolete[] = {"cluster-active-size",
                                     "cluster-remove-delay",
                                     "cluster-sync-interval",
                                     "config",
                                     "force",
                                     "max-result-buffer",
                                     "max-retry-attempts",
                                     "peer-heartbeat-interval",
                                     "peer-election-timeout",
                                     "retry-interval",
                                     "snapshot",
                                     "v",
                                     "vv",
                                     "test.coverprofile",
                                     "test.outputdir"};

// Converts the values that Go or YAML accept for a boolean to "true" or "false".
std::string AsSwitch(std::string value) {
  std::ranges::transform(value, value.begin(), [](unsigned char c) { return std::tolower(c); });
  if (value == "1" || value == "t" || value == "yes" || value == "on") return "true";
  if (value == "0" || value == "f" || value == "no" || value == "off") return "false";
  return value;
}

bool IsUsual(const EtcdFlag& flag, const std::string& value) {
  const std::vector<std::string> usual = SplitCommas(flag.usual);
  return std::ranges::find(usual, value) != usual.end();
}

}  // namespace

void AddEtcdFlags(KnownFlags* flags) {
  for (const EtcdFlag& flag : kFlags) {
    const std::string name = flag.name + 2;
    (*flags)[name] = {
        name, flag.kind == Kind::kSwitch ? KnownFlag::Kind::kSwitch : KnownFlag::Kind::kText};
  }
  for (const char* name : kObsolete) {
    (*flags)[name] = {name, KnownFlag::Kind::kSwitch, /*is_command_line_only=*/true};
  }
}

Status CheckEtcdFlags(const Settings& settings, std::vector<std::string>* notes) {
  for (const EtcdFlag& flag : kFlags) {
    const Setting* const given = settings.Find(flag.name + 2);
    if (given == nullptr) continue;
    const std::string value = flag.kind == Kind::kSwitch ? AsSwitch(given->value) : given->value;
    if (value.empty() || IsUsual(flag, value)) continue;
    if (flag.otherwise == Otherwise::kRefused) {
      return {Code::kInvalidArgument,
              std::string(flag.name) + "=" + value + " is not supported: " + flag.why};
    }
    notes->push_back(std::string(flag.name) + " has no effect: " + flag.why);
  }
  for (const std::string name : kObsolete) {
    if (settings.Find(name) != nullptr) {
      notes->push_back("--" + name + " has no effect: etcd ignores it too" +
                       (name == "config" ? "; a config file is named by --config-file" : ""));
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::server
