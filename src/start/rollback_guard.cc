#include "start/rollback_guard.h"
#include <fmt/core.h>
#include <algorithm>
#include <functional>
#include <utility>
#include "backup/histories.h"
#include "backup/rebuild.h"
#include "common/events/events.h"
#include "common/formats/moment.h"
#include "common/log.h"
#include "common/text.h"
#include "start/decide_rollback.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

constexpr int64_t kQuestionPauseMs = 300;
constexpr int64_t kAcknowledgementPollMs = 2000;
constexpr int64_t kNoticeLifeMs = int64_t{24} * 3600 * 1000;
constexpr int64_t kShortPauseMs = 1000;
constexpr int64_t kLongPauseMs = 1'200'000;

// Finds what would make the restore wait, while the members still have their data and answer `doctor`.
Status CheckCanRestore(backup::Place* place, const backup::LostBackup& found,
                       const std::string& newest) {
  RAFTKV_ASSIGN_OR_RETURN(std::vector<backup::Series> catalog, backup::ReadCatalog(place));
  std::erase_if(catalog,
                [&](const backup::Series& each) { return !found.series.contains(each.name); });
  const Status whole = backup::CheckNewestIsWhole(place, catalog);
  if (whole.code() == Code::kInvalidArgument || !found.series.contains(newest)) {
    return InvalidArgument("another series could be meant");
  }
  return whole;
}

}  // namespace

RollbackGuard::RollbackGuard(const Started& started, RunningMember* member, Surroundings* world)
    : started_(started),
      flags_(started.flags),
      member_(member),
      world_(world),
      is_checked_(!flags_.has_backup()),
      acknowledged_(HistoryId(started.record->Get().acknowledged())) {}

// --- The comparison -------------------------------------------------------------------------------

StatusOr<Clearance> RollbackGuard::Check(backup::Place* place, const backup::Site& site) {
  if (must_restart_) return Clearance();
  const Term leads_in = member_->View().leads_in;
  // The cluster works, so nothing holds such a member back. It only looks for the leader's sake.
  const bool follows = is_checked_ && leads_in.none();
  if (follows) SetHold(raft::Hold::kNone);
  if (is_checked_ && has_passed_ && (follows || leads_in == passed_in_))
    return Clearance{.may_ship = !follows};
  RAFTKV_RETURN_IF_ERROR(LookIfDue(place, leads_in));

  // The log is read after the backup, which may have grown meanwhile.
  const MemberView view = member_->View();
  if (view.leads_in != leads_in) return Clearance();
  const ComparisonResult result = CompareWithBackup({.log = ReadOwnLog(view, site),
                                                     .series = *series_,
                                                     .record = started_.record->Get(),
                                                     .ran_ms = world_->SteadyMs() - started_ms_,
                                                     .leads = !leads_in.none(),
                                                     .is_checked = is_checked_,
                                                     .has_passed = has_passed_,
                                                     .is_raised = is_raised_});
  switch (result.action) {
    using enum ComparisonResult::Action;
    case kPass:
    case kPassForNow:
      return Pass(view, /*is_final=*/result.action == kPass);
    case kReportFork:
      return Clearance{.rolled_back_from = result.newer.revision};
    case kHold:
      state_ = result.state;
      CatchUpOrWait(place, view, result.newer);
      break;
    case kBeginHistory:
      state_ = result.state;
      return AwaitNewHistory(view, result.newer);
    case kFollow:
      break;
  }
  return Clearance();
}

Clearance RollbackGuard::AwaitNewHistory(const MemberView& view, const backup::NewerBackup& newer) {
  SetHold(raft::Hold::kClients);
  if (view.leads_in.none()) return {};
  if (!std::exchange(has_logged_rollback_, true)) {
    LogEvent(EventKind::kBackup, LogLevel::kWarning,
             "the backup has entries that this leader lacks, in {}", newer.Describe());
  }
  return {.rolled_back_from = newer.revision};
}

void RollbackGuard::OnRevisionRaised() {
  is_raised_ = true;
  passed_in_ = Term();
}

