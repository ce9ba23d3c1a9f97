// Runs the first start of a member of a new cluster (wal/first_start.h) over the network.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "common/url.h"
#include "server/config/options.h"
#include "server/net/connection_acceptor.h"
#include "server/net/dialer.h"
#include "server/peer/caller_check.h"
#include "server/peer/peer_service.h"
#include "start/desk.h"

namespace raftkv::server {

struct FirstStartOptions {
  std::string record_path;  // wal::kFirstStartFile in the data directory
  ClusterId cluster;
  NodeId self;
  std::vector<MemberOptions> members;  // all members of the new cluster, including this one
  std::vector<Url> listen_peer_urls;
  AcceptorTls tls;  // for listen_peer_urls
  CallerRules caller_rules;
  Dialer dialer;
  start::Desk* desk = nullptr;  // tells other nodes what this one waits for
  // For members that come from etcd (etcd/origin.h): this one's origin, and a function that gets
  // those of all others before the member may start. Its error ends the wait.
  std::string etcd_origin;
  std::function<Status(const std::map<NodeId, std::string>&)> take_origins;
};

// Asks `member` whether `self` may start. Returns kFailedPrecondition if the call is refused, and
// kUnavailable if nobody answers.
StatusOr<peer::v1::FirstStartResponse> AskFirstStart(const Dialer& dialer, const Url& url,
                                                     ClusterId cluster, NodeId self, NodeId member,
                                                     const std::stop_token& stop);

// Answers that question for the other members, while this one has no database. Without a `record`, it only
// says what the node waits for.
class FounderService {
 public:
  FounderService(const FirstStartOptions& options, const wal::FirstStart* record);
  Status Start(const FirstStartOptions& options);

 private:
  ConnectionLimit connections_;
  PeerService service_;
};

// For members that come from etcd. Waits until every other one has confirmed that this one may start
// (wal/first_start.h). Meanwhile it answers the same question for them, at the peer URLs. It blocks
// as long as a member is missing, and regularly logs which one. Errors:
//   kCancelled           a stop was requested
//   kUnavailable         can't listen on a peer URL
//   kFailedPrecondition  this member ran before and lost its data; the message says what to do
Status WaitForFirstStart(const FirstStartOptions& options, const std::stop_token& stop);

}  // namespace raftkv::server
