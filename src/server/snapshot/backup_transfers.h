// Sends backups to clients, and keeps one whose transfer broke, so that the client can go on with it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "common/status.h"
#include "server/snapshot/backup.h"
#include "store/engine/engine.h"

namespace raftkv::server {

struct BackupRequest {
  BackupScope scope = BackupScope::kApplied;
  bool is_resumable = false;
  // The backup to go on with, and its next chunk. The id 0 asks for a new backup.
  uint64_t resume_id = 0;
  uint64_t resume_chunk = 0;
  // A backup in etcd's format can't be resumed, and tells `on_size` its size before it begins.
  BackupFormat format = BackupFormat::kRaftkv;
  std::function<void(uint64_t)> on_size = nullptr;
};

// All functions are thread-safe, and may wait for the disk.
class BackupTransfers {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr std::chrono::seconds kKeepTime{120};

  // `engine` must outlive this object.
  BackupTransfers(store::Engine* engine, std::string data_dir,
                  const MemoryBudget* memory = StandaloneBudget());

  // Gives a backup to `write`, which returns kCancelled if the client has gone. The caller runs at
  // most as many of these calls at a time as Places::kBackups admits. A request to resume gets
  // kUnavailable while the backup's former transfer has not ended, and kNotFound if the backup is gone.
  Status Send(const BackupRequest& request, const WriteBackupPiece& write);

  // Returns whether a backup is kept whose transfer broke before `time`. Never waits for the disk.
  bool HasBrokenBefore(Clock::time_point time) const;
  void RemoveBrokenBefore(Clock::time_point time);

 private:
  struct Kept {
    std::unique_ptr<Backup> backup;
    Clock::time_point since;
  };

  StatusOr<std::unique_ptr<Backup>> Begin(const BackupRequest& request);
  StatusOr<std::unique_ptr<Backup>> Resume(uint64_t id);

  store::Engine* const engine_;
  const std::string data_dir_;
  const MemoryBudget* const memory_;
  mutable std::mutex mutex_;
  size_t beginning_ = 0;        // backups that are being taken
  std::set<uint64_t> sending_;  // ids
  std::deque<Kept> kept_;       // the oldest first
};

}  // namespace raftkv::server