Status RollbackGuard::LookIfDue(backup::Place* place, Term leads_in) {
  const bool is_new_leader = std::exchange(looked_in_, leads_in) != leads_in && !leads_in.none();
  const bool is_held = hold_ > raft::Hold::kNone;
  // A held leader must not wait for a backup that has just begun to hang.
  if (is_held ? hold_ == raft::Hold::kRefuse && world_->SteadyMs() >= next_look_ms_
              : is_new_leader || world_->SteadyMs() >= next_look_ms_) {
    StatusOr<std::vector<backup::Series>> found =
        backup::ReadAllEnds(place, started_.standing.history.cluster);
    // Requests to a bucket cost money.
    const bool can_wait = (is_checked_ && leads_in.none()) || (found.ok() && place->is_bucket());
    next_look_ms_ = world_->SteadyMs() + (can_wait ? kLongPauseMs : kShortPauseMs);
    if (found.ok() || !is_held) series_ = std::move(found);
  }
  return series_.status();
}

backup::OwnLog RollbackGuard::ReadOwnLog(const MemberView& view, const backup::Site& site) const {
  const datadir::Recovered& recovered = started_.data.recovered;
  Standing own;
  FindLastWrite(recovered, view.first, view.last, started_.note, &own);
  const store::AppliedRecord applied = recovered.kv_store->applied();
  return {view.history,
          site,
          {view.lineage, view.commit},
          view.last.index,
          own.last_write.index,
          applied.position.index,
          applied.revision};
}

Clearance RollbackGuard::Pass(const MemberView& view, bool is_final) {
  const bool was_accepted = state_ == Rollback::kAccepted;
  SetHold(raft::Hold::kNone);
  has_passed_ = true;
  Clearance clearance{.may_ship = !view.leads_in.none()};
  if (!std::exchange(is_raised_, false) && !is_final) return clearance;
  // The first mark of the new history must say so already.
  if (was_accepted) acknowledged_ = view.history.id;
  is_checked_ = true;
  passed_in_ = view.leads_in;
  clearance.compared = *series_;
  return clearance;
}

std::vector<Peer> RollbackGuard::AskMembers(const MemberView& view) {
  StatusOr<std::vector<Peer>> peers =
      world_->Ask({UrlsOfOthers(view.membership, started_.standing.member, flags_)});
  return peers.ok() ? *std::move(peers) : std::vector<Peer>();
}

void RollbackGuard::CatchUpOrWait(backup::Place* place, const MemberView& view,
                                  const backup::NewerBackup& newer) {
  // A member that can't read the backup must not win with the votes of those that can.
  needed_ = newer.has_successor && hold_ == raft::Hold::kRefuse ? Index(UINT64_MAX) : newer.end;
  if (hold_ < raft::Hold::kCampaign) {
    // In an ordinary start, this member has caught up before the first question is due.
    next_question_ms_ = world_->SteadyMs() + kQuestionPauseMs;
    SetHold(raft::Hold::kCampaign);
  }
  if (world_->SteadyMs() < next_question_ms_) return;
  const Standing own{.member = started_.standing.member, .leader = view.leader, .rollback = state_};
  MemberView all = view;
  if (flags_.restore.history.empty())
    all.membership = WithLaterMembers(view.membership, newer.series.front().label);
  const RollbackDecision decision =
      DecideRollback(own, all.membership, newer, AskMembers(all), flags_.restore.if_empty);
  next_question_ms_ = world_->SteadyMs() + kQuestionPauseMs;

  Notice notice{.fact = "rollback: the members' data is older than the backup's series " +
                        newer.series.front().name + ", so this member serves nothing",
                .advice = decision.why,
                .is_rollback = true,
                .is_problem = true,
                .waits = true};
  using enum RollbackDecision::Action;
  if (decision.action == kAccept) return Choose(RecoverRequest::KEEP_DATA);
  if (decision.action == kReject) return Choose(RecoverRequest::RESTORE);
  if (decision.action == kLag) return SetHold(raft::Hold::kCampaign);
  if (decision.action == kRestore) {
    if (world_->SteadyMs() < watched_until_ms_) return;
    const Status possible = RestoreIfQuiet(place, view, newer, decision.is_chosen);
    notice.ends_by_itself = possible.ok();
    notice.advice = possible.ok()
                        ? "The cluster is about to catch up from the backup."
                        : "It can't be restored: " + possible.message() +
                              ". Run raftkvctl recover on a member's machine to see the choices.";
  }
  SetHold(raft::Hold::kRefuse, notice);
}

