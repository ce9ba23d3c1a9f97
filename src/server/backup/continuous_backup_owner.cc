// The part of ContinuousBackup that settles whether this member may write, and which series are its own.
#include <algorithm>
#include "common/events/events.h"
#include "datadir/history_record.h"
#include "revisions.pb.h"
#include "server/backup/continuous_backup.h"
#include "server/view/reply.h"
#include "store/mvcc/revision_clock.h"

namespace raftkv::server {

std::vector<std::string> ContinuousBackup::OwnUrls() const {
  std::vector<std::string> urls;
  urls.reserve(options_.initial_advertise_peer_urls.size());
  for (const Url& url : options_.initial_advertise_peer_urls) urls.push_back(url.ToString());
  return urls;
}

SeenSeries ContinuousBackup::ReadSeenSeries() const {
  const wal::RecoveredLog& log = member_->data().recovered.log;
  const backup::Site at_start(log.configs.empty() ? log.membership : log.configs.back().membership,
                              member_->id(), OwnUrls());
  return {guard_->record(), place_.name(), backup::AddressOf(OwnUrls().front()),
          at_start.has_moved};
}

backup::Site ContinuousBackup::site() const {
  backup::Site here(membership(), member_->id(), OwnUrls());
  here.series = seen_series();
  // All voters may have been replaced since the last mark.
  if (const std::string heard = progress_.ToNote(executor_->Now()).series(); !heard.empty())
    here.series.insert(heard);
  return here;
}

MemberPolicies ContinuousBackup::Policies() const {
  return {membership(),
          member_->state()->Members(),
          member_->id(),
          {options_.backup.retention_ms, place_.key_id()}};
}

void ContinuousBackup::OnNote(const peer::v1::BackupNote& note) {
  progress_.TakeNote(note, executor_->Now());
  if (!note.series().empty() && !note.is_unchecked()) guard_->OnCheckedByLeader();
}

// --- Rollbacks ------------------------------------------------------------------------------------

Status ContinuousBackup::CompareWithBackup() {
  // Nobody is served before the next leader would know of a new history too.
  const ClusterHistory own = history();
  if (!term_.load().none() && !own.ancestors.empty() && own.ancestors.front().is_rollback) {
    const auto published = datadir::PublishedHistory(own.cluster, member_->state()->Members());
    if (!published || published->id != own.id) {
      if (member_->applied().position.term == term_.load()) publish_attributes_();
      return ErrNotNow();
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(start::Clearance clearance, guard_->Check(&place_, site()));
  if (clearance.compared) shipper_.NoteOthers(*std::move(clearance.compared));
  if (const int64_t revision = shipper_.TakeRollback(); revision != 0) OnRollback(revision);
  if (const int64_t reported = rolled_back_from_;
      clearance.may_ship && reported > member_->applied().bumped_to) {
    clearance = {.rolled_back_from = reported};
  }
  if (clearance.rolled_back_from && term_.load().none()) {
    // The leader may have a backup directory of its own, or another key.
    peer::v1::Notes notes;
    notes.set_rolled_back_from(*clearance.rolled_back_from);
    if (const NodeId leader = member_->status().leader; !leader.none())
      member_->SendNotes(leader, notes);
  } else if (clearance.rolled_back_from) {
    RAFTKV_RETURN_IF_ERROR(BeginHistoryAfterRollback(*clearance.rolled_back_from));
  }
  return clearance.may_ship ? Status::Ok() : ErrNotNow();
}

// A deposed leader may find its successor's entries in the backup. It can't commit the raise.
Status ContinuousBackup::BeginHistoryAfterRollback(int64_t backup_revision) {
  const Term term = term_;
  const store::AppliedRecord before = member_->applied();
  if (before.position.term != term) return ErrNotNow();
  const int64_t now_ms = executor_->WallMs();
  raftkvpb::RaiseCommand raise;
  raise.set_revision(store::RevisionToGoOnAt(
      std::max(before.revision, backup_revision),
      std::chrono::system_clock::time_point(std::chrono::milliseconds(now_ms))));
  if (before.awaits_raise) raise.set_restored_at(before.bumped_to);
  const Reply<Status> raised(executor_);
  member_->Propose(store::CommandType::kRaiseRevision, raise.SerializeAsString(), term, raised);
  std::optional<Status> outcome;
  while (!outcome && !stopping_) outcome = raised.Wait(std::chrono::milliseconds(100));
  if (!outcome || !outcome->ok() || member_->applied().revision < raise.revision())
    return ErrNotNow();

  guard_->OnRevisionRaised();
  LogEvent(EventKind::kRepair, LogLevel::kError,
           "rollback: raised the revision from {} to {}, because the backup has reached {}",
           before.revision, raise.revision(), backup_revision);
  member_->identity().history->Set(
      RolledBackHistory(history(), before.position, before.revision, now_ms, HistoryId(Random())));
  publish_attributes_();
  return Status::Ok();
}

// --- Keys -----------------------------------------------------------------------------------------

void ContinuousBackup::HandOverIfKeyIsWrong(Clock::time_point now) {
  if (!shipper_.has_wrong_key()) return hand_over_at_.reset();
  // The others may be restarting with this key. And if no member may write, elections must get rare.
  const std::chrono::milliseconds pause(std::max<uint64_t>(pace_.round_ms, 2000)
                                        << std::min(hand_overs_, 10u));
  if (!hand_over_at_) hand_over_at_ = now + pause;
  const std::vector<NodeId> others = Policies().VotersWithOtherKey();
  if (now < *hand_over_at_ || others.empty()) return;
  hand_over_at_.reset();
  LogEvent(EventKind::kElection, LogLevel::kWarning,
           "this member has another backup key than the cluster, so it hands leadership over");
  member_->TransferLeadership(others[hand_overs_++ % others.size()]);
}

// --- Other owners ---------------------------------------------------------------------------------

void ContinuousBackup::LookForNewSeries(Clock::time_point now) {
  const bool accepted = is_accepted();
  if (std::exchange(was_accepted_, accepted) != accepted) planner_.AskForPass();
  if (now < next_folders_) return;
  next_folders_ = now + std::chrono::milliseconds(2 * pace_.quiet_ms);
  const StatusOr<std::vector<std::string>> folders = place_.Folders();
  if (!folders.ok()) return;
  const std::vector<std::string> before = std::exchange(folders_, *folders);
  if (!before.empty() && before != folders_) planner_.AskForPass();
}

// Looks twice, to see that the former owner no longer writes.
StatusOr<int64_t> ContinuousBackup::TakeOver() {
  if (executor_->Now() < take_over_at_) return int64_t{0};
  const std::map<std::string, uint64_t> before = std::exchange(to_take_over_, {});
  RAFTKV_ASSIGN_OR_RETURN(const auto all, backup::ReadAllMarks(&place_, history().cluster));
  const Index applied = member_->applied().position.index;
  const backup::OwnLog log{history(), site(), {lineage(), applied}, applied};
  const std::set<std::string> owned = backup::OwnedBy(log.site, all);

  std::map<std::string, uint64_t> found;
  std::string obstacle =
      place_.name() + " has no series that this cluster wrote at other addresses";
  uint64_t quiet_ms = 0;
  for (const backup::Series& series : all) {
    const bool is_parent = IsRollbackOf(log.history, series.id());
    if (!series.latest || owned.contains(series.name) ||
        (series.id() != log.history.id && !is_parent))
      continue;
    // A parent's series is never deleted, so it may have more.
    if (!is_parent && !backup::HoldsAllOf(log, series)) {
      obstacle = "series " + series.name +
                 " has entries that this cluster lacks, so another copy of it has gone on there";
      continue;
    }
    found[series.name] = series.mark_name.number;
    quiet_ms = std::max(quiet_ms, series.latest->quiet_ms);
  }
  if (found.empty()) return Status(Code::kFailedPrecondition, obstacle);
  if (before.empty()) {
    to_take_over_ = found;
    take_over_at_ = executor_->Now() + std::chrono::milliseconds(quiet_ms + options_.backup.lag_ms);
    return int64_t{0};
  }
  if (found != before) {
    return Status(Code::kFailedPrecondition,
                  "another cluster still writes to series " + found.rbegin()->first +
                      ". Stop that one, or give this one its own --backup-to");
  }
  for (const auto& [name, marks] : found) {
    shipper_.TakeOver(name);
    seen_.Add(log.history.id, name);
    LogEvent(EventKind::kBackup, LogLevel::kWarning,
             "an operator has given this cluster the backup of its former addresses series={}",
             name);
  }
  planner_.AskForPass();
  RAFTKV_RETURN_IF_ERROR(Round(Marking::kNow));
  return static_cast<int64_t>(found.size());
}

}  // namespace raftkv::server
