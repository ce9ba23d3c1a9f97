#include "server/upkeep/auto_compactor.h"

#include <algorithm>

#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "store/records/lease.h"

namespace raftkv::server {

using std::chrono::milliseconds;

milliseconds AutoCompactor::IntervalFor(const AutoCompaction& keep) {
  if (keep.period_ms == 0) return std::chrono::minutes(5);
  return std::min<milliseconds>(milliseconds(keep.period_ms), std::chrono::hours(1));
}

AutoCompactor::AutoCompactor(const AutoCompaction& keep, LocalMember* member, Executor* executor)
    : keep_(keep),
      member_(member),
      executor_(executor),
      every_(IntervalFor(keep)),
      // This limits the number of recorded moments to about a thousand, however long the period
      // is.
      notice_every_(std::max(every_ / 10, milliseconds(keep.period_ms / 1000))) {}

void AutoCompactor::Step(Clock::time_point now) {
  if (keep_.period_ms == 0 && keep_.revisions == 0) return;
  if (!began_) began_ = now;
  const store::AppliedRecord applied = member_->applied();
  if (keep_.period_ms != 0) NoteMoment(now, applied.revision);
  // Until a leader has applied an entry of its own term, its state and its clock may be old.
  const Term term = member_->leads_in();
  if (term.none() || applied.position.term != term) return;

  std::optional<uint64_t> clock_ms;
  if (keep_.period_ms != 0) {
    if (const store::ClusterClock clock = member_->status().clock; clock.known())
      clock_ms = clock.Read(now);
  }
  const bool has_history = applied.revision > std::max(applied.compact_revision, kFirstRevision);
  if (clock_ms > applied.time_ms && has_history) SaveClock(now, *clock_ms - applied.time_ms);

  if (has_failed_.exchange(false)) next_compaction_ = tried_ + notice_every_;
  if (now < next_compaction_ || busy_.exchange(true)) return;
  tried_ = now;
  next_compaction_ = now + every_;
  const int64_t target = TargetFromMemory(now, applied.revision);
  // While nobody writes, this member's clock can get ahead of another leader's stamps by as much as
  // it has run. So the stamps are safe only while it has run for less than the period.
  if (target == 0 && clock_ms > keep_.period_ms) {
    CompactByStamps(*clock_ms - keep_.period_ms);
  } else {
    Compact(target);
  }
}

void AutoCompactor::NoteMoment(Clock::time_point now, int64_t revision) {
  if (moments_.empty() || now - moments_.back().time >= notice_every_)
    moments_.push_back({now, revision});
  const Clock::time_point kept_from = now - milliseconds(keep_.period_ms);
  while (moments_.size() > 1 && moments_[1].time <= kept_from) moments_.pop_front();
}

// Returns the newest revision that need not be kept, or 0 if it is not known.
int64_t AutoCompactor::TargetFromMemory(Clock::time_point now, int64_t revision) const {
  if (keep_.period_ms == 0)
    return std::max<int64_t>(revision - static_cast<int64_t>(keep_.revisions), 0);
  const Moment& oldest = moments_.front();
  return now - oldest.time >= milliseconds(keep_.period_ms) ? oldest.revision : 0;
}

// After a restart, the cluster's clock goes on from the last command. So that history also ages while
// nobody writes, the leader proposes one that changes nothing. It does so more often after a start, so
// that most of a short run counts too.
void AutoCompactor::SaveClock(Clock::time_point now, uint64_t unsaved_ms) {
  const Clock::duration soon = std::max<Clock::duration>((now - *began_) / 4, milliseconds(1000));
  const Clock::duration pause = std::min<Clock::duration>(soon, every_ / 10);
  if (milliseconds(unsaved_ms) < pause || now < next_save_ || member_->is_read_only()) return;
  next_save_ = now + pause;
  member_->Propose(store::CommandType::kLeaseCheckpoint, store::EncodeLeaseCheckpoint({}), Term(),
                   [](const Status& /*is_tried_again*/) {});
}

// Compacts what was made by `clock_ms`. Finding that may wait for the disk.
void AutoCompactor::CompactByStamps(uint64_t clock_ms) {
  executor_->RunSoon([this, clock_ms] {
    const StatusOr<int64_t> made = member_->RevisionMadeBy(clock_ms);
    if (!made.ok()) {
      LogEvent(EventKind::kStorage, LogLevel::kWarning,
               "can't read the times of revisions, so more history may be kept: {}",
               made.status().message());
    }
    Compact(made.ok() ? *made : 0);
  });
}

void AutoCompactor::Compact(int64_t revision) {
  if (revision <= std::max(compacted_.load(), member_->applied().compact_revision)) {
    busy_ = false;
    return;
  }
  const auto done = [this, revision](const Status& status) {
    if (status.ok())
      LogEvent(EventKind::kStorage, LogLevel::kInfo, "compacted the history revision={}", revision);
    if (status.ok() || status.code() == Code::kOutOfRange) {  // a client has compacted more
      compacted_ = revision;
    } else {
      LogEvent(EventKind::kStorage, LogLevel::kWarning,
               "can't compact the history revision={}: {}; trying again", revision,
               status.message());
      has_failed_ = true;
    }
    busy_ = false;
  };
  if (member_->is_read_only()) return done(ErrCorrupt());
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  member_->Propose(store::CommandType::kCompact, request.SerializeAsString(), Term(), done);
}

}  // namespace raftkv::server
