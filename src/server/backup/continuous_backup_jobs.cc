// The part of ContinuousBackup that does the slow work: full copies, and the caretaker's passes.
#include <utility>

#include "backup/beacon.h"
#include "backup/full_copy.h"
#include "common/events/events.h"
#include "common/log.h"
#include "server/backup/continuous_backup.h"

namespace raftkv::server {

void ContinuousBackup::CopyIfDue(uint64_t clock_ms) {
  if (!planner_.BeginCopy(shipper_.IsCopyDue(clock_ms), SteadyMs())) return;
  const std::string series = shipper_.series();
  if (const Status begun = BeginCopy(); !begun.ok()) EndCopy(series, begun);
}

Status ContinuousBackup::MayCopy(Term term, bool is_needed) const {
  if (term != term_.load() || !is_running_ || (stopping_ && !is_needed)) return ErrNotNow();
  if (member_->is_read_only()) {
    return {Code::kCorruption, "the alarm CORRUPT is raised, so this member's data may be wrong"};
  }
  // A copy keeps the files that it reads from being deleted.
  if (space_->level() == DiskSpace::kFull) {
    return {Code::kResourceExhausted,
            "the disk of " + member_->identity().data_dir + " is nearly full"};
  }
  return Status::Ok();
}

Status ContinuousBackup::BeginCopy() {
  const Term term = term_;
  const bool is_needed = shipper_.copies().empty() || !planner_.is_trusted();
  RAFTKV_RETURN_IF_ERROR(MayCopy(term, is_needed));
  RAFTKV_ASSIGN_OR_RETURN(std::shared_ptr<Backup> state,
                          Backup::Take(member_->engine(), member_->identity().data_dir,
                                       BackupScope::kApplied, BackupFormat::kRaftkv));
  const std::string series = shipper_.series();
  RAFTKV_RETURN_IF_ERROR(shipper_.Ship(state->header().applied));
  NoteShipped();
  if (shipper_.series() != series) return ErrNotNow();
  const bool is_first = shipper_.copies().empty();
  copy_thread_->Post([this, term, series, is_needed, is_first, state = std::move(state)]() mutable {
    const Status status = RunCopy(series, state.get(), [&] { return MayCopy(term, is_needed); });
    state.reset();
    if (status.ok() && is_first) {
      // Without it, the members go by listings alone.
      const Status written = backup::WriteBeacon(&place_, series);
      if (!written.ok()) LogWarning("{}", written.message());
    }
    Post(term, [this, series, status] { EndCopy(series, status); });
  });
  return Status::Ok();
}

Status ContinuousBackup::RunCopy(const std::string& series, Backup* state,
                                 const std::function<Status()>& may_go_on) {
  const Clock::time_point begin = executor_->Now();
  // A member that was killed may have left most of a copy. Without the right to look for that, the
  // backup still works.
  if (const Status removed = place_.RemoveUnfinished(backup::CopiesFolder(series)); !removed.ok()) {
    LogWarning("can't look for unfinished files of the backup: {}", removed.message());
  }
  TokenBucket bucket(options_.snapshot_rate_bytes);
  const auto produce = [&](const store::WritePiece& write) {
    return state->WriteFrom(0, [&](std::string_view piece) {
      Sleep(bucket.Take(piece.size(), executor_->Now()));
      RAFTKV_RETURN_IF_ERROR(may_go_on());
      return write(piece);
    });
  };
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t bytes,
                          backup::WriteFullCopy(&place_, series, state->header(), produce));
  progress_.AddWritten(bytes, /*copies=*/1);
  LogEvent(EventKind::kBackup, LogLevel::kInfo,
           "wrote a full copy for the backup revision={} bytes={} seconds={:.1f}",
           state->header().applied.revision, bytes,
           std::chrono::duration<double>(executor_->Now() - begin).count());
  return Status::Ok();
}

void ContinuousBackup::EndCopy(const std::string& series, const Status& status) {
  using CopyEnd = backup::Planner::CopyEnd;
  const bool is_current = series == shipper_.series();
  if (status.code() == Code::kCancelled || (status.ok() && !is_current)) {
    return planner_.OnCopyEnd(CopyEnd::kCancelled, SteadyMs());
  }
  const bool is_same_state =
      status.code() == Code::kAlreadyExists && is_current && !shipper_.copies().empty();
  if (is_same_state && !planner_.is_trusted()) {
    // The damaged copy has the name that the new one needs, and the place does not let us replace it.
    shipper_.Abandon();
    is_mark_wanted_ = true;
    return planner_.OnCopyEnd(CopyEnd::kCancelled, SteadyMs());
  }
  // A copy of the same state will do, since it is now read back.
  const bool is_written = status.ok() || is_same_state;
  planner_.OnCopyEnd(is_written ? CopyEnd::kWritten : CopyEnd::kFailed, SteadyMs());
  progress_.Note(BackupWork::kCopies, is_written ? Status::Ok() : status, executor_->Now());
  if (is_written) {
    shipper_.OnCopyWritten();
    is_mark_wanted_ = true;
  } else {
    requests_.Settle(planner_.begun_ticket(), status);
  }
}

