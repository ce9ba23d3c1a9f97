#include "server/backup/continuous_backup.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/formats/moment.h"
#include "common/random_id.h"
#include "server/process/stop_signals.h"
#include "server/view/reply.h"

namespace raftkv::server {
namespace {

constexpr auto kBackupStepEvery = std::chrono::milliseconds(100);
// Under load, changes are shipped between the rounds too. Members can then delete most of their log
// before RocksDB writes it to tables.
constexpr auto kEarlyShippingPause = std::chrono::milliseconds(500);
constexpr uint64_t kEarlyShippingBytes = 1 << 20;
constexpr uint64_t kReadBackBytesPerSecond = 4 << 20;

}  // namespace

ContinuousBackup::ContinuousBackup(const ServerOptions& options, uint64_t file_bytes,
                                   LocalMember* member, Executor* executor, backup::Place* place,
                                   const SpaceWatch* space, start::RollbackGuard* guard,
                                   std::function<void()> publish_attributes)
    : options_(options),
      member_(member),
      executor_(executor),
      space_(space),
      guard_(guard),
      publish_attributes_(std::move(publish_attributes)),
      place_(place),
      pace_(options.backup.lag_ms, options.backup.retention_ms, options.backup.check_every_ms,
            place_.is_bucket()),
      progress_(
          {executor_->Now(), member->applied().position.index, member->data().recovered.log.bytes},
          options.backup.log_bytes_max),
      seen_(ReadSeenSeries()),
      shipper_({.cluster = member->identity().cluster_id,
                .full_every_ms = options.backup.full_every_ms,
                .file_bytes = file_bytes,
                .quiet_ms = pace_.quiet_ms},
               &place_, this),
      planner_(pace_),
      sharing_(&place_, std::chrono::milliseconds(2 * pace_.round_ms + pace_.grace_ms)),
      caretaker_({options.backup.retention_ms, options.backup.check_every_ms, pace_.grace_ms},
                 &place_, [this](uint64_t bytes) { return PaceReading(bytes); }),
      slow_reading_(kReadBackBytesPerSecond),
      quick_reading_(options.snapshot_rate_bytes) {}

uint64_t ContinuousBackup::Random() { return RandomId(); }

void ContinuousBackup::Start() {
  is_running_ = true;
  thread_->Post([this] { Run(); });
}

bool ContinuousBackup::LeadsAlone() const {
  const ReplicaStatus raft = member_->status();
  return raft.role == raft::Role::kLeader && raft.membership->voters.size() == 1;
}

void ContinuousBackup::BeginStop() {
  stopping_ = true;
  if (term_.load().none() || LeadsAlone()) return;
  // All members may be stopping, and only a leader can say that nothing has happened since the last
  // write.
  const Reply<Status> marked(executor_);
  Post([this, marked] { marked(is_under_way_ ? Round(Marking::kNow) : Status::Ok()); });
  (void)marked.Wait(std::chrono::milliseconds(300));
}

void ContinuousBackup::Finish() {
  constexpr auto kSilenceMax = std::chrono::seconds(3);
  if (!is_running_) return;
  const Reply<Status> shipped(executor_);
  Post([this, shipped] { shipped(ShipLastWrites()); });
  const Clock::time_point deadline = executor_->Now() + kBackupStopBound;
  Clock::time_point heard = executor_->Now();
  Status status(Code::kDeadlineExceeded, place_.name() + " has not answered in time");
  for (uint64_t successes = 0; executor_->Now() < std::min(deadline, heard + kSilenceMax);) {
    if (const std::optional<Status> result = shipped.Wait(kBackupStepEvery)) {
      status = *result;
      break;
    }
    if (const uint64_t now = place_.successes(); std::exchange(successes, now) != now) {
      heard = executor_->Now();
    }
  }
  if (!status.ok()) {
    const int64_t restorable_ms = stats().restorable_ms;
    LogEvent(
        EventKind::kBackup, LogLevel::kError,
        "the writes {}up to revision {} may be missing from the backup until a member leads and "
        "ships them: {}",
        restorable_ms == 0 ? "" : "after " + FormatMoment(restorable_ms) + " ",
        member_->state()->revision(), status.message());
  }
  Stop();
}

void ContinuousBackup::Stop() {
  stopping_ = true;
  is_running_ = false;
  executor_->Notify();
  place_.Cancel();
  thread_->Stop();
  copy_thread_->Stop();
  pass_thread_->Stop();
}

// A member has applied every write that it has acknowledged. So if each ships what it has applied,
// nothing is missing, in whichever order they stop.
Status ContinuousBackup::ShipLastWrites() {
  has_finished_ = true;
  FollowRole();
  if (!LeadsAlone()) {
    const peer::v1::BackupNote known = progress_.ToNote(executor_->Now());
    if (calendar().empty()) return Status::Ok();
    if (!known.has_full_copy()) return {Code::kUnavailable, "no full copy is known to be there"};
    return shipper_.ShipRest(known.series(), Index(known.index()), member_->applied());
  }
  RAFTKV_RETURN_IF_ERROR(Round(Marking::kLast));
  while (planner_.is_copying() && is_running_) WaitAndRunTasks();
  if (shipper_.copies().empty()) RAFTKV_RETURN_IF_ERROR(Round(Marking::kLast));
  if (shipper_.copies().empty()) return {Code::kUnavailable, "it has no full copy"};
  return Status::Ok();
}

void ContinuousBackup::Post(std::function<void()> task) {
  const MutexLock lock(&mutex_);
  tasks_.push_back(std::move(task));
  executor_->Notify();
}

void ContinuousBackup::Post(Term term, std::function<void()> task) {
  Post([this, term, task = std::move(task)] {
    if (term == term_.load()) task();
  });
}

void ContinuousBackup::Sleep(Clock::duration duration) {
  executor_->WaitUntil([this] { return !is_running_; }, duration);
}

std::function<void()> ContinuousBackup::TakeTask() {
  const MutexLock lock(&mutex_);
  if (tasks_.empty()) return nullptr;
  std::function<void()> task = std::move(tasks_.front());
  tasks_.erase(tasks_.begin());
  return task;
}

// Takes one task at a time, because a task may call this too.
void ContinuousBackup::WaitAndRunTasks() {
  const auto has_news = [this] {
    const MutexLock lock(&mutex_);
    return !tasks_.empty() || !is_running_;
  };
  executor_->WaitUntil(has_news, kBackupStepEvery);
  while (const std::function<void()> task = TakeTask()) task();
}

void ContinuousBackup::Run() {
  while (is_running_ && !has_finished_) {
    Step();
    WaitAndRunTasks();
  }
}

void ContinuousBackup::FollowRole() {
  const ReplicaStatus raft = member_->status();
  const Term term = raft.role == raft::Role::kLeader ? raft.term : Term();
  if (term_.exchange(term) == term) return;
  // A leader that stops ships its last writes from where it was, which saves time.
  if (!stopping_ || !term.none()) shipper_.Forget();
  planner_ = backup::Planner(pace_);
  requests_.Clear();
  takeovers_.Clear();
  to_take_over_.clear();
  hand_over_at_.reset();
  progress_.OnNewRole();
  is_under_way_ = false;
  next_round_ = next_trial_ = next_retrial_ = {};
}

void ContinuousBackup::Step() {
  const Clock::time_point now = executor_->Now();
  // Every member does this at its start, so that none makes the directory again after it has gone.
  if (!is_prepared_ && now >= next_round_) {
    const Status prepared = place_.Prepare();
    is_prepared_ = prepared.ok();
    progress_.Note(BackupWork::kChanges, prepared, now);
    if (!is_prepared_) {
      next_round_ = now + std::chrono::seconds(1);
      requests_.Settle(requests_.open_ticket(), prepared);
    }
  }
  if (!is_prepared_) return;
  FollowRole();
  if (stopping_) return;
  // A leader's next round reports a failure, and so does a follower's trial.
  const bool may_ship = CompareWithBackup().ok();
  if (term_.load().none()) return TryWritingIfDue(now);
  if (!may_ship) is_under_way_ = false;
  HandOverIfKeyIsWrong(now);
  if (const uint64_t ticket = takeovers_.open_ticket(); ticket != 0 && is_under_way_) {
    const StatusOr<int64_t> taken = TakeOver();
    if (!taken.ok() || *taken != 0) takeovers_.Settle(ticket, taken);
  }
  if (const uint64_t ticket = requests_.open_ticket(); ticket > taken_ticket_) {
    planner_.AskForCopy(taken_ticket_ = ticket);
    is_mark_wanted_ = true;
  }
  const uint64_t bytes_applied = member_->bytes_applied();
  Status status;
  if (is_mark_wanted_ || now >= next_round_) {
    const bool is_wanted = std::exchange(is_mark_wanted_, false);
    status = Round(is_wanted ? Marking::kNow : Marking::kIfDue);
    if (status.code() == Code::kCancelled) {
      is_mark_wanted_ = is_wanted;
      return;
    }
    if (!status.ok()) {
      requests_.Settle(taken_ticket_, status);
      takeovers_.Settle(takeovers_.open_ticket(), status);
    }
    // Otherwise a shorter retention could not make room in a full place.
    if (status.code() == Code::kResourceExhausted && !shipper_.series().empty()) PassIfDue();
    const uint64_t pause_ms =
        status.ok() ? pace_.round_ms : std::min<uint64_t>(pace_.round_ms, 1000);
    next_round_ = now + std::chrono::milliseconds(pause_ms);
  } else if (is_under_way_ && now >= next_early_ &&
             bytes_applied - bytes_applied_at_shipping_ >= kEarlyShippingBytes) {
    status = shipper_.Ship(member_->applied());
    if (status.ok()) NoteShipped();
  } else {
    return;
  }
  is_under_way_ = status.ok();
  next_early_ = now + kEarlyShippingPause;
  bytes_applied_at_shipping_ = bytes_applied;
  progress_.Note(BackupWork::kChanges, status, now);
}

void ContinuousBackup::TryWritingIfDue(Clock::time_point now) {
  const peer::v1::BackupNote known = progress_.ToNote(now);
  const std::string& series = known.series();
  if (!known.has_full_copy() || now < next_retrial_ || (series == tried_in_ && now < next_trial_)) {
    return;
  }
  // A bucket charges for each request, so it is asked only until it has shown the series.
  const bool looks = series != tried_in_ || !place_.is_bucket() || !seen_series().contains(series);
  Status status = looks ? LookAtLeadersSeries(known, now) : Status::Ok();
  const bool is_apart = status.code() == Code::kNotFound;
  progress_.Note(BackupWork::kSharing, is_apart ? status : Status::Ok(), now);
  if (status.ok()) status = backup::TryWriting(&place_, series, Random());
  progress_.Note(BackupWork::kTrial, is_apart ? Status::Ok() : status, now);
  tried_in_ = status.ok() ? series : "";
  next_trial_ = now + std::chrono::milliseconds(pace_.trial_ms);
  if (!status.ok()) next_retrial_ = now + std::chrono::milliseconds(pace_.retry_ms);
}

Status ContinuousBackup::LookAtLeadersSeries(const peer::v1::BackupNote& known,
                                             Clock::time_point now) {
  RAFTKV_ASSIGN_OR_RETURN(const backup::Series stored, backup::ReadMarks(&place_, known.series()));
  if (stored.mark_name.number > 0) seen_.Add(history().id, stored.name);
  return sharing_.Judge(stored, Index(known.index()), now);
}

StatusOr<Index> ContinuousBackup::CatchUp() {
  const Reply<Status> reply(executor_);
  member_->ReadBarrier(reply);
  std::optional<Status> passed;
  while (!(passed = reply.Wait(kBackupStepEvery))) {
    // The others may have stopped, and the last writes must not wait for them.
    if (!is_running_ || (stopping_ && !LeadsAlone())) return ErrNotNow();
  }
  if (!passed->ok()) return ErrNotNow();
  return member_->applied().position.index;
}

Status ContinuousBackup::Round(Marking marking) {
  if (!member_->status().clock.known() || calendar().empty()) return ErrNotNow();
  RAFTKV_RETURN_IF_ERROR(CompareWithBackup());
  const Clock::time_point at = executor_->Now();
  RAFTKV_RETURN_IF_ERROR(CatchUp().status());
  // The cluster's clock may have jumped while the entries of earlier terms were applied.
  const uint64_t clock_ms = member_->status().clock.Read(at);
  const store::AppliedRecord applied = member_->applied();
  if (applied.awaits_raise) return ErrNotNow();
  shipper_.SetRetention(std::max(shipper_.retention_ms(), Policies().Retention(0)));
  RAFTKV_ASSIGN_OR_RETURN(const backup::Latest latest,
                          shipper_.ShipAndMark(applied, clock_ms, marking));
  if (shipper_.TakeSuspicion()) planner_.OnSuspicion();
  NoteShipped();
  NoteRestorable(latest, at);
  if (!stopping_) LookForNewSeries(at);
  if (!shipper_.copies().empty() || planner_.has_failed_copy()) PassIfDue();
  CopyIfDue(clock_ms);
  return Status::Ok();
}

void ContinuousBackup::NoteShipped() {
  progress_.SetShipped(shipper_.series(), shipper_.end(), !shipper_.copies().empty());
  progress_.AddWritten(shipper_.TakeBytesWritten(), /*copies=*/0);
}

void ContinuousBackup::NoteRestorable(const backup::Latest& latest, Clock::time_point at) {
  const std::string& series = shipper_.series();
  // By then, what was lost would have expired anyway.
  if (std::cmp_greater(latest.time_ms() - shipper_.lost_ms(), options_.backup.retention_ms)) {
    shipper_.AcceptLoss();
  }
  const int64_t lost_ms = shipper_.lost_ms();
  progress_.Note(BackupWork::kLoss,
                 lost_ms == 0 ? Status::Ok()
                              : Status(Code::kNotFound, place_.name() + " has lacked it since " +
                                                            FormatMoment(lost_ms)),
                 at);
  progress_.SetReadBack(latest.read_back_ms);
  if (shipper_.copies().empty()) {
    const bool had_copy = !latest.newest_copy.empty();
    if (had_copy) {
      progress_.Note(BackupWork::kDamage, {Code::kNotFound, "its full copies are missing"}, at);
    }
    if (had_copy || lost_ms != 0) progress_.SetRestorable(0, at);
    return;
  }
  for (const std::string& earlier : shipper_.predecessors()) seen_.Add(history().id, earlier);
  seen_.Add(history().id, series);
  if (planner_.is_trusted()) progress_.SetRestorable(latest.time_ms(), at);
}

void ContinuousBackup::TellMembers(Clock::time_point now) {
  const ReplicaStatus raft = member_->status();
  if (raft.role != raft::Role::kLeader) return;
  peer::v1::Notes notes;
  *notes.mutable_backup() = progress_.ToNote(now);
  notes.mutable_backup()->set_is_unchecked(!guard_->is_checked());
  peer::v1::BackupNote news = notes.backup();
  news.clear_age_ms();
  if (now < next_tell_ && news.SerializeAsString() == told_) return;
  told_ = news.SerializeAsString();
  next_tell_ = now + std::chrono::seconds(1);
  for (const raft::PeerStatus& peer : raft.peers) member_->SendNotes(peer.id, notes);
}

Index ContinuousBackup::FirstNeeded() {
  return progress_.FirstNeeded(log_first(), member_->applied().position.index,
                               member_->bytes_applied(), space_->level() != DiskSpace::kPlenty);
}

}  // namespace raftkv::server
