#include "start/decide_restore.h"

#include <fmt/core.h>

#include <algorithm>

#include "backup/histories.h"
#include "common/identity.h"
#include "common/mutation.h"
#include "common/text.h"
#include "start/decide_rejoin.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

constexpr int64_t kLeftOutPatienceMs = int64_t{7} * 24 * 3600 * 1000;

std::span<const Peer> PeersIn(const Facts& facts) {
  return facts.peers ? *facts.peers : std::span<const Peer>();
}

wal::FirstStartAnswer AnswerOf(const ClusterMember& member, const Facts& facts) {
  for (const Peer& peer : PeersIn(facts)) {
    if (peer.first_start && std::ranges::count(member.peer_urls, peer.url) > 0)
      return *peer.first_start;
  }
  return {};
}

// Returns `then` once the others can see `offer`.
Decision AfterOffering(const Facts& facts, const wal::RestoreOffer& offer, const Decision& then) {
  return facts.restore.offer == offer ? then : Decision{.action = Action::kOffer, .offer = offer};
}

Decision WaitToRestore(const Facts& facts, const std::string& why, Wait reason = Wait::kHasBackup) {
  return AfterOffering(facts, {0, "waits: " + why}, WaitBecause(reason, why));
}

Urls UrlsInFlags(const Flags& flags) {
  Urls urls;
  for (const ClusterMember& member : flags.members) AddUrls(member.peer_urls, {}, &urls);
  return urls;
}

// Describes the members that don't offer `history`. Without one, that means to begin empty.
Urls Dissenters(const Facts& facts, std::optional<uint64_t> history) {
  Urls lines;
  for (const ClusterMember& member : facts.flags.members) {
    const std::optional<wal::RestoreOffer> offer = AnswerOf(member, facts).restore;
    if (member.id == facts.flags.id || (offer ? history == offer->history : !history)) continue;
    lines.push_back(member.name + " " + (offer ? offer->note : "finds no backup"));
  }
  return lines;
}

Decision WaitForAgreement(const Facts& facts, const std::string& own, const Urls& dissenters) {
  const bool is_any_at_work = std::ranges::any_of(PeersIn(facts), [](const Peer& peer) {
    return peer.waiting && peer.waiting->wait == Wait::kAtWork;
  });
  return WaitBecause(
      is_any_at_work ? Wait::kAtWork : Wait::kForMembers,
      "this member " + own + ", but " + Join(dissenters, "; ") +
          ". All members need the same files in --backup-to, and the same --restore flags");
}

// Founding the cluster again would serve an empty store without logins. Storage that does not respond is no
// evidence of a backup, unless the flags leave it open whether the cluster is new. The running member then
// looks again (StartRecord::Origin).
std::optional<Decision> WaitIfBackedUp(const Facts& facts) {
  if (!facts.flags.has_backup() || facts.HasChosen(RecoverRequest::BEGIN_EMPTY) ||
      Mutated(Mutation::kBackupIgnoredAtStart))
    return std::nullopt;
  if (!facts.backups) return Decision{Action::kListBackups};
  if (!facts.backups->ok() && facts.flags.state == InitialState::kAuto) {
    return WaitToRestore(
        facts,
        "the backup can't be listed, so a first start can't be told from a loss of all data: " +
            facts.backups->status().message() + ". To begin empty, run raftkvctl recover",
        Wait::kForMembers);
  }
  Urls found;
  for (const backup::Series& series : BackupsOfCluster(facts))
    found.push_back(backup::DescribeSeries(series));
  if (found.empty()) return std::nullopt;
  return WaitToRestore(facts, "no member has data, but the backup has " + Join(found, "; ") +
                                  ". So this is a loss, and not a first start. Stop the members "
                                  "and mount their volumes, or run raftkvctl recover");
}

std::optional<Decision> AgreeToBeginEmpty(const Facts& facts) {
  if (!facts.HasChosen(RecoverRequest::BEGIN_EMPTY)) {
    if (facts.directory.is_catching_up()) {
      return WaitToRestore(
          facts,
          "this member has set its data aside to restore a newer backup, which it no longer finds. "
          "Check --backup-to, or move the files in set-aside.TIME back");
    }
    if (facts.HasChosen(RecoverRequest::RESTORE) || facts.flags.state == InitialState::kExisting) {
      return WaitToRestore(facts,
                           "no member has data, and --backup-to has no backup of this cluster",
                           Wait::kForMembers);
    }
  }
  if (facts.restore.offer) return Decision{Action::kOffer};
  const Urls dissenters = Dissenters(facts, std::nullopt);
  if (dissenters.empty()) return std::nullopt;
  return WaitForAgreement(facts, "finds no backup", dissenters);
}

