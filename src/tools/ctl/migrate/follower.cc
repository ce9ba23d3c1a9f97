#include "tools/ctl/migrate/follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "common/errors/reason.h"
#include "tools/ctl/migrate/quiet.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;

constexpr milliseconds kFeedPatience(100);
// A watch that delivers nothing for 30 s, although there are changes, has lost them or is stuck.
constexpr int kIdleWaitsMax = 300;
// The way back needs a call for each revision. Leases, users and the comparison wait meanwhile,
// so one step writes at most this many.
constexpr size_t kWayBackStepRevisions = 100;

}  // namespace

Follower::Follower(const MigrationOptions& options, Direction direction, std::ostream* out)
    : options_(options),
      out_(*out),
      source_("source", options.source),
      target_("target", options.target),
      comparison_(ReaderOf(source_, &TrialFacts::source), ReaderOf(target_, &TrialFacts::target)),
      direction_(direction),
      shared_out_(out),
      original_(direction == Direction::kToTarget ? &source_ : &target_),
      copy_(direction == Direction::kToTarget ? &target_ : &source_) {
  out_.rdbuf()->set_emit_on_sync(true);
  if (!options.is_trial) return;
  for (Side* const side : {&source_, &target_}) {
    side->KeepTrying([this](const Status& failure) { WarnOfRetry(failure); });
  }
}

bool Follower::IsDue(Time* next, milliseconds period) {
  if (steady_clock::now() < *next) return false;
  *next = steady_clock::now() + period;
  return true;
}

Status Follower::RunPaced(WorkPace* pace, const std::function<Status()>& work) const {
  const Time begin = steady_clock::now();
  if (!pace->IsDue(begin)) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(work());
  pace->OnDone(begin, steady_clock::now(), /*has_retried=*/last_retry_ >= begin);
  return Status::Ok();
}

// The comparison has its own client, which does not keep trying: a failed read may have been too large.
LiveComparison::Reader Follower::ReaderOf(const Side& side, ClusterFacts TrialFacts::* cluster) {
  const auto own = std::make_shared<Side>(side.name(), side.options());
  const auto range = [this, own, cluster](const etcdserverpb::RangeRequest& request) {
    const auto begin = steady_clock::now();
    StatusOr<etcdserverpb::RangeResponse> page = own->Range(request);
    const auto duration = steady_clock::now() - begin;
    if (monitor_ && page.ok())
      monitor_->Note([&](TrialFacts* facts) { (facts->*cluster).pages.Add(duration); });
    return page;
  };
  return {range, [own](const etcdserverpb::TxnRequest& reads) { return own->ReadAll(reads); }};
}

void Follower::WarnOfRetry(const Status& failure) {
  last_retry_ = steady_clock::now();
  has_failed_since_ctrl_c_ = ctrl_c_.stop_requested();
  const std::string warning = "warning: " + failure.message() + "; trying again";
  if (std::exchange(last_warning_, warning) != warning) next_warning_ = {};
  if (IsDue(&next_warning_, options_.report_interval)) PrintDated(warning, &out_);
}

void Follower::StartFeed(int64_t revision) {
  feed_.emplace(*original_, revision, options_.scratch_dir);
  idle_waits_ = 0;
}

void Follower::StartMonitor() {
  if (!options_.is_trial) return;
  monitor_.emplace(source_, target_,
                   TrialReport(direction_, options_.report_interval, options_.lag_max),
                   shared_out_);
}

void Follower::AwaitCtrlC(const std::stop_token& stop) {
  ctrl_c_ = stop;
  has_failed_since_ctrl_c_ = false;
  on_ctrl_c_.emplace(stop, [this] {
    std::osyncstream(*shared_out_)
        << "finishing; a second Ctrl-C interrupts, and the same command goes on later" << std::endl;
  });
}

Status Follower::FollowUntilSwitch(StopOnSignal* signals, const std::string& invitation) {
  if (options_.once) return Settle();
  RAFTKV_RETURN_IF_ERROR(Verify());
  for (;;) {
    if (options_.is_trial) {
      signals->Arm();
      AwaitCtrlC(signals->token());
    }
    out_ << invitation << std::endl;
    while (!ctrl_c_.stop_requested()) RAFTKV_RETURN_IF_ERROR(Step(kFeedPatience));
    const Status settled = Settle();
    if (settled.ok()) break;
    if (settled.code() != Code::kCancelled || !options_.is_trial) return settled;
    held_leases_.reset();
    out_ << "not switching: " << settled.message()
         << ". To end this program without a switch, send it SIGTERM" << std::endl;
  }
  monitor_.reset();
  return Status::Ok();
}

Status Follower::Step(milliseconds patience) {
  RAFTKV_RETURN_IF_ERROR(CopySome(patience));
  return UnlessTemporary(CompareSome());
}