// Looks twice. No member writes to the backup now, so if it changes, it is being copied, or this
// cluster is a clone with the addresses of its original.
Status RollbackGuard::RestoreIfQuiet(backup::Place* place, const MemberView& view,
                                     const backup::NewerBackup& newer, bool is_chosen) {
  const std::string& newest = newer.series.front().name;
  if (flags_.restore.to != PastPoint())
    return InvalidArgument("remove --restore-to from the flags");
  backup::LostCluster lost{flags_.cluster, backup::PeerUrlsOf(view.membership),
                           flags_.restore.history, flags_.restore.to};
  lost.peer_urls.insert(flags_.peer_urls.begin(), flags_.peer_urls.end());
  const auto find = [&]() -> StatusOr<backup::LostBackup> {
    RAFTKV_ASSIGN_OR_RETURN(backup::LostBackup found, backup::FindLostBackup(place, lost));
    RAFTKV_RETURN_IF_ERROR(CheckCanRestore(place, found, newest));
    return found;
  };
  StatusOr<backup::LostBackup> found = find();
  // An operator has seen which series is meant.
  if (!found.ok() && is_chosen && lost.history.empty()) {
    lost.history = newest;
    found = find();
  }
  watched_until_ms_ =
      world_->SteadyMs() + std::min(flags_.restore.backup_lag_ms / 2, kBackupWatchMaxMs);
  RAFTKV_RETURN_IF_ERROR(found.status());
  // An idle writer is silent for that long.
  const int64_t silence_ms = found->pause_ms + flags_.restore.backup_lag_ms;
  const int64_t age_ms = std::max<int64_t>(world_->WallMs() - found->written_ms, 0);
  watched_until_ms_ = std::max(watched_until_ms_, world_->SteadyMs() + silence_ms - age_ms);

  const std::optional<std::string> before = std::exchange(watched_version_, found->version);
  if (!before) return Status::Ok();
  if (before != found->version)
    return {Code::kUnavailable,
            "it is still being written. If this cluster is a clone, give it its own --backup-to"};
  const Standing own{
      .history = view.history, .last = view.last, .outline = {view.lineage, view.commit}};
  const Index shared_to =
      newer.has_all_writes ? view.last.index : SharedTo(own, StandingOf(newer.series.front()));
  RAFTKV_RETURN_IF_ERROR(started_.record->Update([&](StartRecord* record) {
    StartRecord::Replacement& replacement = *record->mutable_replacement();
    replacement.set_history(view.history.id.value());
    replacement.set_last(view.last.index.value());
    if (lost.history != flags_.restore.history)
      replacement.mutable_choice()->set_history(lost.history);
    replacement.set_shared_to(shared_to.value());
  }));
  must_restart_ = true;
  return Status::Ok();
}

void RollbackGuard::SetHold(raft::Hold hold, const Notice& waiting) {
  // The member may have ended a hold by itself, so that is set again each time.
  if (std::exchange(hold_, hold) == raft::Hold::kNone && hold == raft::Hold::kNone) return;
  if (hold == raft::Hold::kNone) state_ = Rollback::kNone;
  const std::lock_guard lock(mutex_);
  has_set_hold_ = true;
  member_->SetHold(hold, needed_);
  if (std::exchange(waiting_, waiting).advice != waiting.advice && !waiting.fact.empty())
    LogEvent(EventKind::kRepair, LogLevel::kError, "{}. {}", waiting.fact, waiting.advice);
}

RecoverRequest::Kind RollbackGuard::choice() const {
  return started_.record->Get().about_backup().kind();
}

void RollbackGuard::Choose(RecoverRequest::Kind choice) {
  RecoverRequest request;
  request.set_kind(choice);
  const Status written =
      started_.record->Update(std::bind_front(NoteChoice, request, member_->View().history.id));
  if (!written.ok()) LogError("{}", written.message());
}

// --- What the operator is told --------------------------------------------------------------------