// The flags may be older than the last change of members, and one that they lack may have data.
std::optional<Decision> WaitForUnlistedMembers(const Facts& facts,
                                               const backup::LostBackup& backup) {
  std::set<std::string> unlisted = backup.peer_urls;
  for (const ClusterMember& member : facts.flags.members) {
    for (const std::string& url : member.peer_urls) unlisted.erase(url);
  }
  if (unlisted.empty()) return std::nullopt;
  if (!facts.peers) return Decision{Action::kAskPeers};
  for (const Peer& peer : *facts.peers) {
    if (!peer.standing || !unlisted.contains(peer.url)) continue;
    Decision rejoin = DecideRejoin(facts, Status::Ok());
    if (rejoin.action == Action::kJoin || rejoin.action == Action::kHeal) return rejoin;
    return WaitToRestore(facts,
                         "the backed-up cluster's member at " + peer.url +
                             " has data, so nothing is restored. Run raftkvctl recover",
                         Wait::kLostData);
  }
  const bool has_left_them_out = facts.choice && !facts.choice->peer_urls().empty();
  if (has_left_them_out || !facts.flags.restore.history.empty()) return std::nullopt;
  return WaitToRestore(facts, "the backed-up cluster also had members at " +
                                  Join(Urls(unlisted.begin(), unlisted.end()), ", ") +
                                  ", which may have newer data. Start them, or run raftkvctl "
                                  "recover to go on without them");
}

// A cluster in another network may have the same addresses. This node's clock may be wrong, so an
// old backup is also watched for longer than the writer's rounds are apart.
std::optional<Decision> WaitIfStillWritten(const Facts& facts, const backup::LostBackup& backup) {
  const RestoreFacts& seen = facts.restore;
  const int64_t lag_ms = facts.flags.restore.backup_lag_ms;
  const int64_t silence_ms = backup.pause_ms + lag_ms;
  const bool is_old = !seen.has_changed && seen.age_ms >= silence_ms;
  if (seen.unchanged_ms >= (is_old ? std::min(lag_ms / 2, kBackupWatchMaxMs) : silence_ms))
    return std::nullopt;
  if (seen.has_changed) {
    return WaitToRestore(
        facts,
        "a cluster is still writing to the backup. Stop it, or give this one its own --backup-to");
  }
  return WaitToRestore(facts,
                       "watching the backup for up to " + FormatSpan(silence_ms + 999) +
                           ", to see that no cluster writes to it",
                       Wait::kAtWork);
}

}  // namespace

std::vector<backup::Series> BackupsOfCluster(const Flags& flags,
                                             const std::vector<backup::Series>& all) {
  return backup::FindBackupsOf(all, flags.cluster, UrlsInFlags(flags));
}

std::vector<backup::Series> BackupsOfCluster(const Facts& facts) {
  if (!facts.backups || !facts.backups->ok()) return {};
  return BackupsOfCluster(facts.flags, **facts.backups);
}

Urls UrlsToRestore(const Facts& facts) {
  if (facts.choice && !facts.choice->peer_urls().empty())
    return {facts.choice->peer_urls().begin(), facts.choice->peer_urls().end()};
  Urls listed = UrlsInFlags(facts.flags);
  const std::vector<backup::Series> backups = BackupsOfCluster(facts);
  if (backups.empty() || !facts.flags.restore.history.empty()) return listed;
  const backup::Label& newest = backups.front().label;
  const std::set<std::string> members = newest.MemberUrls();
  const auto was_member = [&newest](const std::string& url) {
    return newest.peer_urls.contains(url);
  };
  const bool is_out_of_date =
      members.contains(facts.flags.peer_urls.front()) && std::ranges::all_of(listed, was_member);
  if (!is_out_of_date) return listed;
  Urls wanted(members.begin(), members.end());
  // The backup lists members that a recovery has left out as removed, but they may have newer writes. So a
  // restore waits for them too. After a week, any such writes should be in their own series.
  const auto is_recent_recovery = [&backups](const HistoryBranch& each) {
    return each.is_recovery && !each.is_rollback &&
           backups.front().LastTimeMs() - each.time_ms < kLeftOutPatienceMs;
  };
  if (std::ranges::any_of(newest.history.ancestors, is_recent_recovery))
    AddUrls(listed, {}, &wanted);
  return wanted;
}

