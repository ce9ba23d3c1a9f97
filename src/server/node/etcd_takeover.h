// Lets a node go on where a stopped etcd left off (docs/operate/migration.md).
#pragma once

#include <stop_token>

#include "common/status.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/node/security.h"

namespace raftkv::server {

// Returns whether the data directory holds etcd's data that has yet to be converted. If it was
// converted before, changes `identity` to name the node's own folder within it, and etcd's ids and
// members. An error says why the node must not run on the directory.
StatusOr<bool> LookForEtcdData(MemberIdentity* identity);

// Makes the node's own folder from etcd's files, which it only reads, and waits for the other members
// (etcd/origin.h). Changes `identity` in the same way.
Status ConvertEtcdData(const ServerOptions& options, MemberIdentity* identity,
                       const NodeCertificates& certificates, const std::stop_token& stop);

}  // namespace raftkv::server
