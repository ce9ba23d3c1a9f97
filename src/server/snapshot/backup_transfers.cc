#include "server/snapshot/backup_transfers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/admission/rooms/places.h"

namespace raftkv::server {

BackupTransfers::BackupTransfers(store::Engine* engine, std::string data_dir,
                                 const MemoryBudget* memory)
    : engine_(engine), data_dir_(std::move(data_dir)), memory_(memory) {}

Status BackupTransfers::Send(const BackupRequest& request, const WriteBackupPiece& write) {
  const bool is_new = request.resume_id == 0;
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<Backup> backup,
                          is_new ? Begin(request) : Resume(request.resume_id));
  Status status = backup->WriteFrom(is_new ? 0 : request.resume_chunk, write, request.on_size);
  const std::lock_guard lock(mutex_);
  sending_.erase(backup->id());
  if (request.is_resumable && status.code() == Code::kCancelled) {
    kept_.push_back({std::move(backup), Clock::now()});
  }
  return status;
}

StatusOr<std::unique_ptr<Backup>> BackupTransfers::Begin(const BackupRequest& request) {
  std::unique_lock lock(mutex_);
  ++beginning_;
  std::unique_ptr<Backup> displaced;
  if (!kept_.empty() && beginning_ + sending_.size() + kept_.size() > Places::kBackups.count) {
    displaced = std::move(kept_.front().backup);
    kept_.pop_front();
  }
  lock.unlock();
  displaced.reset();
  StatusOr<std::unique_ptr<Backup>> backup =
      Backup::Take(engine_, data_dir_, request.scope, request.format, *memory_);
  lock.lock();
  --beginning_;
  if (backup.ok()) sending_.insert((*backup)->id());
  return backup;
}

StatusOr<std::unique_ptr<Backup>> BackupTransfers::Resume(uint64_t id) {
  const std::lock_guard lock(mutex_);
  if (sending_.contains(id)) {
    return Status(Code::kUnavailable, "raftkv: this backup is still being sent; try again");
  }
  const auto kept =
      std::ranges::find_if(kept_, [id](const Kept& each) { return each.backup->id() == id; });
  if (kept == kept_.end()) {
    return Status(Code::kNotFound, "raftkv: this member no longer has that backup");
  }
  std::unique_ptr<Backup> backup = std::move(kept->backup);
  kept_.erase(kept);
  sending_.insert(id);
  return backup;
}

bool BackupTransfers::HasBrokenBefore(Clock::time_point time) const {
  const std::lock_guard lock(mutex_);
  return !kept_.empty() && kept_.front().since < time;
}

void BackupTransfers::RemoveBrokenBefore(Clock::time_point time) {
  std::vector<std::unique_ptr<Backup>> old;  // destroyed after the lock is released
  const std::lock_guard lock(mutex_);
  for (; !kept_.empty() && kept_.front().since < time; kept_.pop_front()) {
    old.push_back(std::move(kept_.front().backup));
  }
}

}  // namespace raftkv::server
