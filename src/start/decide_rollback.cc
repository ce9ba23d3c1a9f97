#include "start/decide_rollback.h"
#include <fmt/core.h>
#include <algorithm>
#include "backup/histories.h"
#include "common/identity.h"
#include "common/text.h"
#include "raft/quorum.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

constexpr int64_t kMissingBackupPatienceMs = 3'600'000;

// The members may have begun empty only because their backup did not respond then.
std::optional<backup::NewerBackup> FindEarlierCluster(const Comparison& facts) {
  const backup::OwnLog& log = facts.log;
  const HistoryId unchecked(facts.record.unchecked());
  // A leader begins the cluster's own series only after it has compared.
  if (unchecked.none() || unchecked != log.history.id ||
      std::ranges::contains(facts.series, log.history.id, &backup::Series::id))
    return std::nullopt;
  std::vector<backup::Series> earlier =
      backup::FindBackupsOf(facts.series, log.history.cluster,
                            Urls(log.site.peer_urls.begin(), log.site.peer_urls.end()));
  std::erase_if(earlier, [](const backup::Series& series) { return !series.HasOrHadCopy(); });
  if (earlier.empty()) return std::nullopt;
  const int64_t revision = StandingOf(earlier.front()).revision;
  return backup::NewerBackup{.series = std::move(earlier),
                             .revision = revision,
                             .has_successor = true,
                             .has_all_writes = log.last_write.none()};
}

// The volumes may have gone missing again before the restored cluster had begun its backup. A second restore
// then knows nothing of the first.
std::optional<backup::NewerBackup> FindSecondRestore(const Comparison& facts) {
  const backup::OwnLog& log = facts.log;
  const StartRecord::Restore& restore = facts.record.restore();
  if (restore.history() != log.history.id.value() || restore.series_before().empty() ||
      !log.site.series.empty() ||
      std::ranges::contains(facts.series, log.history.id, &backup::Series::id)) {
    return std::nullopt;
  }
  const std::set<std::string> owned = backup::OwnedBy(log.site, facts.series);
  backup::NewerBackup newer{.has_successor = true, .has_all_writes = false};
  for (const backup::Series& series : facts.series) {
    // A series that has no mark yet may be this cluster's own.
    if (!series.has_label || !owned.contains(series.name) ||
        std::ranges::contains(restore.series_before(), series.name) ||
        std::ranges::contains(log.history.ancestors, series.id(), &HistoryBranch::id))
      continue;
    newer.series.push_back(series);
    newer.revision = std::max(newer.revision, StandingOf(series).revision);
  }
  return newer.series.empty() ? std::nullopt : std::optional(newer);
}

// The backup's disk may be mounted late. The leader then begins a new series, and notes the loss there.
bool IsBackupMissing(const Comparison& facts) {
  const auto& seen = facts.log.site.series;
  return !seen.empty() && facts.ran_ms < kMissingBackupPatienceMs &&
         std::ranges::none_of(
             facts.series,
             [&seen](const backup::Series& series) {
               return seen.contains(series.name) && series.mark_name.number > 0 &&
                      series.label.lost_ms == 0;
             });
}

std::optional<backup::NewerBackup> FindNewer(const Comparison& facts) {
  const HistoryId own = facts.log.history.id;
  std::vector<backup::Series> series = facts.series;
  if (facts.is_checked) {
    // A working cluster outlives a mistaken recovery, but its new leader may be elected by old copies.
    std::erase_if(series, [own](const backup::Series& each) { return each.id() != own; });
  } else if (facts.has_passed) {
    // Only the missing backup is awaited. The one that was begun in its place is ahead of any follower.
    std::erase_if(series, [own](const backup::Series& each) {
      return each.id() == own && each.label.lost_ms != 0;
    });
  }
  std::optional<backup::NewerBackup> newer = backup::FindNewerBackup(facts.log, series);
  if (newer || facts.is_checked) return newer;
  newer = FindEarlierCluster(facts);
  return newer ? newer : FindSecondRestore(facts);
}

// Returns kNone for a member that is silent.
Rollback StateOf(NodeId id, const Standing& own, const Membership& members,
                 std::span<const Peer> peers) {
  if (id == own.member) return own.rollback;
  const auto info = members.info.find(id);
  for (const Peer& peer : peers) {
    const bool is_it = info != members.info.end() ? ShareUrl(info->second.peer_urls, {peer.url})
                                                  : !peer.standing || peer.standing->member == id;
    const Rollback state = peer.standing ? peer.standing->rollback : peer.without_data;
    if (is_it && state != Rollback::kNone) return state;
  }
  return Rollback::kNone;
}

}  // namespace

