#include "server/backup/backup_progress.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"

namespace raftkv::server {

void BackupProgress::SetShipped(const std::string& series, Index end, bool has_copy) {
  std::lock_guard lock(mutex_);
  if (end != end_) has_let_go_ = false;
  series_ = series;
  end_ = end;
  has_copy_ = has_copy;
}

void BackupProgress::SetReadBack(int64_t time_ms) {
  std::lock_guard lock(mutex_);
  stats_.read_back_ms = time_ms;
}

void BackupProgress::SetRestorable(int64_t time_ms, Clock::time_point at) {
  std::lock_guard lock(mutex_);
  stats_.restorable_ms = time_ms;
  restorable_at_ = time_ms == 0 ? start_.time : at;
}

void BackupProgress::AddWritten(uint64_t bytes, uint64_t copies) {
  std::lock_guard lock(mutex_);
  stats_.bytes += bytes;
  stats_.copies += copies;
}

void BackupProgress::SetForeign(std::vector<backup::ForeignSeries> foreign) {
  std::lock_guard lock(mutex_);
  for (const backup::ForeignSeries& series : foreign) {
    if (std::ranges::count(stats_.foreign, series.name, &backup::ForeignSeries::name) > 0) continue;
    LogEvent(EventKind::kBackup, LogLevel::kWarning,
             "{}the backup's place also holds {}; it is kept, and raftkvctl doctor says what to do "
             "series={}",
             series.is_of_copy ? "foreign writer: " : "", series.description, series.name);
  }
  stats_.foreign = std::move(foreign);
}

void BackupProgress::Note(BackupWork work, const Status& outcome, Clock::time_point now) {
  if (outcome.code() == Code::kCancelled) return;
  std::lock_guard lock(mutex_);
  if (outcome.ok()) {
    if (failures_.erase(work) > 0 && failures_.empty())
      LogEvent(EventKind::kBackup, LogLevel::kInfo, "the backup works again");
    return;
  }
  const bool is_known = failures_.contains(work);
  Failure& failure = failures_[work];
  failure.cause = outcome.message();
  // These two are states that last for days, rather than tries that fail.
  const bool is_state = work == BackupWork::kLoss || work == BackupWork::kOlderDamage;
  if (is_known && is_state) return;
  ++stats_.failures;
  if (now < failure.next_log) return;
  failure.next_log = now + std::chrono::minutes(1);
  LogEvent(EventKind::kBackup, LogLevel::kError, "{}{}",
           work <= BackupWork::kCopies ? "can't back up: " : "",
           DescribeTrouble(work, failure.cause).fact);
}

void BackupProgress::OnNewRole() {
  std::lock_guard lock(mutex_);
  failures_.clear();
  stats_.foreign.clear();
}

peer::v1::BackupNote BackupProgress::ToNote(Clock::time_point now) const {
  std::lock_guard lock(mutex_);
  peer::v1::BackupNote note;
  note.set_series(series_);
  note.set_has_full_copy(has_copy_);
  note.set_read_back_ms(stats_.read_back_ms);
  note.set_index(end_.value());
  note.set_restorable_ms(stats_.restorable_ms);
  note.set_age_ms((now - restorable_at_) / std::chrono::milliseconds(1));
  return note;
}

void BackupProgress::TakeNote(const peer::v1::BackupNote& note, Clock::time_point now) {
  if (note.index() == 0) return;  // that leader knows nothing yet
  SetShipped(note.series(), Index(note.index()), note.has_full_copy());
  SetReadBack(note.read_back_ms());
  SetRestorable(note.restorable_ms(), now - std::chrono::milliseconds(note.age_ms()));
}

Index BackupProgress::FirstNeeded(Index log_first, Index applied, uint64_t bytes_applied,
                                  bool is_disk_low) {
  // Enough for a backup that works, so that a full disk makes no gap by itself.
  constexpr uint64_t kHeldBytesWhenLow = 16 << 20;
  std::lock_guard lock(mutex_);
  applied_bytes_.Sample(applied, bytes_applied);
  // The backup may be further than `end_`, because a new leader first repeats what it has last heard.
  // So a log that begins after `end_` may still continue the backup.
  const Index needed = has_let_go_ ? applied : std::max(end_, log_first);
  const uint64_t held_bytes =
      applied_bytes_.After(needed) + (needed < start_.applied ? start_.log_bytes : 0);
  if (has_let_go_ || (is_disk_low && held_bytes > kHeldBytesWhenLow)) return {};
  if (held_bytes <= held_bytes_max_) return needed;
  has_let_go_ = true;
  LogEvent(EventKind::kBackup, LogLevel::kWarning,
           "the backup is {} MiB behind, so this member no longer keeps its log for it",
           held_bytes >> 20);
  return {};
}

BackupStats BackupProgress::stats(Clock::time_point now) const {
  std::lock_guard lock(mutex_);
  BackupStats stats = stats_;
  for (const auto& [work, failure] : failures_) {
    BackupTrouble trouble = DescribeTrouble(work, failure.cause);
    if (work > BackupWork::kDamage) {
      stats.troubles.push_back(std::move(trouble));
    } else {
      stats.error += (stats.error.empty() ? "" : "; ") + trouble.fact;
    }
  }
  stats.age_seconds = std::chrono::duration<double>(now - restorable_at_).count();
  return stats;
}

}  // namespace raftkv::server
