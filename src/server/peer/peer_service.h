// Serves the calls and streams that come from other nodes.
#pragma once

#include <grpcpp/generic/async_generic_service.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft.grpc.pb.h"
#include "rpc/event_loop.h"
#include "rpc/server.h"
#include "server/config/options.h"
#include "server/net/connection_acceptor.h"
#include "server/net/grpc_loop.h"
#include "server/net/peer_cluster.h"
#include "server/net/unary_call.h"
#include "server/peer/caller_check.h"
#include "server/peer/peer_hash.h"
#include "wal/first_start.h"

namespace raftkv::server {

class SnapshotReceiver;

// Receives the frames from one peer, in order. Called on the thread that reads them: the event
// loop's, or gRPC's for streams that have lost their mark. Must not block.
using PeerSink = std::function<void(NodeId from, peer::v1::FrameBatch&& batch)>;

// Holds the functions through which the service uses the node. They are called on several threads
// and must not block. If one is not set, its call is UNIMPLEMENTED; without `on_batch`, streams are
// refused.
struct PeerHandlers {
  PeerSink on_batch;
  // Gets the size of each batch.
  std::function<void(NodeId from, size_t bytes)> on_bytes = [](NodeId, size_t) {};
  // Reports that a stream has ended, after its last batch.
  std::function<void(NodeId from)> on_stream_end;
  // Returns a member's peer URLs, or none if the member is not known. They are for checking its
  // certificate (caller_check.h).
  std::function<std::vector<std::string>(NodeId member)> peer_urls;
  CallerRules caller_rules;
  // Reports the address of the sender of a new stream, for Transport::AddContact.
  std::function<void(NodeId from, const std::string& url)> on_contact;
  // Asks for the members of the cluster. `done` is called once, on any thread, with the current
  // members (`from` is this node), or with an error if this node can't find out.
  using MembersDone = std::function<void(StatusOr<peer::v1::MembersResponse>)>;
  std::function<void(MembersDone done)> members;
  // Asks for a new member in the place of one without data. `done` is called once, on any thread.
  std::function<void(const peer::v1::HealRequest&, std::function<void(Status)> done)> heal;
  std::function<peer::v1::StandingResponse(const peer::v1::StandingRequest&)> standing;
  // Answers a member that starts for the first time.
  std::function<wal::FirstStartAnswer(NodeId asker)> first_start;
  // The node runs as no member and founds no cluster, so it has no ids by which to check its callers.
  bool has_no_ids = false;
  std::string etcd_origin;  // goes with each such answer; see MemberIdentity
  // Asks for the hash of this node's state. `done` is called once, on any thread. If the revision
  // is not available, it gets kOutOfRange and an answer without the hash.
  using HashKvDone = std::function<void(Status, const HashKvAnswer&)>;
  std::function<void(uint64_t revision, HashKvDone done)> hash_kv;
  // Returns when login tokens were last used (Tokens::EncodeUses).
  std::function<std::string()> token_uses;
  // Serves a call that the member at `address` relays. `done` is called once, on any thread.
  std::function<void(const peer::v1::RelayRequest&, const std::string& address,
                     std::function<void(const peer::v1::RelayResponse&)> done)>
      relay;
  // Receives snapshots. Not owned; must outlive the gRPC server.
  SnapshotReceiver* snapshots = nullptr;
};

// Accepts streams from nodes of this cluster that are meant for this node. It refuses other streams
// with FAILED_PRECONDITION, and both sides log the reason.
//
// The sender need not be a member that this node knows: it may be a leader that was added later
// (Raft paper, section 6: servers accept requests from servers that are not in their
// configuration). But streams from removed members are refused, with PERMISSION_DENIED and
// kRemovedMessage.
class PeerService {
 public:
  PeerService(const PeerCluster& cluster, NodeId self, PeerHandlers handlers);
  ~PeerService();  // Shuts down, and waits for the answers that the handlers still owe.

  // Binds the addresses. If one can't be bound, returns kUnavailable and names it. Raft streams are
  // read on `event_loop`, or by gRPC if it is null. `connections` limits the connections. Both must
  // outlive the service.
  Status Listen(const std::vector<Url>& urls, rpc::EventLoop* event_loop,
                ConnectionLimit* connections, const AcceptorTls& tls = {});
  // Returns the ports, one for each URL. Call it after Listen.
  const std::vector<int>& ports() const { return acceptor_->ports(); }
  // Starts to accept calls.
  void Start();
  // Ends all calls. The event loop must still run. Idempotent.
  void Shutdown();

  // Ends the streams of members that `committed` lists as removed, and refuses new ones.
  // Thread-safe.
  //
  // Pass the committed configuration, not merely the one in force, because a leader that removes
  // itself leads until its removal is committed, and its messages are needed until then.
  void SetMembers(const Membership& committed);
  // Ends the streams of members that have turned out to be too old. Thread-safe.
  void RefuseOldMembers();

 private:
  // Lets the service end a stream from a member, whether gRPC or the event loop reads it.
  class OpenStream {
   public:
    virtual ~OpenStream() = default;
    // Ends the stream with `status`. May be called on any thread.
    virtual void End(const grpc::Status& status) = 0;

    NodeId from;
    bool tells_level = false;
    uint64_t number = 0;  // streams are numbered as they are admitted
  };
  class Reader;
  class LoopReader;

  void AcceptStream();
  void AcceptSnapshot();
  // Serves every call of a unary method. `request` is the service's function that asks for one.
  template <typename Call>
  void Accept(auto request, void (PeerService::*serve)(Call*));
  void ServeMembers(UnaryCall<peer::v1::MembersRequest, peer::v1::MembersResponse>* call);
  void ServeHeal(UnaryCall<peer::v1::HealRequest, peer::v1::HealResponse>* call);
  void ServeStanding(UnaryCall<peer::v1::StandingRequest, peer::v1::StandingResponse>* call);
  void ServeFirstStart(UnaryCall<peer::v1::FirstStartRequest, peer::v1::FirstStartResponse>* call);
  void ServeHashKv(UnaryCall<peer::v1::HashKvRequest, peer::v1::HashKvResponse>* call);
  void ServeTokenUses(UnaryCall<peer::v1::TokenUsesRequest, peer::v1::TokenUsesResponse>* call);
  void ServeRelay(UnaryCall<peer::v1::RelayRequest, peer::v1::RelayResponse>* call);

  // Accepts or refuses a new stream. Call Forget when an accepted stream has ended.
  grpc::Status Admit(const PeerCaller& caller, const std::shared_ptr<OpenStream>& stream);
  void Forget(const OpenStream* stream);
  void Deliver(const OpenStream& stream, size_t bytes, peer::v1::FrameBatch&& batch);

  const PeerHandlers handlers_;
  CallerCheck check_;

  peer::v1::Peer::AsyncService service_;
  grpc::AsyncGenericService other_calls_;
  GrpcLoop loop_;
  std::unique_ptr<rpc::Server> raft_streams_;
  std::unique_ptr<ConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::Server> server_;

  std::mutex mutex_;
  std::set<std::shared_ptr<OpenStream>> streams_;
  uint64_t streams_admitted_ = 0;
  std::map<NodeId, uint64_t> forwarding_streams_;  // each member's newest that has forwarded writes
};

}  // namespace raftkv::server
