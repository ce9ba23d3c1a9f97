// Builds the metadata of calls between nodes, and interprets their statuses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <grpcpp/grpcpp.h>

#include "common/status.h"
#include "common/types.h"
#include "rpc/connection.h"
#include "server/config/options.h"
#include "server/net/peer_cluster.h"

namespace raftkv::server {

// The gRPC metadata keys that say who calls whom. A node refuses a call that is meant for another
// node.
inline constexpr char kPeerMetaVersion[] = "raftkv-peer-version";
inline constexpr char kPeerMetaCluster[] = "raftkv-cluster";
inline constexpr char kPeerMetaFrom[] = "raftkv-from";
inline constexpr char kPeerMetaTo[] = "raftkv-to";
// The sender's address, for receivers that don't know it yet.
inline constexpr char kPeerMetaFromUrl[] = "raftkv-from-url";
// The sender's history, in hexadecimal. A node without data has none.
inline constexpr char kPeerMetaHistory[] = "raftkv-history";
// The highest feature level of the sender's version. 0.5.0 does not send it (datadir/old_members.h).
inline constexpr char kPeerMetaLevel[] = "raftkv-level";
inline constexpr char kPeerProtocolVersion[] = "1";

// The marks of a connection that carries only a member's Raft stream. They let the receiver serve
// it on the event loop (rpc/connection.h) instead of with gRPC's library. Receivers that don't know
// the mark ignore it. Without TLS, the mark is the first HTTP/2 setting, with an identifier from
// the range for experiments (RFC 7540, 11.3). With TLS, it is a protocol that is offered besides
// "h2".
inline constexpr uint16_t kRaftStreamSetting = 0xf7a5;
inline constexpr char kRaftStreamProtocol[] = "raftkv-raft-stream";
inline constexpr char kRaftStreamPath[] = "/raftkv.peer.v1.Peer/Stream";

struct RaftStreamMark {
  bool is_there = false;
  size_t bytes_needed = 0;  // if not 0: read again when this many bytes have arrived
};
// Looks for the mark in the first bytes of an HTTP/2 connection without TLS.
RaftStreamMark ReadRaftStreamMark(std::string_view start);

// The message that a removed member gets from its former peers, with the code PERMISSION_DENIED. No
// other refusal has this code.
inline constexpr char kRemovedMessage[] = "this member was removed from the cluster";

rpc::Fields PeerMetadata(const PeerCluster& cluster, NodeId from, NodeId to,
                         const std::string& advertise_url);
void AddPeerMetadata(grpc::ClientContext* context, const PeerCluster& cluster, NodeId from,
                     NodeId to, const std::string& advertise_url);

// Returns the error for calls from the removed member `id`.
grpc::Status RemovedRefusal(NodeId id);
// Returns the error for calls from a former cluster.
grpc::Status LeftOutRefusal();

// Converts the status of a failed peer call; `what` says what was being done. The reason
// kRemoved or kLeftOut says that the caller is no member any more.
Status FromPeerStatus(const grpc::Status& status, const std::string& what);

}  // namespace raftkv::server
