#include "start/decide_restore.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/identity.h"
#include "common/text.h"
#include "start/decide_rejoin.h"

namespace raftkv::start {
namespace {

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

Decision WaitToRestore(const Facts& facts, const std::string& why) {
  return AfterOffering(facts, {0, "waits: " + why}, {Action::kWait, why});
}

// Describes the members that don't offer `history`. Without one, that means to begin empty.
Urls Dissenters(const Facts& facts, std::optional<uint64_t> history) {
  Urls lines;
  for (const ClusterMember& member : facts.flags.members) {
    const std::optional<wal::RestoreOffer> offer = AnswerOf(member, facts).restore;
    if (member.id == facts.flags.id || (offer ? history == offer->history : !history)) continue;
    lines.push_back(member.name + " " +
                    (offer ? offer->note : "finds no backup, or lacks --restore-if-empty"));
  }
  return lines;
}

Decision WaitForAgreement(const std::string& own, const Urls& dissenters) {
  return {Action::kWait,
          "this member " + own + ", but " + Join(dissenters, "; ") +
              ". All members need the same files in --backup-to, and the same --restore flags"};
}

std::optional<Decision> AgreeToBeginEmpty(const Facts& facts) {
  if (facts.directory.is_catching_up()) {
    return WaitToRestore(
        facts,
        "this member has set its data aside to restore a newer backup, which it no longer finds. "
        "Check --backup-to and --restore-if-empty, or move the files in set-aside.TIME back");
  }
  if (facts.flags.state == InitialState::kExisting) {
    return WaitToRestore(facts,
                         "no member has data, and --backup-to has no backup of this cluster");
  }
  if (facts.restore.offer) return Decision{Action::kOffer};
  const Urls dissenters = Dissenters(facts, std::nullopt);
  if (dissenters.empty()) return std::nullopt;
  return WaitForAgreement(
      facts.flags.restore.if_empty ? "finds no backup" : "lacks --restore-if-empty", dissenters);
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
    return WaitToRestore(facts, "the backed-up cluster's member at " + peer.url +
                                    " has data, so nothing is restored. Start this node with "
                                    "--heal; if no majority is left, run raftkvctl recover there");
  }
  if (!facts.flags.restore.history.empty()) return std::nullopt;
  return WaitToRestore(
      facts,
      fmt::format("the backed-up cluster also had members at {}, which may have newer data. Add "
                  "them to --initial-cluster on all members. If they are gone for good, give all "
                  "members --restore-history {}",
                  Join(Urls(unlisted.begin(), unlisted.end()), ", "),
                  backup.history.none() ? *backup.series.rbegin() : HistoryIdText(backup.history)));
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
  return WaitToRestore(facts, seen.has_changed ? "a cluster is still writing to the backup. Stop "
                                                 "it, or give this one its own --backup-to"
                                               : "watching the backup for up to " +
                                                     FormatSpan(silence_ms + 999) +
                                                     ", to see that no cluster writes to it");
}

}  // namespace

std::map<NodeId, uint64_t> DirectoriesOf(const Facts& facts) {
  std::map<NodeId, uint64_t> directories;
  for (const ClusterMember& member : facts.flags.members)
    directories[member.id] = AnswerOf(member, facts).directory;
  directories[facts.flags.id] = facts.directory.id;
  return directories;
}

uint64_t InputsOfRestore(const Facts& facts, const backup::LostBackup& backup) {
  const Flags& flags = facts.flags;
  std::string inputs =
      fmt::format("{} {} {} {} {}", backup.version, flags.restore.history,
                  flags.restore.to.time_ms.value_or(-1), flags.restore.to.revision.value_or(-1),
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
      wait = {Action::kWait, "waiting for " + peer.url + " to say with which data it has begun"};
    }
  }
  return wait;
}

std::optional<Decision> DecideRestore(const Facts& facts) {
  if (!facts.flags.restore.if_empty) return AgreeToBeginEmpty(facts);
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
                           : WaitForAgreement(offer.note, dissenters));
}

}  // namespace raftkv::start
