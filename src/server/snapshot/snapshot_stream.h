// Separates the transfer of a snapshot from the store that reads or writes its content
// (server/snapshot/snapshot_store.h).
//
// How a snapshot travels:
// 1. The leader's core finds that a follower needs entries which are no longer in the log. Through
//    ReplicaIo::SendSnapshot the request reaches SnapshotSender::Send.
// 2. The sender makes a checkpoint of the database (OpenChunkSource) and sends its records in
//    chunks.
// 3. The follower's SnapshotReceiver checks the chunks and writes them to tables (ChunkSink).
//    Finish stages the tables beside the data in use.
// 4. RaftLoop::OnSnapshotReady asks the follower's core whether it accepts the snapshot. If so, the
//    log writer makes the staged data the current state, and the apply thread switches to it.
// 5. On the leader, RaftLoop::OnSnapshotSent tells the core, which continues with log entries.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"
#include "common/types.h"
#include "raft/message.h"

namespace raftkv::server {

// Counts the transfers in one direction since the start.
struct TransferStats {
  uint64_t completed = 0;
  uint64_t failed = 0;
  uint64_t bytes = 0;  // of all chunks, including repeated ones and failed transfers
  double seconds = 0;  // of completed transfers, including pauses and reconnecting
};

// Reads a snapshot in chunks, for sending. Used by one thread at a time.
class ChunkSource {
 public:
  virtual ~ChunkSource() = default;

  virtual uint64_t id() const = 0;
  virtual LogPosition last() const = 0;  // the log position of the state it contains
  virtual uint64_t bytes_expected() const = 0;
  // Reads the next chunk. Returns false after the last one.
  virtual StatusOr<bool> Next(std::string* chunk) = 0;
  // Continues with chunk `number`, which must have been read before or be the next one.
  virtual Status Rewind(uint64_t number) = 0;
};

// Writes the chunks of a snapshot that is being received. Used by one thread.
class ChunkSink {
 public:
  virtual ~ChunkSink() = default;

  // Adds the next chunk. kInvalidArgument means that the chunk is damaged or not the next one; it
  // was not added, and the right one may still follow. Other errors end the transfer.
  virtual Status Add(std::string_view chunk) = 0;
  virtual uint64_t next_chunk() const = 0;
  virtual bool complete() const = 0;  // the last chunk was added
  // Checks the snapshot as a whole and stages it beside the state machine's data.
  virtual StatusOr<raft::SnapshotMeta> Finish() = 0;
};

// Makes a snapshot of the current state. May take a while.
using OpenChunkSource = std::function<StatusOr<std::unique_ptr<ChunkSource>>()>;
// Starts to receive snapshot `id`. `directory` exists and is empty.
using OpenChunkSink =
    std::function<StatusOr<std::unique_ptr<ChunkSink>>(const std::string& directory, uint64_t id)>;

}  // namespace raftkv::server
