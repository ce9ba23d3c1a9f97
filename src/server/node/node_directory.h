// Takes a data directory into use for this process: creates and locks it, bootstraps it at a first
// start, and refuses one that this node must not run on.
#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "common/status.h"
#include "datadir/open.h"
#include "server/config/options.h"
#include "server/node/security.h"
#include "server/peer/first_start_wait.h"
#include "store/engine/directory_lock.h"

namespace raftkv::server {

// The folders in a data directory for snapshots that are being received and sent.
inline constexpr char kIncomingSnapshotFolder[] = "snapshot.in";
inline constexpr char kOutgoingSnapshotFolder[] = "snapshot.out";

struct NodeDirectory {
  std::unique_ptr<store::DirectoryLock> lock;  // first, so that it is released last
  datadir::Directory data;
};

FirstStartOptions MakeFirstStartOptions(const ServerOptions& options,
                                        const NodeCertificates& certificates);

// Carries out --discovery-srv, if it is given and the node has no database yet.
Status DiscoverMembers(ServerOptions* options);

// Opens the directory and recovers the node's state. At a first start, waits for the other members.
// Use the ids in the engine's identity afterwards: a member that joined got them from the cluster.
// `tables_max` limits the open tables. Returns kCancelled if `stop` interrupts it.
StatusOr<NodeDirectory> OpenNodeDirectory(const ServerOptions& options,
                                          const NodeCertificates& certificates, int tables_max,
                                          const std::stop_token& stop);

// Works like OpenNodeDirectory for a directory whose data was just set aside. The node joins as the
// new member that `others` have in its place.
StatusOr<NodeDirectory> RejoinInDirectory(const ServerOptions& options,
                                          const NodeCertificates& certificates, int tables_max,
                                          const std::vector<Url>& others,
                                          const std::stop_token& stop);

// Records in the directory that the node runs from now on, and logs what was recovered.
Status RecordStart(const ServerOptions& options, datadir::Directory* data);

// Marks the directory of a removed member, so that a supervisor can't start it again.
void MarkRemoved(const ServerOptions& options, const std::string& reason);

}  // namespace raftkv::server
