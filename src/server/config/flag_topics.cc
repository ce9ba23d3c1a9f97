#include "server/config/flag_topics.h"

namespace raftkv::server {

std::vector<cli::Topic> FlagTopics() {
  return {
      {"General",
       {"--name", "--data-dir", "--wal-dir", "--config-file", "--processors", "--etcd-version",
        "--help", "--version"}},
      {"Addresses",
       {"--listen-client-urls", "--advertise-client-urls", "--listen-peer-urls",
        "--initial-advertise-peer-urls", "--listen-*", "--advertise-*"}},
      {"Cluster",
       {"--initial-*", "--discovery-*", "--heartbeat-interval", "--election-timeout",
        "--max-learners", "--hold-upgrades"}},
      {"HTTP", {"--enable-grpc-gateway", "--host-whitelist", "--cors"}},
      {"Requests, watches and sessions", {"--max-*", "--session-ttl", "--watch-*"}},
      {"TLS for clients",
       {"--cert-file", "--key-file", "--trusted-ca-file", "--client-*", "--auto-tls"}},
      {"TLS between members", {"--peer-*"}},
      {"TLS for clients and members",
       {"--tls-*", "--cipher-suites", "--self-signed-cert-validity"}},
      {"Logins and audit", {"--auth-*", "--bcrypt-cost", "--audit-*"}},
      {"Key history, disk and memory",
       {"--auto-compaction-*", "--free-space-reserve-bytes", "--quota-backend-bytes",
        "--defrag-rate-bytes", "--block-cache-bytes", "--memtable-bytes", "--memory-limit-bytes"}},
      {"Restarts and lagging members", {"--wal-bytes-max", "--replay-*", "--snapshot-*"}},
      {"Backups", {"--backup-*", "--restore-*", "--snapshot-format"}},
      {"Damage and recovery", {"--corrupt-check-*", "--heal", "--force-new-cluster"}},
      {"Logging", {"--log-*", "--enable-log-rotation", "--warning-*"}},
  };
}

}  // namespace raftkv::server
