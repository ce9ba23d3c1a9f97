#include "wal/log_writer.h"

#include <chrono>
#include <cstdlib>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include <pthread.h>
#include "common/log.h"
#include "common/progress/work_meter.h"
#include "wal/log_write.h"

namespace raftkv::wal {
namespace {

// Anything but success ends the process; see the class comment.
void AbortUnlessOk(const Status& status) {
  if (status.ok()) return;
  LogCritical(
      "{}. The process ends so that nothing is acknowledged that may not be on disk; once the "
      "cause "
      "is gone (a full disk: make room) start the node again",
      status.message());
  FlushLogOutput();
  std::abort();
}

uint64_t MicrosecondsSince(std::chrono::steady_clock::time_point start) {
  const auto took = std::chrono::steady_clock::now() - start;
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(took).count());
}

}  // namespace

LogWriter::LogWriter(store::Engine* engine, LogStore* log, Fence* fence, OnDurable on_durable,
                     OnTime on_sync, OnTime on_deleted)
    : engine_(engine),
      log_(log),
      fence_(fence),
      on_durable_(std::move(on_durable)),
      on_sync_(std::move(on_sync)),
      on_deleted_(std::move(on_deleted)),
      deleted_to_(log->deleted_to().value()),
      queue_(std::numeric_limits<size_t>::max()),
      thread_([this] { Run(); }) {}

LogWriter::~LogWriter() { Stop(); }

void LogWriter::Submit(raft::AppendTask task) { queue_.Push(std::move(task)); }

void LogWriter::Stop() {
  queue_.Close();
  if (thread_.joinable()) thread_.join();
}

void LogWriter::Run() {
  pthread_setname_np(pthread_self(), "log-writer");
  store::StopCountingOnThisThread();
  // While files are to be deleted, a step is made whenever nothing waits to be written, and after
  // this many batches even then, so that the log does not grow without bound under constant load.
  constexpr int kBatchesPerStep = 16;
  std::vector<raft::AppendTask> tasks;
  int batches = 0;
  for (;;) {
    std::optional<std::chrono::steady_clock::time_point> wait_until;
    if (log_->HasLeftovers()) wait_until.emplace();  // long past
    if (!queue_.Drain(&tasks, wait_until)) break;
    const MeteredWork work(WorkKind::kLog);
    if (!tasks.empty()) {
      Write(tasks);
      on_durable_(tasks);
    }
    if (tasks.empty() || log_->HasCutEntries() || ++batches % kBatchesPerStep == 0) {
      DeleteLeftovers();
    }
  }
  while (log_->HasLeftovers()) DeleteLeftovers();
}

void LogWriter::DeleteLeftovers() {
  if (!log_->HasLeftovers()) return;
  const auto start = std::chrono::steady_clock::now();
  AbortUnlessOk(log_->DeleteLeftovers());
  deleted_to_ = log_->deleted_to().value();
  if (on_deleted_) on_deleted_(MicrosecondsSince(start));
}

void LogWriter::Write(std::span<raft::AppendTask> tasks) {
  LogWriterStats added;
  for (const raft::AppendTask& task : tasks) {
    for (const Entry& entry : task.entries) added.bytes += entry.bytes().size();
    added.entries += task.entries.size();
    ++added.tasks;
  }
  AbortUnlessOk(WriteToLog(engine_, log_, fence_, tasks, &batch_, [&] {
    const auto start = std::chrono::steady_clock::now();
    const rocksdb::Status synced = engine_->db()->SyncWAL();
    if (synced.ok() && on_sync_) on_sync_(MicrosecondsSince(start));
    added.syncs = 1;
    return synced;
  }));
  std::lock_guard lock(stats_mutex_);
  stats_.syncs += added.syncs;
  stats_.tasks += added.tasks;
  stats_.entries += added.entries;
  stats_.bytes += added.bytes;
}

LogWriterStats LogWriter::stats() const {
  std::lock_guard lock(stats_mutex_);
  return stats_;
}

size_t LogWriter::queue_depth() const { return queue_.size(); }

}  // namespace raftkv::wal
