// Decides which calls of other members this node serves.
#pragma once

#include <grpcpp/grpcpp.h>

#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "common/types.h"
#include "datadir/old_members.h"
#include "rpc/server.h"
#include "server/net/peer_cluster.h"
#include "server/peer/address_names.h"
#include "tls/certificate.h"

namespace raftkv::server {

// Holds the identity that the caller of a peer call has sent (peer_metadata.h).
struct PeerCaller {
  std::string version;
  bool tells_level = false;
  uint64_t cluster = 0;
  NodeId from;
  NodeId to;
  std::string from_url;
  std::string history;  // encoded; empty from a node without data
  std::string address;  // for the log
  bool has_certificate = false;
  tls::X509Ptr certificate;  // null if it can't be read
};
PeerCaller ReadPeerCaller(const grpc::ServerContextBase& context);
PeerCaller ReadPeerCaller(const rpc::Fields& metadata, const rpc::Caller& connection);
// Returns the caller's address as clients' are written: "10.0.0.1:2380" or "[::1]:2380".
std::string AddressOf(const PeerCaller& caller);
// `what` says who runs which version.
grpc::Status TooOldRefusal(const std::string& what);

// Says which certificates make a caller a member, besides those that are valid for the host in its
// peer URL or for the address that it calls from.
struct CallerRules {
  bool admits_any_host = false;
  // Certificates without any host are usually those of clients, and often from the same CA.
  bool admits_no_host = false;
  bool looks_up_names = false;  // admits those with a DNS name of the caller's address
  // Reports that a caller was refused for its history. Must not block.
  std::function<void()> on_other_history = nullptr;
  std::function<datadir::OldMembers()> old_members = nullptr;
};

// Checks the identity of callers. Thread-safe.
class CallerCheck {
 public:
  // Returns a member's peer URLs, or none if the member is not known.
  using PeerUrls = std::function<std::vector<std::string>(NodeId member)>;

  // Creates the check for the node `self`.
  CallerCheck(const PeerCluster& cluster, NodeId self, PeerUrls peer_urls,
              const CallerRules& rules = {})
      : cluster_(cluster), self_(self), peer_urls_(std::move(peer_urls)), rules_(rules) {}

  // Returns OK if the call is from a member of this cluster and for this node. Logs a refusal.
  grpc::Status Check(const PeerCaller& caller) const;
  // Returns OK if the call is from a member of this cluster, whichever node it is for. Does not
  // log.
  grpc::Status CheckSender(const PeerCaller& caller) const;
  // Checks a call from a node that has no id yet: only its protocol version and its certificate.
  // If it claims `peer_urls`, the certificate must be one for a member with these. Logs a refusal.
  grpc::Status CheckNewcomer(const PeerCaller& caller,
                             const std::vector<std::string>& peer_urls = {}) const;

  // Returns a refusal if `member`, whose call did not tell its level, is known to be too old.
  grpc::Status CheckAge(NodeId member) const;

  // Sets which members were removed from the cluster.
  void SetRemoved(std::set<NodeId> removed);
  bool IsRemoved(NodeId member) const;

 private:
  static grpc::Status CheckVersion(const PeerCaller& caller);
  grpc::Status CheckHistory(const PeerCaller& caller) const;
  grpc::Status FindFault(const PeerCaller& caller) const;
  // Returns an error if the caller's certificate belongs to another member or to a client.
  grpc::Status CheckCertificate(const PeerCaller& caller, std::vector<std::string> urls = {}) const;

  const PeerCluster cluster_;
  const NodeId self_;
  const PeerUrls peer_urls_;
  const CallerRules rules_;
  const std::shared_ptr<AddressNames> names_ = std::make_shared<AddressNames>();
  mutable std::mutex mutex_;
  std::set<NodeId> removed_;
};

}  // namespace raftkv::server
