// Reads the settings of a node from flags and the config file, and checks them.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/place/place_options.h"
#include "common/formats/moment.h"
#include "common/identity.h"
#include "common/machine/memory_plan.h"
#include "common/machine/thread_counts.h"
#include "common/status.h"
#include "common/types.h"
#include "common/url.h"
#include "server/auth/auth_options.h"
#include "server/config/settings.h"
#include "tls/tls_config.h"

namespace raftkv::server {

// Describes one member of --initial-cluster.
struct MemberOptions {
  std::string name;
  NodeId id;
  Url peer_url;
  std::vector<Url> more_peer_urls = {};

  std::vector<Url> peer_urls() const {
    std::vector<Url> all = more_peer_urls;
    all.insert(all.begin(), peer_url);
    return all;
  }
};

// Says how much history of the keys the leader keeps. If both are 0, it keeps everything.
struct AutoCompaction {
  uint64_t period_ms = 0;  // keeps what is newer than this
  uint64_t revisions = 0;  // keeps this many of the latest revisions
};

// Holds the flags of the continuous backup.
struct BackupOptions {
  backup::PlaceOptions to;  // its place is empty if there is no such backup
  uint64_t lag_ms = 10'000;
  uint64_t full_every_ms = 24ull * 3600 * 1000;
  uint64_t check_every_ms = 24ull * 3600 * 1000;
  uint64_t retention_ms = 7 * 24ull * 3600 * 1000;
  uint64_t log_bytes_max = 256ull << 20;  // that a member keeps while the backup is behind
};

// Says when a request counts as slow. The defaults are etcd's.
struct SlowLimits {
  std::chrono::nanoseconds request = std::chrono::milliseconds(300);
  std::chrono::nanoseconds apply = std::chrono::milliseconds(100);  // its work in the store
};

// Says where the log goes.
struct LogOutputs {
  bool to_stderr = true;
  bool to_stdout = false;
  std::vector<std::string> files;
  uint64_t rotate_bytes = 0;  // a new file begins at this size; 0: never
  uint64_t older_files_max = 0;
};

// The most that --max-request-bytes allows. A snapshot chunk must hold a record of this size with its
// key escaped to twice its length (store/snapshot/snapshot_format.h), and a connection between
// members must carry an append message with such a record.
inline constexpr uint64_t kRequestBytesMax = 50 << 20;

// Holds the settings of a node. Flags that etcd also has keep etcd's names, meanings and defaults.
// They stay constant after ParseOptions. What the start finds out is in MemberIdentity.
struct ServerOptions {
  std::string name = "default";
  std::string config_file;
  std::string etcd_wal_dir;  // where etcd's log is, if not in its data directory
  std::vector<Url> listen_client_urls;
  std::vector<Url> advertise_client_urls;
  std::vector<Url> listen_peer_urls;
  std::vector<Url> initial_advertise_peer_urls;
  std::vector<Url> listen_http_urls;  // also those of --listen-client-http-urls
  std::vector<Url> advertise_http_urls;
  std::vector<Url> listen_metrics_urls;
  tls::TlsConfig client_tls;  // for clients, HTTP and metrics
  tls::TlsConfig peer_tls;
  // Whether the node makes a certificate for the port by itself (node/self_signed.h).
  bool client_auto_tls = false;
  bool peer_auto_tls = false;
  uint32_t self_signed_years = 1;
  bool skips_peer_hosts = false;       // the certificate of a member that calls may be for any host
  std::string etcd_version = "3.6.0";  // the oldest that etcd's Go client 3.7 accepts
  bool serves_gateway = true;
  std::vector<std::string> cipher_suites;   // for TLS 1.2, by IANA's names; empty: the usual ones
  std::vector<std::string> host_whitelist;  // more host names that HTTP requests may use
  std::vector<std::string> cors;            // origins whose web pages may use this node; "*": any
  // If not empty, DNS names the first members (peer/srv_discovery.h).
  std::string discovery_srv;
  std::string discovery_srv_name;
  std::string initial_cluster_token = "raftkv-cluster";
  uint32_t heartbeat_interval_ms = 100;
  uint32_t election_timeout_ms = 1000;
  uint64_t max_request_bytes = 1536 * 1024;
  uint32_t max_txn_ops = 128;
  uint32_t max_inflight_requests = 20000;
  uint32_t max_watches = 2'000'000;
  uint32_t max_http_requests = 20'000;
  uint32_t max_http_watches = 200'000;
  uint32_t processors = 0;  // these two are the flags; 0: as the machine has it
  uint64_t memory_limit_bytes = 0;
  ThreadCounts threads;
  MemoryFlags memory_flags;
  uint64_t system_memory_bytes = kUsualMachineBytes;  // of the container or machine, at the start
  bool follows_system_memory = false;  // whether that is read again while the node runs
  uint64_t block_cache_bytes = MemoryPlan().block_cache_bytes;
  uint64_t memtable_bytes = MemoryPlan().memtable_bytes;
  uint64_t log_memtable_bytes = MemoryPlan().log_memtable_bytes;  // has no flag
  uint64_t wal_bytes_max = 256ull << 20;
  // The session limits that this node requests from the cluster, if any: see
  // session_limits_request.h.
  std::optional<uint64_t> session_ttl_ms;
  std::optional<uint64_t> max_sessions;
  bool join_existing = false;      // --initial-cluster-state existing, or auto
  bool may_found_cluster = false;  // auto
  // How many log entries to keep after they are durably applied, for followers that lag a little.
  uint64_t snapshot_catchup_entries = 5000;
  bool catchup_entries_may_grow = false;           // True unless the operator has set that number.
  uint64_t snapshot_catchup_bytes = 128ull << 20;  // at most about this many bytes of them
  // The applied state is flushed when a restart would have to replay more than any of these. The
  // last one is the CPU time that applying the entries took.
  uint64_t replay_entries_max = 40'000;
  uint64_t replay_bytes_max = 48ull << 20;
  uint64_t replay_ms_max = 500;
  uint64_t snapshot_rate_bytes = 100ull << 20;       // per second; 0: no limit
  uint64_t free_space_reserve_bytes = 256ull << 20;  // below it: alarm NOSPACE; 0: off
  uint64_t corrupt_check_time_s = 3600;              // 0: off
  // "etcd" or "raftkv": the format of backups for clients that don't ask for one.
  std::string snapshot_format = "etcd";
  AutoCompaction auto_compaction;
  int64_t quota_backend_bytes = 0;  // above it: alarm NOSPACE; 0 or less: off
  BackupOptions backup;
  bool restores_if_empty = false;
  std::string restore_history;
  PastPoint restore_to;
  bool heals = false;
  bool holds_upgrades = false;
  bool forces_new_cluster = false;
  AuthOptions auth;
  uint64_t defrag_rate_bytes = 32ull << 20;  // per second; 0: no limit
  uint32_t max_learners = 3;
  // How often idle watches that ask for progress are told that they have missed nothing.
  uint64_t watch_progress_interval_ms = 600'000;
  std::string log_level = "info";
  std::string log_format = "text";
  LogOutputs log_outputs;
  SlowLimits slow;

