// Finds the members of a new cluster in DNS SRV records, as etcd does for --discovery-srv.
#pragma once

#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"

namespace raftkv::server {

// Returns the peer URLs in the records _etcd-server-ssl._tcp.DOMAIN and _etcd-server._tcp.DOMAIN.
// Returns kUnavailable if there are none. Blocks for as long as name servers take.
StatusOr<std::vector<Url>> LookUpMembers(const ServerOptions& options);

// Makes each URL a member, and sets the members and the ids in `identity`. A member knows no name but
// its own, so the ids follow from the URLs. Fails unless one URL leads to an advertised one.
Status SetDiscoveredMembers(const ServerOptions& options, const std::vector<Url>& urls,
                            MemberIdentity* identity);

}  // namespace raftkv::server
