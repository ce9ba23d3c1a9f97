// Takes a data directory into use for this process, by running a start::Starter on the real machine.
#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "backup/place/place.h"
#include "common/status.h"
#include "datadir/open.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/node/security.h"
#include "server/peer/first_start_wait.h"
#include "start/starter.h"
#include "store/engine/directory_lock.h"

namespace raftkv::server {

struct NodeDirectory {
  std::unique_ptr<store::DirectoryLock> lock;  // first, so that it is released last
  std::unique_ptr<start::Started> started;
  MemberIdentity identity;
};

FirstStartOptions MakeFirstStartOptions(const ServerOptions& options,
                                        const MemberIdentity& identity,
                                        const NodeCertificates& certificates);

// Opens the directory and recovers the node's state. It may first found, join or recover a cluster,
// and wait for other members. `tables_max` limits the open tables. `backup_place` may be null.
// Returns kCancelled if `stop` interrupts it.
StatusOr<NodeDirectory> OpenNodeDirectory(const ServerOptions& options, const MemoryBudget& memory,
                                          const NodeCertificates& certificates, int tables_max,
                                          backup::Place* backup_place, const std::stop_token& stop);

// Records in the directory that the node runs from now on, and logs what was recovered.
Status RecordStart(const std::string& data_dir, datadir::Directory* data);

}  // namespace raftkv::server
