#include "server/backup/backup_copier.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "backup/retention.h"
#include "backup/shipper.h"
#include "common/log.h"
#include "server/snapshot/token_bucket.h"

namespace raftkv::server {

BackupCopier::BackupCopier(BackupCopierOptions options, backup::Place* place,
                           BackupProgress* progress)
    : options_(std::move(options)), place_(place), progress_(progress) {}

void BackupCopier::Copy(const std::string& series, std::shared_ptr<Backup> state) {
  is_busy_ = true;
  thread_.Post([this, series, state = std::move(state)]() mutable {
    const Status status = WriteCopy(series, state.get());
    state.reset();
    if (status.ok()) {
      failures_in_a_row_ = 0;
      progress_->SetError(BackupProgress::Work::kCopies, "");
      next_tidy_ = Clock::time_point();
    } else if (status.code() != Code::kCancelled) {
      NoteFailedCopy(status);
    }
    is_busy_ = false;
    if (status.ok()) options_.on_change();
  });
}

// Each try flushes the state and may read most of it, so they get rare.
void BackupCopier::NoteFailedCopy(const Status& status) {
  constexpr int kDoublingsMax = 8;
  const auto pause = std::chrono::seconds(2) * (1 << std::min(failures_in_a_row_++, kDoublingsMax));
  next_try_ = Clock::now() + pause;
  progress_->SetError(BackupProgress::Work::kCopies, "no full copy: " + status.message());
  LogError("can't write a full copy for the backup; the next try is in {} s: {}", pause.count(),
           status.message());
}

Status BackupCopier::WriteCopy(const std::string& series, Backup* state) {
  const Clock::time_point begin = Clock::now();
  // A member that was killed may have left most of a copy. Without the right to look for that, the
  // backup still works.
  if (const Status removed = place_->RemoveUnfinished(series); !removed.ok()) {
    LogWarning("can't look for unfinished files of the backup: {}", removed.message());
  }
  TokenBucket bucket(options_.rate_bytes);
  uint64_t bytes = 0;
  const auto produce = [&](const store::WritePiece& write) {
    return state->WriteFrom(0, [&](std::string_view piece) {
      RAFTKV_RETURN_IF_ERROR(options_.may_copy());
      std::this_thread::sleep_for(bucket.Take(piece.size(), Clock::now()));
      bytes += piece.size();
      return write(piece);
    });
  };
  RAFTKV_RETURN_IF_ERROR(backup::WriteFullCopy(place_, series, state->header(), produce));
  progress_->AddWritten(bytes, /*copies=*/1);
  LogInfo("wrote a full copy for the backup revision={} bytes={} seconds={:.1f}",
          state->header().applied.revision, bytes,
          std::chrono::duration<double>(Clock::now() - begin).count());
  return Status::Ok();
}

void BackupCopier::TidyIfDue(const std::string& series, Clock::time_point now) {
  if (now < next_tidy_.load()) return;
  next_tidy_ =
      now + std::min<Clock::duration>(std::chrono::minutes(10),
                                      std::chrono::milliseconds(options_.retention_ms / 4));
  is_busy_ = true;
  thread_.Post([this, series] {
    const Status status = Tidy(series);
    if (!status.ok() && status.code() != Code::kCancelled) {
      LogError("can't delete the expired files of the backup: {}", status.message());
    }
    is_busy_ = false;
  });
}

void BackupCopier::LookForForeignIfDue(const std::string& series, Clock::time_point now) {
  if (std::exchange(looked_from_, series) == series && now < next_look_.load()) return;
  next_look_ = Clock::time_point::max();
  thread_.Post([this, series] {
    auto foreign = backup::FindForeignSeries(place_, series);
    // Requests cost money, but an operator who has acted on a finding wants to see it go.
    const int lags = foreign.ok() && foreign->empty() ? 60 : 6;
    next_look_ = Clock::now() + lags * std::chrono::milliseconds(options_.lag_ms);
    if (foreign.status().code() == Code::kCancelled) return;
    progress_->SetError(
        BackupProgress::Work::kLooking,
        foreign.ok() ? "" : "can't tell whose the other series are: " + foreign.status().message());
    if (foreign.ok()) progress_->SetForeign(*std::move(foreign));
  });
}

void BackupCopier::ForgetForeign() {
  looked_from_.clear();
  thread_.Post([this] {
    progress_->SetForeign({});
    progress_->SetError(BackupProgress::Work::kLooking, "");
  });
}

Status BackupCopier::Tidy(const std::string& name) {
  RAFTKV_ASSIGN_OR_RETURN(const backup::Series series, backup::ReadSeries(place_, name));
  if (series.copies.empty() || backup::IsWholeAtEnd(series)) {
    broken_after_ = Index();
    return backup::DeleteExpired(place_, series, options_.retention_ms);
  }
  const Index copied = series.copies.back().position.index;
  LogError("a file of the backup is missing, so a new full copy is made path={}",
           series.MissingAfter(series.Reach(copied)).Path(name));
  broken_after_ = copied;
  options_.on_change();
  return Status::Ok();
}

}  // namespace raftkv::server
