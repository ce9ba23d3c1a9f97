// Sends messages to the other members, over two gRPC streams to each.
//
// Appends and forwarded writes take the bulk link, and all other messages the prompt one. Each has a
// TCP connection of its own, because nothing can overtake what is already in a socket's buffer. So
// a heartbeat may arrive before earlier entries. That is safe: it commits only what the follower has
// acknowledged.
//
// Messages may be lost: a full outbox drops them, and a broken stream loses those in flight. Raft
// repeats what matters. Messages on one stream stay in order.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "common/encoded_message.h"
#include "common/membership.h"
#include "common/types.h"
#include "raft.pb.h"
#include "raft/message.h"
#include "rpc/event_loop.h"
#include "server/config/options.h"
#include "server/net/peer_cluster.h"
#include "server/peer/link_stats.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

class PeerLink;

// Keeps the links to each peer. Thread-safe, because both the event loop's thread and the log writer
// send messages.
class Transport {
 public:
  // Reports that a peer has refused a stream: at most once with the reason kRemoved, and else every
  // few seconds. Called on the loop's thread; must not block.
  using OnRefused = std::function<void(const Status& refusal)>;

  // Creates the transport. `initial_cluster` provides the addresses of members for which the
  // membership has none. Each of its members except `self` gets a link, which connects when the
  // first message is sent. `advertise_url` tells peers that don't know this node yet where to send
  // their answers. The connections are watched by `loop`. `certificates` are for https:// URLs; if
  // null, the system's CAs are used. `loop` and `certificates` must outlive the transport.
  Transport(const PeerCluster& cluster, NodeId self,
            const std::vector<MemberOptions>& initial_cluster, rpc::EventLoop* loop,
            std::string advertise_url = "", OnRefused on_refused = nullptr,
            const tls::CertificateFiles* certificates = nullptr);
  // Cancels the streams and waits for them to end. The loop must still run.
  ~Transport();

  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  // Sets the configuration in force, committed or not. Opens links to new members, keeps those to
  // former members as contacts, and reconnects to members with new addresses. Never blocks.
  void SetMembers(const Membership& membership);

  // Sets the address of `from`, which need not be a member. Messages to a non-member go there: for
  // example, answers to a leader that this node does not know yet.
  void AddContact(NodeId from, const std::string& url);

  // Returns the current address of `id`, or none if it is not known.
  std::optional<Url> AddressOf(NodeId id) const;
  // Returns all addresses that the link to `id` tries.
  std::vector<Url> AddressesOf(NodeId id) const;

  // Sends messages. Never blocks. Messages to unknown nodes are dropped.
  void Send(std::span<const raft::Message> messages);

  // Sends client writes to the leader. Returns false if nothing was sent, because no stream is open
  // or it is backed up. Then the writes were definitely not proposed.
  bool Forward(NodeId leader, std::vector<std::string> payloads, Term bound_to);
  // Sends a frame that may be lost.
  void SendFrame(NodeId to, const peer::v1::Frame& frame);
  // Sends notes, which may be lost too.
  void SendNotes(NodeId to, const peer::v1::Notes& notes);

  void Stop();

  // Returns how many messages were dropped since the start, because an outbox was full or the peer
  // was not connected.
  uint64_t dropped() const;
  // Returns what the link to each other member has measured.
  std::map<NodeId, LinkStats> StatsOfMembers() const;
  // Returns the non-members to which a link is kept. Tests use it to check that there are few.
  std::set<NodeId> LinkedContacts() const;

 private:
  struct LinkEntry {
    void DropEntries();

    std::shared_ptr<PeerLink> link;  // the prompt one
    std::shared_ptr<PeerLink> bulk;
    bool member = false;
    uint64_t last_use = 0;  // for links to contacts: when it was last used
    Index appended = {};    // the last entry given to `bulk` in term_
  };

  // Returns a copy of the entry. Its links are null if the node is not known.
  LinkEntry LinksTo(NodeId id);
  static void SendPromptly(const LinkEntry& links, const EncodedMessage& batch, size_t frames,
                           bool need_stream);

  // The caller of these functions must hold mutex_.
  LinkEntry* FindOrOpen(NodeId id);
  void DropOutdatedEntries(const raft::Message& message, LinkEntry* entry);
  void OpenLink(NodeId id, std::vector<Url> urls, bool member);
  void CloseLink(NodeId id);
  void CloseLeastUsedContact();

  void ReportRefusal(const Status& refusal);

  const PeerCluster cluster_;
  const NodeId self_;
  rpc::EventLoop* const loop_;
  const std::string advertise_url_;
  const OnRefused on_refused_;
  const tls::CertificateFiles* const certificates_;
  std::atomic<bool> removed_reported_{false};
  std::map<NodeId, MemberOptions> initial_cluster_;

  mutable std::mutex mutex_;  // held while links are looked at, never while one sends
  bool stopped_ = false;
  std::map<NodeId, LinkEntry> links_;
  std::map<NodeId, Url> contacts_;
  std::vector<std::shared_ptr<PeerLink>> ending_;  // cancelled links that may not have ended yet
  Term term_;                                      // the highest in which a message was sent
  uint64_t uses_ = 0;
  uint64_t dropped_before_ = 0;  // messages dropped by links that no longer exist
};

}  // namespace raftkv::server