  // The start begins with these, and may find that the directory says otherwise. Everything after
  // the start must use MemberIdentity instead.
  std::string given_data_dir;                // default: ./<name>.raftkv
  std::vector<MemberOptions> given_members;  // --initial-cluster; includes this node
  ClusterId derived_cluster_id;
  NodeId derived_id;

  MemoryPlan FirstMemoryPlan() const { return PlanMemory(memory_flags, system_memory_bytes); }

  // Returns how long a request may wait for its result: 5 s plus two election timeouts, as in etcd.
  uint64_t RequestTimeoutMs() const { return 5000 + 2ull * election_timeout_ms; }
};

// Holds the result of reading the command line.
struct ParsedOptions {
  ServerOptions options;
  bool exit_now = false;  // --help or --version: print `output` and exit
  std::string output;
  std::vector<std::string> warnings;  // for the log
  // For the log: flags that have no effect, and flags set by the environment.
  std::vector<std::string> notes;
};

// Reads the flags from the command line, and from --config-file or, if there is none, from the
// environment. The command line overrides both. For `variables`, see ReadEnvironment. Returns
// kInvalidArgument if a flag, key or value is wrong, with a message that says what to do.
// Some defaults follow `memory_limit_bytes` (memory_defaults.h). `follows_system_memory` says that
// this is the system's real limit, which the node is to read again while it runs.
StatusOr<ParsedOptions> ParseOptions(int argc, const char* const* argv,
                                     const char* const* variables = nullptr,
                                     uint64_t memory_limit_bytes = kUsualMachineBytes,
                                     size_t processors = 2, bool follows_system_memory = false);

// Returns all flags that ParseOptions takes.
KnownFlags AllFlags();

// Returns the version of this binary, e.g. "0.1.0".
std::string Version();

}  // namespace raftkv::server