// Copies the next changes, and the compactions, leases and users if they are due.
Status Follower::CopySome(milliseconds patience) {
  RAFTKV_RETURN_IF_ERROR(CopyChanges(patience));
  if (IsDue(&next_check_, seconds(1))) {
    RAFTKV_RETURN_IF_ERROR(CheckOriginal());
    RAFTKV_RETURN_IF_ERROR(CheckCopy());
    RAFTKV_RETURN_IF_ERROR(CopyCompaction());
  }
  RAFTKV_RETURN_IF_ERROR(RunPaced(&leases_pace_, [this] { return UpdateLeases(); }));
  return RunPaced(&accounts_pace_, [this] { return UpdateAccounts(/*is_last=*/false); });
}

Status Follower::CopyChanges(milliseconds patience) {
  StatusOr<std::vector<mvccpb::Event>> events =
      feed_->Take(patience, direction_ == Direction::kToSource ? kWayBackStepRevisions : SIZE_MAX);
  if (events.status().code() == Code::kOutOfRange) return RestartFeed();
  RAFTKV_RETURN_IF_ERROR(events.status());
  if (events->empty()) {
    const bool has_waited_in_vain = newest_ > copied() && patience == kFeedPatience;
    return has_waited_in_vain && ++idle_waits_ > kIdleWaitsMax ? RestartFeed()
                                                               : PrintPositionIfDue();
  }
  idle_waits_ = 0;
  int64_t last = copied();
  std::erase_if(*events,
                [&](const mvccpb::Event& event) { return event.kv().mod_revision() <= last; });
  for (const mvccpb::Event& event : *events) {
    // Older versions of etcd can leave revisions out of a watch.
    if (event.kv().mod_revision() > last + 1) return RestartFeed();
    last = event.kv().mod_revision();
    comparison_.NoteChange(event.kv());
  }
  RAFTKV_RETURN_IF_ERROR(Write(*std::move(events)));
  return PrintPositionIfDue();
}

Status Follower::PrintPositionIfDue() {
  if (monitor_ || printed_ == copied() || !IsDue(&next_position_, seconds(2))) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const auto newest, original_->Header());
  printed_ = copied();
  out_ << "at revision " << printed_ << ", " << newest.revision() - printed_ << " behind the "
       << original_->name() << std::endl;
  return Status::Ok();
}

Status Follower::CheckOriginal() {
  RAFTKV_ASSIGN_OR_RETURN(const auto header, original_->Header());
  newest_ = header.revision();
  if (newest_ >= copied()) return Status::Ok();
  return {Code::kFailedPrecondition,
          fmt::format("the {} is at revision {}, behind its copy; was it restored from a backup?",
                      original_->name(), newest_)};
}

Status Follower::CheckCopy() {
  RAFTKV_ASSIGN_OR_RETURN(const auto header, copy_->Header());
  if (header.revision() == copied()) return Status::Ok();
  const std::string position = fmt::format("the {} is at revision {} instead of {}", copy_->name(),
                                           header.revision(), copied());
  const auto events = ChangeFeed(*copy_, copied(), options_.scratch_dir).Take(seconds(5));
  if (!events.ok() || events->empty())
    return {Code::kFailedPrecondition, "the clusters differ: " + position};
  const mvccpb::KeyValue& change = events->front().kv();
  const bool is_deletion = events->front().type() == mvccpb::Event::DELETE;
  const auto found = original_->Range(KeyAt(change.key(), change.mod_revision()));
  const bool is_copied = found.ok() && (found->kvs().empty() ? is_deletion
                                                             : found->kvs(0).SerializeAsString() ==
                                                                   change.SerializeAsString());
  if (is_copied) return {Code::kUnavailable, position + "; does another migration run?"};
  return {Code::kFailedPrecondition,
          fmt::format("the clusters differ at key {}: {}, because another client wrote to it{}",
                      QuoteText(change.key()), position,
                      is_deletion ? " or a lease expired there" : "")};
}

// etcd has no cheap call that returns its compact revision, so this searches for it.
Status Follower::CopyCompaction() {
  if (!options_.is_trial || compacted_ == copied()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const bool has_moved, original_->IsCompacted(compacted_));
  if (!has_moved) return Status::Ok();
  int64_t gone = compacted_;
  int64_t kept = copied();
  while (kept - gone > 1) {
    const int64_t middle = gone + (kept - gone) / 2;
    RAFTKV_ASSIGN_OR_RETURN(const bool is_gone, original_->IsCompacted(middle));
    (is_gone ? gone : kept) = middle;
  }
  // A copy that has yet to reach the original's compaction would otherwise be compacted every second.
  const bool is_partial = kept == copied() && copied() < newest_;
  if (is_partial && !IsDue(&next_partial_compaction_, std::chrono::minutes(1))) return Status::Ok();
  compacted_ = kept;
  return copy_->Compact(kept);
}

