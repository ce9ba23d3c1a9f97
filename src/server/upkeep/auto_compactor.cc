#include "server/upkeep/auto_compactor.h"

#include <algorithm>

#include "common/etcd_errors.h"
#include "common/events/events.h"

namespace raftkv::server {
namespace {

using std::chrono::milliseconds;

milliseconds CompactionInterval(const AutoCompaction& keep) {
  if (keep.period_ms == 0) return AutoCompactor::kRevisionsEvery;
  return std::min<milliseconds>(milliseconds(keep.period_ms), AutoCompactor::kPeriodicEvery);
}

}  // namespace

AutoCompactor::AutoCompactor(const AutoCompaction& keep, LocalMember* member)
    : keep_(keep),
      member_(member),
      every_(CompactionInterval(keep)),
      // This limits the number of recorded moments to about a thousand, however long the period
      // is.
      notice_every_(std::max(every_ / 10, milliseconds(keep.period_ms / 1000))) {}

void AutoCompactor::Step(Clock::time_point now) {
  if (keep_.period_ms == 0 && keep_.revisions == 0) return;
  if (now < next_look_) return;
  const bool is_first = next_look_ == Clock::time_point{};
  next_look_ = now + notice_every_;
  if (is_first) next_compaction_ = now + every_;
  const uint64_t target = Target(now);
  if (has_failed_.exchange(false)) {
    next_compaction_ = now;
    compacted_ = kFirstRevision;
  }
  if (now < next_compaction_ || member_->leads_in().none() || busy_) return;
  next_compaction_ = now + every_;
  if (target > compacted_) Compact(target);
}

// Returns the newest revision that need not be kept, or 0 if it is not known.
uint64_t AutoCompactor::Target(Clock::time_point now) {
  const auto revision = static_cast<uint64_t>(member_->applied().revision);
  if (keep_.period_ms == 0) return revision > keep_.revisions ? revision - keep_.revisions : 0;
  moments_.push_back({now, revision});
  const Clock::time_point kept_from = now - milliseconds(keep_.period_ms);
  while (moments_.size() > 1 && moments_[1].time <= kept_from) moments_.pop_front();
  return moments_.front().time <= kept_from ? moments_.front().revision : 0;
}

void AutoCompactor::Compact(uint64_t revision) {
  busy_ = true;
  compacted_ = revision;
  const auto done = [this, revision](const Status& status) {
    if (status.ok()) {
      LogEvent(EventKind::kStorage, LogLevel::kInfo, "compacted the history revision={}", revision);
    } else if (status.code() != Code::kOutOfRange) {  // otherwise a client has compacted more
      LogEvent(EventKind::kStorage, LogLevel::kWarning,
               "can't compact the history revision={}: {}; trying again", revision,
               status.message());
      has_failed_ = true;
    }
    busy_ = false;
  };
  if (member_->is_read_only()) return done(ErrCorrupt());
  etcdserverpb::CompactionRequest request;
  request.set_revision(static_cast<int64_t>(revision));
  member_->Propose(store::CommandType::kCompact, request.SerializeAsString(), Term(), done);
}

}  // namespace raftkv::server
