// Lets a node go on where a stopped etcd left off (docs/operate/migration.md).
#pragma once

#include <stop_token>

#include "common/status.h"
#include "server/config/options.h"
#include "server/node/security.h"

namespace raftkv::server {

// Does nothing unless the data directory is, or was, etcd's. Then the node's own data is in a folder
// within it. The first start makes that folder from etcd's files, which it only reads, and waits for
// the other members (etcd/origin.h). Afterwards `options` name that folder, and etcd's ids and members.
Status TakeOverFromEtcd(ServerOptions* options, const NodeCertificates& certificates,
                        const std::stop_token& stop);

}  // namespace raftkv::server
