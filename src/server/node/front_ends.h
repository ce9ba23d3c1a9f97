// Runs a node's three servers: for other members, for HTTP, and for gRPC clients.
#pragma once

#include <chrono>
#include <memory>

#include "common/status.h"
#include "rpc/event_loop.h"
#include "server/api/node_api.h"
#include "server/config/options.h"
#include "server/grpc/client_api.h"
#include "server/http/http_api.h"
#include "server/metrics/metrics.h"
#include "server/metrics/peer_metrics.h"
#include "server/net/descriptors.h"
#include "server/node/member.h"
#include "server/node/recovery_watch.h"
#include "server/node/security.h"
#include "server/peer/peer_service.h"
#include "wal/first_start.h"

namespace raftkv::server {

// One thread starts and stops it.
class FrontEnds {
 public:
  // All arguments but `descriptors` must outlive this object.
  FrontEnds(const ServerOptions& options, const DescriptorShares& descriptors, Member* member,
            NodeApi* api, RecoveryWatch* recovery, Tokens* tokens, Metrics* metrics);

  // Binds the addresses, and serves members on `event_loop` and gRPC clients on `client_loops`.
  // Call it after Member::Start.
  // The servers must be stopped even if this fails.
  // `on_notes` gets what other members tell this one outside Raft, and must not block.
  using OnNotes = std::function<void(NodeId from, const peer::v1::Notes&)>;
  Status Start(const NodeCertificates& certificates, rpc::EventLoop* event_loop,
               const std::vector<rpc::EventLoop*>& client_loops, OnNotes on_notes);

  // These two are thread-safe, and may be called once Start has succeeded.
  // Sets what gRPC's health service answers.
  void SetServing(bool serving) { client_api_->SetServing(serving); }
  // Call this when members have published their records.
  void RefuseOldMembers() { peer_service_->RefuseOldMembers(); }
  // Refuses the members that `committed` lists as removed.
  void SetMembers(const Membership& committed) {
    peer_service_->SetMembers(committed);
    bytes_from_peers_.Forget(committed.removed);
  }

  // Takes no new calls of clients, and waits for those under way, until shortly after `deadline`.
  void StopServingClients(std::chrono::system_clock::time_point deadline);
  // Ends the calls of other members. The event loop must still run.
  void StopServingMembers();

 private:
  void Measure(Scrape* out);
  PeerHandlers HandlersForPeers(OnNotes on_notes);
  void Heal(const peer::v1::HealRequest& request, const std::function<void(Status)>& done);
  void AnswerMembers(const PeerHandlers::MembersDone& done);
  peer::v1::MembersResponse KnownCluster() const;

  const ServerOptions& options_;
  const MemberIdentity& identity_;
  const DescriptorShares descriptors_;
  Member* const member_;
  NodeApi* const api_;
  RecoveryWatch* const recovery_;
  Tokens* const tokens_;
  Metrics* const metrics_;

  ConnectionLimit peer_connections_;
  ConnectionLimit client_connections_;
  BytesFromPeers bytes_from_peers_;
  std::unique_ptr<wal::FirstStart> first_start_;
  std::unique_ptr<PeerService> peer_service_;
  std::unique_ptr<HttpApi> http_api_;
  std::unique_ptr<ClientApi> client_api_;  // passes requests to http_api_
};

}  // namespace raftkv::server