std::optional<std::string> RollbackGuard::Watch() {
  if (must_restart_) return "the cluster catches up from its backup";
  // A start must not wait twice for storage that does not respond.
  if (!std::exchange(has_begun_, true) && started_.has_waited_for_backup) {
    const std::lock_guard lock(mutex_);
    if (!has_set_hold_) member_->SetHold(raft::Hold::kNone, Index());
  }
  if (!is_checked_) return std::nullopt;
  const MemberView view = member_->View();
  const HistoryId id = view.history.id;
  const std::optional<Notice> notice = NoticeOfOrigin(view.history);
  if (notice && std::exchange(announced_, id) != id)
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "{}", notice->fact);

  const RecoverRequest::Kind chosen = choice();
  bool is_acknowledged = chosen == RecoverRequest::KEEP_DATA;
  if (notice && !is_acknowledged && !view.leader.none() && world_->SteadyMs() >= next_poll_ms_) {
    is_acknowledged = std::ranges::any_of(AskMembers(view), [id](const Peer& peer) {
      return peer.standing && peer.standing->history.id == id && peer.standing->has_acknowledged;
    });
    next_poll_ms_ = world_->SteadyMs() + kAcknowledgementPollMs;
  }
  if (chosen == RecoverRequest::KEEP_DATA) {
    const bool has_effect = notice || acknowledged_.load() == id;
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "{}",
             has_effect ? "an operator has accepted " + DescribeHistory(view.history)
                        : "raftkvctl rollback accept has no effect: the cluster's data is not "
                          "known to be older than a backup");
  }
  if (is_acknowledged) acknowledged_ = id;
  if (!is_acknowledged && chosen == RecoverRequest::SURVEY) return std::nullopt;
  const Status written = started_.record->Update([&](StartRecord* record) {
    if (is_acknowledged) record->set_acknowledged(id.value());
    // A choice counts once. Otherwise it would be in the next copy of this directory.
    record->clear_about_backup();
  });
  if (!written.ok()) LogError("{}", written.message());
  return std::nullopt;
}

void RollbackGuard::AddTo(Standing* own) const {
  own->rollback = state_;
  own->has_acknowledged = acknowledged_.load() == own->history.id;
  const std::lock_guard lock(mutex_);
  if (waiting_.fact.empty() || own->wait == Wait::kSplit) return;
  own->wait = waiting_.ends_by_itself ? Wait::kAtWork : Wait::kOldData;
  own->why = waiting_.advice;
}

std::optional<Notice> RollbackGuard::NoticeOfOrigin(const ClusterHistory& history) const {
  if (history.ancestors.empty() || history.id == acknowledged_.load()) return std::nullopt;
  const HistoryBranch& parent = history.ancestors.front();
  const std::string how_to_end =
      " To end this notice, run 'raftkvctl rollback accept' on a member's machine.";
  if (parent.is_rollback) {
    return Notice{
        .fact =
            fmt::format("rollback: at {} the members' data was older than the backup. The cluster "
                        "went on from revision {} as a new history, and raised its revision",
                        FormatMoment(parent.time_ms), parent.revision),
        .advice = fmt::format("The backup still has the newer writes: use 'raftkvctl undo', or "
                              "'raftkvctl backup restore PLACE --history {}'.{}",
                              HistoryIdText(parent.id), how_to_end),
        .is_rollback = true,
        .is_problem = true};
  }
  if (history.id.value() != restore_.history() ||
      world_->WallMs() - restore_.time_ms() > kNoticeLifeMs)
    return std::nullopt;
  return Notice{
      .fact = fmt::format(
          "automatic restore: at {} the cluster restored revision {} from its backup, {}",
          FormatMoment(restore_.time_ms()), parent.revision,
          restore_.has_replaced_data()
              ? "after a rollback of its data directories, which are kept in set-aside.TIME"
              : "because all its data directories were empty"),
      .advice = "Later writes may be missing. Find out what happened to the volumes." + how_to_end,
      .is_rollback = restore_.has_replaced_data(),
      .is_restore = true};
}

std::vector<Notice> RollbackGuard::Notices() const {
  const MemberView view = member_->View();
  std::vector<Notice> notices;
  if (std::optional<Notice> origin = NoticeOfOrigin(view.history))
    notices.push_back(*std::move(origin));
  if (view.is_contradicted) {
    notices.push_back(
        {.fact = "rollback: a leader lacks entries that this member has committed, so this member "
                 "serves nothing",
         .advice = "Run raftkvctl recover on its machine to choose which data to keep.",
         .is_rollback = true,
         .is_problem = true,
         .waits = true});
  }
  const std::lock_guard lock(mutex_);
  if (!waiting_.fact.empty()) notices.push_back(waiting_);
  return notices;
}

}  // namespace raftkv::start