// Ids are derived from names, which the backup does not list. So the nodes tell theirs.
std::optional<Decision> FindMembersToRestore(const Facts& facts) {
  if (!facts.backups) return Decision{Action::kListBackups};
  const Flags& flags = facts.flags;
  const Urls wanted = UrlsToRestore(facts);
  if (std::ranges::is_permutation(wanted, UrlsInFlags(flags))) return std::nullopt;
  if (!facts.peers) return Decision{Action::kAskPeers};
  std::map<std::string, Urls> members{{flags.name, flags.peer_urls}};
  Urls missing;
  for (const std::string& url : wanted) {
    if (std::ranges::contains(flags.peer_urls, url)) continue;
    const auto peer = std::ranges::find(*facts.peers, url, &Peer::url);
    if (peer != facts.peers->end() && peer->standing) {
      Decision rejoin = DecideRejoin(facts, Status::Ok());
      if (rejoin.action == Action::kJoin || rejoin.action == Action::kHeal) return rejoin;
      return WaitToRestore(facts,
                           "the backed-up cluster's member at " + url +
                               " has data, so nothing is restored. Run raftkvctl recover",
                           Wait::kLostData);
    }
    if (peer == facts.peers->end() || !peer->waiting || peer->waiting->name == flags.name) {
      missing.push_back(url);
    } else {
      members[peer->waiting->name].push_back(url);
    }
  }
  if (!missing.empty()) {
    return WaitToRestore(facts, "the backed-up cluster also had members at " + Join(missing, ", ") +
                                    ", which may have newer data. Start them, or run raftkvctl "
                                    "recover to go on without them");
  }
  Decision assume{Action::kAssumeMembers,
                  "the flags' list of members is out of date, so this start "
                  "goes by these: " +
                      Join(wanted, ", ")};
  Urls assumed;
  for (const auto& [name, urls] : members) {
    assume.members.push_back({NodeId(), name, urls});
    AddUrls(urls, {}, &assumed);
  }
  // This node may be known by another URL than its own.
  if (std::ranges::is_permutation(assumed, UrlsInFlags(flags))) return std::nullopt;
  return assume;
}

std::map<NodeId, uint64_t> DirectoriesOf(const Facts& facts) {
  std::map<NodeId, uint64_t> directories;
  for (const ClusterMember& member : facts.flags.members)
    directories[member.id] = AnswerOf(member, facts).directory;
  directories[facts.flags.id] = facts.directory.id;
  return directories;
}

uint64_t InputsOfRestore(const Facts& facts, const backup::LostBackup& backup) {
  const Flags& flags = facts.flags;
  const RestoreFlags restore = facts.restore_flags();
  std::string inputs =
      fmt::format("{} {} {} {} {}", backup.version, restore.history,
                  restore.to.time_ms.value_or(-1), restore.to.revision.value_or(-1),
                  FoundedHistory(flags.cluster, DirectoriesOf(facts)).id.value());
  for (const ClusterMember& member : flags.members) inputs += Join(member.peer_urls, ",");
  return Digest64(inputs);
}

std::optional<Decision> FollowRestore(const Facts& facts) {
  const std::optional<PreparedRestore>& prepared = facts.directory.prepared;
  if (!prepared) return std::nullopt;
  std::optional<Decision> wait;
  for (const Peer& peer : PeersIn(facts)) {
    if (peer.standing && peer.standing->history.id == prepared->moment.history) {
      return Decision{Action::kRestore,
                      peer.standing->name + " has begun with " + prepared->moment.description};
    }
    if (!peer.standing && peer.first_start && peer.first_start->started) {
      wait = WaitBecause(Wait::kAtWork,
                         "waiting for " + peer.url + " to say with which data it has begun");
    }
  }
  return wait;
}

std::optional<Decision> DecideRestore(const Facts& facts) {
  if (!facts.restore_flags().if_empty) {
    if (std::optional<Decision> wait = WaitIfBackedUp(facts)) return wait;
    return AgreeToBeginEmpty(facts);
  }
  if (!facts.restore.backup) return Decision{Action::kFindBackup};
  const StatusOr<backup::LostBackup>& backup = *facts.restore.backup;
  if (!backup.ok())
    return WaitToRestore(facts, "can't tell what to restore: " + backup.status().message());
  if (backup->series.empty()) return AgreeToBeginEmpty(facts);
  if (auto wait = WaitForUnlistedMembers(facts, *backup)) return wait;
  if (auto wait = WaitIfStillWritten(facts, *backup)) return wait;

  const std::optional<PreparedRestore>& prepared = facts.directory.prepared;
  if (!prepared || prepared->inputs != InputsOfRestore(facts, *backup)) {
    const Status& failure = facts.restore.failure;
    if (!failure.ok()) return WaitToRestore(facts, "can't restore: " + failure.message());
    return AfterOffering(
        facts, {0, "is still reading the backup"},
        {Action::kPrepareRestore, "no member has data, and the cluster has a backup"});
  }
  const std::string& moment = prepared->moment.description;
  const wal::RestoreOffer offer{prepared->moment.history.value(), "has read " + moment};
  const Urls dissenters = Dissenters(facts, offer.history);
  return AfterOffering(facts, offer,
                       dissenters.empty()
                           ? Decision{Action::kRestore, "all members have read " + moment +
                                                            ". Any later writes are lost"}
                           : WaitForAgreement(facts, offer.note, dissenters));
}

}  // namespace raftkv::start
