// Carries out --force-new-cluster and the requests of `raftkvctl recover`, at a node's start.
#pragma once

#include <stop_token>
#include <vector>

#include "common/membership.h"
#include "common/status.h"
#include "datadir/open.h"
#include "datadir/recover_request.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "server/peer/recovery_calls.h"

namespace raftkv::server {

// Returns the calls to the members other than `options.id`.
PeerCalls CallsToMembers(const ServerOptions& options, const Membership& members,
                         const Dialer& dialer, const std::stop_token& stop);

// Asks the other members whether this one, whose log ends at `last`, should go on without them.
// Returns kFailedPrecondition if they have a majority, and kOutOfRange if one of them has more.
Status CheckMayGoOnAlone(const PeerCalls& calls, ClusterId cluster, const LogPosition& last,
                         const datadir::RecoverRequest& request);

// Refuses --force-new-cluster where a start would only wait for a cluster that was lost.
Status CheckHasDataToForce(const ServerOptions& options);

// Makes a new cluster of this member if that is asked for. Returns true if it has: then the
// directory must be opened again. `options` has the directory's ids.
StatusOr<bool> ForceIfAsked(const ServerOptions& options, datadir::Directory* data,
                            const Dialer& dialer, const std::stop_token& stop);

}  // namespace raftkv::server
