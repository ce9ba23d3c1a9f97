// Lets a new node find out which member of the cluster it is.
#pragma once

#include <chrono>
#include <stop_token>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "server/config/options.h"
#include "server/net/dialer.h"

namespace raftkv::server {

struct ClusterMember {
  NodeId id;
  std::string name;  // empty until it has started
  std::vector<std::string> peer_urls;
  bool learner = false;
  bool removed = false;  // listed only so that it can learn of its removal

  bool operator==(const ClusterMember&) const = default;
};

// Lists the members of a cluster, as one of its nodes knows them.
struct JoinedCluster {
  ClusterId cluster;
  NodeId self;    // in AskToJoin's result: the id of the asking node
  NodeId leader;  // none: not known
  std::vector<ClusterMember> members;
};

// Returns a message for the operator that says why a member does not start, and how to replace it.
// It is for a member that ran before and lost its data directory.
std::string HowToReplaceLostMember(NodeId id);

// Asks the node at `url` for the members. It answers only if a majority has confirmed them.
StatusOr<JoinedCluster> AskMembers(const Url& url, std::chrono::steady_clock::duration patience,
                                   const std::stop_token& stop, const Dialer& dialer);

// Asks the nodes at `ask` until one of them lists a member whose peer URLs are exactly `own`, in
// any order. Skips own URLs in `ask`. Blocks until `timeout` or `stop`. Errors:
//   kUnavailable         no node answered
//   kNotFound            no node lists such a member: it must be added first
//   kCorruption          that member votes already, so it has lost its data
//   kFailedPrecondition  that member was removed, or the nodes have another version
//   kCancelled           a stop was requested
StatusOr<JoinedCluster> AskToJoin(const std::vector<Url>& ask, const std::vector<Url>& own,
                                  std::chrono::milliseconds timeout,
                                  const std::stop_token& stop = {}, const Dialer& dialer = {});

}  // namespace raftkv::server
