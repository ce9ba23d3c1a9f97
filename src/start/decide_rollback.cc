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

// Stands in for the marks of a cluster that has no series yet. A series that it did not see when it began
// belongs to an earlier cluster, which an outage of the storage hid, or to a later one that has replaced it.
std::optional<backup::NewerBackup> FindUnseenSeries(const Comparison& facts) {
  const backup::OwnLog& log = facts.log;
  const StartRecord::Origin& origin = facts.record.origin();
  if (log.history.id.none() || origin.history() != log.history.id.value() ||
      !log.site.series.empty() ||
      std::ranges::contains(facts.series, log.history.id, &backup::Series::id)) {
    return std::nullopt;
  }
  // For a founded cluster, a backup with its cluster id counts even at other addresses, because the cluster may
  // have moved. After a restore it does not, because the source was chosen.
  const bool was_founded = log.history.ancestors.empty();
  const std::set<std::string> owned = backup::OwnedBy(log.site, facts.series);
  std::vector<backup::Series> unseen = facts.series;
  std::erase_if(unseen, [&](const backup::Series& series) {
    const bool may_be_own = series.mark_name.number == 0 && !series.latest;
    return may_be_own || std::ranges::contains(origin.series(), series.name) ||
           DescendsFrom(log.history, series.id()) || (!was_founded && !owned.contains(series.name));
  });
  unseen = backup::FindBackupsOf(unseen, log.history.cluster,
                                 Urls(log.site.peer_urls.begin(), log.site.peer_urls.end()));
  if (unseen.empty()) return std::nullopt;
  int64_t revision = 0;
  for (const backup::Series& series : unseen)
    revision = std::max(revision, StandingOf(series).revision);
  return backup::NewerBackup{.series = std::move(unseen),
                             .revision = revision,
                             .has_successor = true,
                             .has_all_writes = was_founded && log.last_write.none()};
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
  return newer || facts.is_checked ? newer : FindUnseenSeries(facts);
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
  const bool follows = !own.leader.none() && own.leader != own.member;
  if (!is_proved && (!newer.has_successor || follows)) return {Step::kLag};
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