ComparisonResult CompareWithBackup(const Comparison& facts) {
  using enum ComparisonResult::Action;
  const std::optional<backup::NewerBackup> newer = FindNewer(facts);
  if (!newer || facts.is_raised)
    return {facts.is_checked || !IsBackupMissing(facts) ? kPass : kPassForNow};
  if (facts.is_checked && !facts.leads) return {newer->has_forked ? kReportFork : kFollow, *newer};
  const RecoverRequest::Kind chosen = facts.record.about_backup().kind();
  if (chosen == RecoverRequest::KEEP_DATA) return {kBeginHistory, *newer, Rollback::kAccepted};
  // A clone does not own the series of its original, and goes on as a history of its own.
  if (!newer->is_owned || facts.is_checked) return {kBeginHistory, *newer};
  if (chosen == RecoverRequest::RESTORE) return {kHold, *newer, Rollback::kRejected};
  return {kHold, *newer, newer->has_all_writes ? Rollback::kBehind : Rollback::kConflict};
}

void NoteChoice(RecoverRequest choice, HistoryId history, StartRecord* record) {
  if (choice.kind() == RecoverRequest::KEEP_DATA && !history.none())
    choice.set_history(HistoryIdText(history));
  *record->mutable_about_backup() = std::move(choice);
}

bool HasOutdatedChoice(const StartRecord& record, HistoryId history) {
  const RecoverRequest& choice = record.about_backup();
  return choice.kind() == RecoverRequest::KEEP_DATA && !choice.history().empty() &&
         choice.history() != HistoryIdText(history);
}

Membership WithLaterMembers(Membership members, const backup::Label& newer) {
  std::set<std::string> later = newer.owner;
  for (const std::string& url : backup::PeerUrlsOf(members)) later.erase(backup::AddressOf(url));
  for (const std::string& url : newer.peer_urls) {
    if (later.erase(backup::AddressOf(url)) == 0) continue;
    const NodeId stand_in(Digest64(url));
    members.learners.insert(stand_in);
    members.info[stand_in].peer_urls = {url};
  }
  return members;
}

RollbackDecision DecideRollback(const Standing& own, const Membership& members,
                                const backup::NewerBackup& newer, std::span<const Peer> peers,
                                bool restores_unasked) {
  using enum Rollback;
  using Step = RollbackDecision::Action;
  std::map<NodeId, Rollback> states;
  Urls missing;
  for (const NodeId id : members.All()) {
    states[id] = StateOf(id, own, members, peers);
    if (states[id] != kNone) continue;
    missing.push_back(members.info.contains(id) ? Join(members.info.at(id).peer_urls, ",")
                                                : fmt::format("member {:x}", id.value()));
  }
  const auto has = [&states](Rollback state) {
    return std::ranges::any_of(states, [state](const auto& each) { return each.second == state; });
  };
  if (has(kAccepted)) return {Step::kAccept};
  if (has(kRejected) && own.rollback == kConflict) return {Step::kReject};

  // An empty member proves nothing, because its volume may only be late.
  const bool is_proved = !members.voters.empty() && raft::HasQuorum(members, [&states](NodeId id) {
    return states.at(id) != kNone && states.at(id) != kEmpty;
  });
  if (!is_proved && (!newer.has_successor || !own.leader.none())) return {Step::kLag};
  const std::string advice = "Run raftkvctl recover on a member's machine to see the choices.";
  if (has(kConflict)) {
    return {Step::kWait,
            "The members also have writes that the backup lacks, so neither is given up "
            "automatically. " +
                advice};
  }
  if (!missing.empty()) {
    return {Step::kWait, fmt::format("The cluster waits for {}, which may have newer data. {}",
                                     Join(missing, ", "), advice)};
  }
  if (!is_proved && !has(kRejected))
    return {Step::kWait, "Other members have no data. Mount their volumes. " + advice};
  const bool is_chosen = has(kRejected) || (has(kSetAside) && !restores_unasked);
  if (is_chosen || restores_unasked) return {.action = Step::kRestore, .is_chosen = is_chosen};
  return {Step::kWait, "The backup has every write that the members have, and more. " + advice};
}

}  // namespace raftkv::start