Status Follower::CompareSome() {
  const milliseconds page_period(1000 * LiveComparison::kPageKeysMax / options_.compare_rate);
  if (comparison_.has_seen_all() && options_.is_trial && IsDue(&next_page_, page_period)) {
    RAFTKV_RETURN_IF_ERROR(comparison_.ComparePage(copied()));
  }
  // The first pass is not paced, because no switch is possible before its end.
  const auto end = steady_clock::now() + kFeedPatience;
  while (!comparison_.has_seen_all() && steady_clock::now() < end) {
    RAFTKV_RETURN_IF_ERROR(comparison_.ComparePage(copied()));
  }
  if (!IsDue(&next_changed_keys_, milliseconds(250))) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(comparison_.CompareChanged(copied()));
  if (!monitor_) return Status::Ok();
  monitor_->Note([this](TrialFacts* facts) {
    facts->equal_at = comparison_.is_complete() ? copied() : 0;
    facts->passes = comparison_.passes();
  });
  return Status::Ok();
}

// Returns OK if the comparison failed to read, and the next step should try again.
Status Follower::UnlessTemporary(const Status& status) {
  if (status.code() != Code::kUnavailable) return status;
  if (status.reason() == Reason::kCompacted) {
    // The original no longer has the copy's revision, so nothing can be compared for now.
    RAFTKV_RETURN_IF_ERROR(CheckOriginal());
    for (const int64_t goal = newest_; copied() < goal;)
      RAFTKV_RETURN_IF_ERROR(CopySome(kFeedPatience));
    return Status::Ok();
  }
  if (!comparison_.has_failed_twice()) return Status::Ok();
  if (!options_.is_trial) return status;
  WarnOfRetry(status);
  std::this_thread::sleep_for(kFeedPatience);
  return Status::Ok();
}

Status Follower::CompareAll() {
  const Progress progress("comparing the clusters");
  while (!comparison_.has_seen_all()) {
    const Status status = comparison_.ComparePage(copied());
    RAFTKV_RETURN_IF_ERROR(status.reason() == Reason::kCompacted ? status
                                                                 : UnlessTemporary(status));
  }
  return Status::Ok();
}

// Returns when the copy has all that was written before the call, and is equal at copied().
Status Follower::Verify() {
  const Progress progress("comparing the clusters");
  RAFTKV_RETURN_IF_ERROR(CheckOriginal());
  for (const int64_t goal = newest_; copied() < goal || !comparison_.is_complete();) {
    next_changed_keys_ = {};
    RAFTKV_RETURN_IF_ERROR(Step(copied() < goal ? kFeedPatience : milliseconds(0)));
  }
  return Status::Ok();
}

// There is no switch unless the original has stayed at `revision`. Nor does a trial act on a Ctrl-C from
// before an outage, because the operator may have given up meanwhile.
Status Follower::CheckMaySwitch(int64_t revision) {
  RAFTKV_RETURN_IF_ERROR(CheckOriginal());
  if (has_failed_since_ctrl_c_)
    return {Code::kCancelled, "a call has failed since Ctrl-C was pressed"};
  return newest_ == revision ? Status::Ok() : ErrStillChanging(original_->name());
}

// Returns kCancelled if there can be no switch yet.
Status Follower::Settle() {
  // No client renews its lease now, and one that expired would make a revision.
  RAFTKV_RETURN_IF_ERROR(held_leases_.emplace(original_).KeepAll().status());
  RAFTKV_RETURN_IF_ERROR(CheckOriginal());
  const int64_t first = newest_;
  const Time quiet_until =
      steady_clock::now() + (options_.is_trial ? kQuietTimeOfTrial : kQuietTime);
  RAFTKV_RETURN_IF_ERROR(UpdateAccounts(/*is_last=*/true));
  StatusOr<int64_t> keys = int64_t{0};
  do {
    RAFTKV_RETURN_IF_ERROR(UnlessTemporary(keys.status()));
    RAFTKV_RETURN_IF_ERROR(CheckMaySwitch(first));
    RAFTKV_RETURN_IF_ERROR(Verify());
    keys = comparison_.CompareCounts(copied());
  } while (!keys.ok());
  std::this_thread::sleep_until(quiet_until);
  RAFTKV_RETURN_IF_ERROR(CheckMaySwitch(first));
  RAFTKV_RETURN_IF_ERROR(UpdateLeases());
  RAFTKV_RETURN_IF_ERROR(CopyCompaction());
  RAFTKV_RETURN_IF_ERROR(PrepareSwitch());
  RAFTKV_RETURN_IF_ERROR(CheckCopy());
  RAFTKV_RETURN_IF_ERROR(CheckMaySwitch(first));
  out_ << "compared " << *keys << " keys: the clusters are equal at revision " << copied()
       << std::endl;
  return Status::Ok();
}

}  // namespace raftkv::tools::ctl
