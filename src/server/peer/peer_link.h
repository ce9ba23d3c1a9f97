// Sends messages to one peer, over a stream that is reopened when it breaks.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/encoded_message.h"
#include "common/types.h"
#include "common/url.h"
#include "rpc/byte_stream.h"
#include "rpc/connect.h"
#include "rpc/connection.h"
#include "rpc/event_loop.h"
#include "server/net/peer_cluster.h"
#include "server/peer/link_pulse.h"
#include "server/peer/link_stats.h"
#include "tls/certificate_files.h"

namespace raftkv::server {

struct PeerLinkOptions {
  PeerCluster cluster;
  NodeId self;
  NodeId id;              // the peer
  std::string name;       // the peer's name, for the log
  std::vector<Url> urls;  // the addresses of the peer, tried in turn; at least one
  std::string advertise_url;
  rpc::EventLoop* loop = nullptr;  // waits for the connection
  // Reports, on the loop's thread, that the peer has refused the stream (FromPeerStatus).
  std::function<void(const Status& refusal)> on_refused;
  const tls::CertificateFiles* certificates = nullptr;  // for https:// URLs; null: the system's CAs
  // The link carries entries and writes. It leaves it to the peer's other link to log an outage.
  bool is_bulk = false;
};

// Owns a connection to one peer. Thread-safe, because the event loop's thread and the log
// writer's thread both send. Each sends right away, which saves the time to wake another thread. A
// mutex guards the connection. Nothing blocks.
class PeerLink final : public rpc::EventLoop::Socket,
                       public std::enable_shared_from_this<PeerLink> {
 public:
  explicit PeerLink(PeerLinkOptions options);
  // Destroys the link, which must have ended or never have been used.
  ~PeerLink() override;

  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;

  // Sends an encoded FrameBatch of `frames` frames. Returns false if they were dropped. With
  // `need_stream`, refuses them unless a stream is open and keeps up.
  bool Send(const EncodedMessage& batch, size_t frames, bool need_stream);
  // Connects, or checks the connection, as Send does. Returns true if the link is stalled: for a
  // while, it could not connect, or none of its bytes have arrived.
  bool KeepOpen();
  // Returns whether the link has been connected for that while.
  bool IsSettled() const;
  // Starts over with a new connection if much waits to be sent. All of that is lost.
  void DropBacklog();

  // Stops sending, and closes the connection in the background.
  void Cancel();
  // Waits until the connection is closed. Call it after Cancel, and not on the loop's thread. The
  // loop must run.
  void WaitUntilEnded();
  bool has_ended() const;

  const std::vector<Url>& urls() const { return options_.urls; }
  Url url() const;  // in use
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }
  LinkStats stats() const;

  // rpc::EventLoop::Socket
  void OnReady(uint32_t events) override;

 private:
  class Call;

  // The caller of these functions must hold mutex_.
  void OpenIfDue();
  void Connect(const std::vector<rpc::Address>& addresses);
  void CheckPulse(LinkPulse::Time now);
  bool Receive();
  void OnAccepted();
  void Flush() override;
  void GiveUpUrl(const std::string& reason);
  void CloseSoon();
  // Closes soon, and also discards what the system has yet to send.
  void Abort(const char* reason);
  // Closes the connection, on the loop's thread. Returns the refusal of the peer, or OK.
  Status Close(const std::string& reason);

  const PeerLinkOptions options_;
  std::atomic<uint64_t> dropped_{0};

  mutable std::mutex mutex_;
  std::condition_variable ended_;
  rpc::ByteStreams streams_;
  size_t current_ = 0;                 // index of the URL in use
  std::map<size_t, size_t> attempts_;  // by index of the URL
  bool stopped_ = false;
  bool looks_up_name_ = false;
  int socket_ = -1;  // -1: there is no connection
  uint32_t events_ = 0;
  std::unique_ptr<Call> call_;
  std::unique_ptr<rpc::Connection> connection_;
  bool connected_ = false;  // the peer has accepted the stream
  bool closing_ = false;    // the loop will close the connection
  bool reports_ = false;    // on_refused is being called
  bool reported_down_ = false;
  std::chrono::steady_clock::time_point next_attempt_;
  std::chrono::steady_clock::time_point next_ping_;
  std::optional<std::chrono::steady_clock::time_point> ping_sent_;  // of a ping that is being timed
  uint64_t unaccepted_frames_ = 0;     // sent on a stream that the peer has yet to accept
  std::vector<EncodedMessage> early_;  // sent while the name is being looked up
  const char* abort_reason_ = nullptr;
  LinkPulse pulse_;
  LinkPulse::Time connected_at_;
  std::optional<LinkPulse::Time> down_since_;
  std::optional<LinkPulse::Time> backlog_since_;  // the socket has not taken everything since then
  LinkStats stats_;
};

}  // namespace raftkv::server
