// Receives snapshots from leaders.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "common/mailbox.h"
#include "common/status.h"
#include "common/types.h"
#include "raft.grpc.pb.h"
#include "raft/message.h"
#include "server/net/queue_stream.h"
#include "server/snapshot/snapshot_stream.h"

namespace raftkv::server {

// Receives one snapshot at a time, on its own thread, which checks the chunks and writes them. A
// snapshot from a newer leader, or with a higher position, replaces the current one. After a broken
// connection, the transfer continues where it was. Thread-safe.
class SnapshotReceiver {
 public:
  // Reports, on the receiver's thread, that a snapshot has arrived completely and is staged. The
  // node then passes InstallSnapshot{meta} to the core, as a message from the leader `from` of
  // `term`, and drops the staged data if the core does not accept it.
  using OnReady = std::function<void(NodeId from, Term term, raft::SnapshotMeta meta)>;
  using Stream = ServerStream<peer::v1::SnapshotPart, peer::v1::SnapshotAnswer>;
  // Decides whether to accept a stream, and sets `from` to its sender.
  using Admit = std::function<grpc::Status(const grpc::ServerContextBase& context, NodeId* from)>;
  // Asks gRPC for the next stream. This is the generated RequestSnapshot, bound to its queues.
  using Request = std::function<void(
      grpc::ServerContext*,
      grpc::ServerAsyncReaderWriter<peer::v1::SnapshotAnswer, peer::v1::SnapshotPart>*, void* tag)>;

  // Starts a receiver that needs `directory` for itself. Creates the directory if it is missing,
  // and removes what an earlier process left there. Returns kIoError if that fails.
  static StatusOr<std::unique_ptr<SnapshotReceiver>> Start(std::string directory,
                                                           OpenChunkSink open, OnReady on_ready);
  // Destroys the receiver. The gRPC server must have been shut down.
  ~SnapshotReceiver();

  // Serves the next stream; PeerService calls this. Without a receiver (null), the call is
  // UNIMPLEMENTED.
  static void Expect(SnapshotReceiver* receiver, OpenCalls* open, Admit admit,
                     const Request& request);

  // Sets the removed members. Their streams end, and nothing more is accepted from them.
  void SetRemoved(std::set<NodeId> removed);

  // Stops receiving and waits for the thread, but not for the streams. Call it before shutting down
  // the gRPC server, which ends the streams.
  void Stop();

  TransferStats stats() const;

 private:
  class Session;
  using Task = std::move_only_function<void()>;  // for the receiver's thread
  // Holds the snapshot that is being received. If its session has ended, it waits to be resumed.
  struct Incoming {
    NodeId from;
    Term term;
    uint64_t snapshot = 0;
    uint64_t transfer = 0;
    LogPosition last;
    std::string directory;
    std::unique_ptr<ChunkSink> sink;
    std::shared_ptr<Session> session;
    bool resend_asked = false;
    std::chrono::steady_clock::time_point begun;
  };

  SnapshotReceiver(std::string directory, OpenChunkSink open, OnReady on_ready);

  void Run();
  // `part` is unset at the end of the session.
  void Handle(const std::shared_ptr<Session>& session,
              const std::optional<peer::v1::SnapshotPart>& part);
  void OnStart(const std::shared_ptr<Session>& session, const peer::v1::SnapshotStart& start);
  std::string ReasonToRefuse(const peer::v1::SnapshotStart& start) const;
  Status Begin(const peer::v1::SnapshotStart& start);
  void OnChunk(const std::shared_ptr<Session>& session, const peer::v1::SnapshotChunk& chunk);
  void Complete();
  void Refuse(const std::shared_ptr<Session>& session, const std::string& reason);
  void EndRemoved(std::set<NodeId> removed);
  void DropIncoming();

  const std::string directory_;
  const OpenChunkSink open_;
  const OnReady on_ready_;
  Mailbox<Task> mail_;
  std::atomic<bool> stopped_{false};
  mutable std::mutex stats_mutex_;
  TransferStats stats_;  // guarded by stats_mutex_

  // Used by the receiver's thread only.
  std::optional<Incoming> incoming_;
  Term newest_term_;
  std::set<NodeId> removed_;
  uint64_t delivered_transfer_ = 0;
  uint64_t directories_ = 0;  // number of directories created so far

  std::thread thread_;
};

}  // namespace raftkv::server
