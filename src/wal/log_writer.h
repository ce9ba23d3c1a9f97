// Makes the Raft log durable on a thread of its own. The thread writes everything that waits in one
// batch, with one sync.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <thread>

#include "common/mailbox.h"
#include "raft/core.h"
#include "wal/fence.h"
#include "wal/log_store.h"

namespace raftkv::wal {

// Holds totals since the start. LogWriter::stats() returns a consistent copy.
struct LogWriterStats {
  uint64_t syncs = 0;  // fewer than tasks: tasks that wait together are synced together
  uint64_t tasks = 0;
  uint64_t entries = 0;
  uint64_t bytes = 0;  // the size of the entries' payloads
};

// Owns a thread, which makes every write to raft_log and raft_meta while it runs. A failed write or
// sync aborts the process. After a failed sync nobody knows what is on the disk, because the pages
// may have been dropped, and the next sync then succeeds (Rebello et al., "Can Applications Recover
// from fsync Failures?", 2020). Only a restart, which reads what is there, can tell.
//
// The same thread deletes the entries that were cut off the log, after the batch with the cut was
// synced and reported. It first marks all of them as deleted in RocksDB, so that a flush leaves
// them out. Then it removes the files that hold only such entries, in small steps between the
// batches.
class LogWriter {
 public:
  // Receives the tasks that have just been synced, in order. Runs on the writer's thread.
  using OnDurable = std::function<void(std::span<raft::AppendTask>)>;
  // Receives the duration in microseconds of each sync, or of each step of deleting cut-off
  // entries. Runs on the writer's thread.
  using OnTime = std::function<void(uint64_t microseconds)>;

  // Starts the thread. All pointers must outlive this object; `log` must have been recovered.
  // `on_sync` and `on_deleted` may be empty. `fence` may be null; then nothing is recorded outside
  // the log.
  LogWriter(store::Engine* engine, LogStore* log, Fence* fence, OnDurable on_durable,
            OnTime on_sync, OnTime on_deleted = nullptr);
  // Calls Stop.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Queues a task. Any thread may call this, but always the same one, because tasks keep the
  // caller's order. Never blocks on I/O. The queue is bounded by what the core allows in flight.
  // After Stop, tasks are dropped and never reported durable.
  void Submit(raft::AppendTask task);

  // Finishes what was submitted, deletes what was cut off, then ends the thread. Idempotent. Must
  // not be called on the writer's own thread.
  void Stop();

  // Returns the index below which all entries are deleted. Thread-safe.
  Index deleted_to() const { return Index(deleted_to_.load()); }

  LogWriterStats stats() const;
  size_t queue_depth() const;

 private:
  void Run();
  // Makes the tasks durable, all of them with one sync.
  void Write(std::span<raft::AppendTask> tasks);
  void DeleteLeftovers();

  store::Engine* const engine_;
  LogStore* const log_;
  Fence* const fence_;
  const OnDurable on_durable_;
  const OnTime on_sync_;
  const OnTime on_deleted_;
  rocksdb::WriteBatch batch_;  // used by the thread only
  std::atomic<uint64_t> deleted_to_;
  Mailbox<raft::AppendTask> queue_;
  mutable std::mutex stats_mutex_;
  LogWriterStats stats_;  // guarded by stats_mutex_
  std::thread thread_;    // last: it starts when all else is built
};

}  // namespace raftkv::wal
