#include "server/net/descriptors.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>

#include "common/log.h"

namespace raftkv::server {
namespace {

// Beside the tables that it keeps open the database needs some for its log and for what it writes.
// The rest of the process, with its own files and its connections to other members, is in this too.
constexpr int kOtherFiles = 192;
// Two backups and a snapshot for another member open tables of their own (snapshot_store.cc).
constexpr int kCheckpoints = 3;
// From other members: two streams, a snapshot and a question each, and some that are new or going.
constexpr int kPeerConnections = 64;

}  // namespace

DescriptorShares ShareDescriptors(rlim_t limit) {
  const int all = static_cast<int>(std::min<rlim_t>(limit, INT_MAX));
  DescriptorShares shares;
  // A read in key order takes large values from all blob files in turn, so it is much faster if they
  // all stay open. There are about 25 for each GB.
  shares.tables_max = std::max(std::min(all / 8, kUsualTablesMax), std::min(all / 32, 4096));
  shares.peers_end =
      all - shares.tables_max - kCheckpoints * CheckpointTablesMax(shares.tables_max) - kOtherFiles;
  shares.monitors_end = shares.peers_end - kPeerConnections;
  shares.http_end = shares.monitors_end - kMonitorConnectionsMin;
  shares.clients_end = shares.http_end - kHttpConnectionsMin;
  return shares;
}

StatusOr<DescriptorShares> ClaimDescriptors() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return Status(Code::kInternal,
                  std::string("can't read the limit of open files: ") + std::strerror(errno));
  }
  if (limit.rlim_max < kDescriptorsMin) {
    return Status(Code::kFailedPrecondition,
                  "this process may open " + std::to_string(limit.rlim_max) +
                      " files at most (the hard limit), and a node needs " +
                      std::to_string(kDescriptorsMin) +
                      "; raise it: ulimit -n in a shell, LimitNOFILE= in a systemd unit, --ulimit "
                      "nofile= for a container");
  }
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  // Refused where the hard limit is above what the kernel gives any process (fs.nr_open).
  if (before < limit.rlim_max && setrlimit(RLIMIT_NOFILE, &limit) != 0) {
    LogWarning("can't raise the limit of open files from {} to {}: {}", before, limit.rlim_max,
               std::strerror(errno));
    limit.rlim_cur = before;
  }
  if (limit.rlim_cur < kDescriptorsMin) {
    return Status(Code::kFailedPrecondition,
                  "this process may open " + std::to_string(limit.rlim_cur) +
                      " files at most, and a node needs " + std::to_string(kDescriptorsMin) +
                      "; raise the soft limit: ulimit -Sn");
  }
  const DescriptorShares shares = ShareDescriptors(limit.rlim_cur);
  LogInfo("open files at most={} of these for clients={}", limit.rlim_cur, shares.clients_end);
  return shares;
}

void ConnectionLimit::CannotAccept(int error) {
  if (log_pause_.Over())
    LogWarning("can't accept {} connections: {}", whose_, std::strerror(error));
}

}  // namespace raftkv::server