void ContinuousBackup::PassIfDue() {
  const bool is_begun = !stopping_ && planner_.BeginPass(shipper_.end(), SteadyMs());
  pass_speed_ = planner_.is_urgent() ? PassSpeed::kQuick : PassSpeed::kSlow;
  if (planner_.is_pass_outdated()) pass_speed_ = PassSpeed::kGiveUp;
  if (!is_begun) return;
  const uint64_t clock_ms = member_->status().clock.Read(executor_->Now());
  // If this is a clone with its original's addresses, the original needs a while to notice and say so.
  if (!first_pass_) first_pass_ = executor_->Now();
  const bool is_new =
      executor_->Now() <
      *first_pass_ + std::chrono::milliseconds(2 * (pace_.quiet_ms + pace_.round_ms) + 3000);
  const uint64_t recorded_ms = shipper_.retention_ms();
  const Pass pass{
      .term = term_,
      .series = shipper_.series(),
      .seen = seen_series(),
      .now_ms = static_cast<int64_t>(clock_ms) + calendar().offset_ms(),
      .copied_revision = shipper_.copies().empty() ? 0 : shipper_.copies().back().revision,
      .has_new_copy = planner_.has_unread_copy(),
      .recorded_retention_ms = recorded_ms,
      .wanted_retention_ms = std::max(Policies().Retention(recorded_ms), is_new ? recorded_ms : 0)};
  pass_thread_->Post([this, pass] {
    RunPass(pass);
    Post(pass.term, [this] {
      planner_.OnPassEnd();
      if (planner_.is_urgent()) next_round_ = {};
    });
  });
}

Status ContinuousBackup::PaceReading(uint64_t bytes) {
  TokenBucket& bucket = pass_speed_ == PassSpeed::kSlow ? slow_reading_ : quick_reading_;
  Sleep(bucket.Take(bytes, executor_->Now()));
  const bool is_over = stopping_ || pass_term_ != term_.load() || pass_speed_ == PassSpeed::kGiveUp;
  return is_over ? ErrNotNow() : Status::Ok();
}

void ContinuousBackup::RunPass(const Pass& pass) {
  pass_term_ = pass.term;
  const auto note = [&](BackupWork work, const Status& status) {
    Post(pass.term, [this, work, status] { progress_.Note(work, status, executor_->Now()); });
  };
  const auto result = caretaker_.Check(pass.series, pass.has_new_copy, pass.now_ms);
  Post(pass.term, [this, pass, result] { TakeVerdict(pass, result); });
  if (!result.ok()) return;
  if (!result->damage.ok()) return note(BackupWork::kDeleting, caretaker_.Delete({}));
  auto foreign = caretaker_.LookAtOthers();
  note(BackupWork::kLooking, foreign.status());
  const bool is_contested =
      !foreign.ok() || std::ranges::any_of(*foreign, [](const backup::ForeignSeries& series) {
        return series.is_of_copy && series.has_same_owner;
      });
  const uint64_t retention_ms =
      std::max(pass.wanted_retention_ms, is_contested ? pass.recorded_retention_ms : 0);
  caretaker_.SetRetention(retention_ms);
  if (foreign.ok()) {
    std::erase_if(*foreign, [&pass](const backup::ForeignSeries& series) {
      return series.may_be_own_past && pass.seen.contains(series.name);
    });
    Post(pass.term, [this, retention_ms, found = *foreign, others = caretaker_.others()] {
      progress_.SetForeign(found);
      shipper_.SetRetention(retention_ms);
      if (guard_->is_checked()) shipper_.NoteOthers(others);
    });
  }
  if (pass.term != term_.load()) return;
  note(BackupWork::kDeleting, caretaker_.Delete(pass.seen));
  const Status merged = caretaker_.Merge();
  note(BackupWork::kMerging, merged);
  if (merged.code() == Code::kCorruption) Post(pass.term, [this] { planner_.OnSuspicion(); });
  note(BackupWork::kReadingOlder, caretaker_.CheckOlder());
}

void ContinuousBackup::TakeVerdict(const Pass& pass,
                                   const StatusOr<backup::ReadBackResult>& result) {
  using Verdict = backup::Planner::Verdict;
  const Clock::time_point now = executor_->Now();
  if (pass.series != shipper_.series() || result.status().code() == Code::kCancelled) {
    return planner_.OnVerdict(Verdict::kUnknown, SteadyMs());
  }
  progress_.Note(BackupWork::kReading, result.status(), now);
  if (!result.ok()) {
    planner_.OnVerdict(Verdict::kUnknown, SteadyMs());
    requests_.Settle(planner_.ticket_of_pass(), result.status());
    is_mark_wanted_ = true;  // which helps if the last one is what can't be read
    return;
  }
  const bool is_whole = result->damage.ok();
  if (!is_whole || !planner_.is_trusted()) is_mark_wanted_ = true;
  planner_.OnVerdict(is_whole ? Verdict::kWhole : Verdict::kDamaged, SteadyMs());
  shipper_.SetReadBack(is_whole ? result->read_ms : 0);
  progress_.SetReadBack(is_whole ? result->read_ms : 0);
  progress_.Note(BackupWork::kDamage, result->damage, now);
  progress_.Note(BackupWork::kOlderDamage, result->older_damage, now);
  if (!is_whole) {
    progress_.SetRestorable(0, now);
    requests_.Settle(planner_.ticket_of_pass(), result->damage);
  } else if (requests_.Settle(planner_.ticket_of_pass(), pass.copied_revision)) {
    shipper_.AcceptLoss();
    progress_.Note(BackupWork::kLoss, Status::Ok(), now);
    is_mark_wanted_ = true;
  }
}

}  // namespace raftkv::server
