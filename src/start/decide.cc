#include "start/decide.h"

#include <algorithm>
#include <array>

#include "common/errors/reason.h"
#include "common/mutation.h"
#include "common/text.h"
#include "start/decide_rejoin.h"
#include "start/decide_restore.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

Decision RefuseStart(std::string why) {
  return {Action::kRefuse, std::move(why), Code::kFailedPrecondition};
}

// --- An empty directory ---------------------------------------------------------------------------

// Holds what the other members in --initial-cluster say about founding a cluster.
struct FounderAnswers {
  Status too_late;                // the cluster has started without this directory
  bool has_begun = false;         // it has started with it
  bool is_other_cluster = false;  // one of them runs under another cluster id
  bool has_data = false;          // one of them runs
  Urls missing;                   // those that have not answered, for the log
};

FounderAnswers ReadFounderAnswers(const Facts& facts, std::span<const Peer> peers) {
  FounderAnswers answers;
  for (const ClusterMember& member : facts.flags.members) {
    if (member.id == facts.flags.id) continue;
    bool has_answered = false;
    std::string refusal;
    for (const Peer& peer : peers) {
      if (std::ranges::count(member.peer_urls, peer.url) == 0) continue;
      const Reason reason = peer.failure.reason();
      if (reason == Reason::kRemoved || reason == Reason::kLeftOut) answers.too_late = peer.failure;
      if (peer.failure.code() == Code::kFailedPrecondition) refusal = ", " + peer.failure.message();
      if (peer.standing && peer.standing->history.cluster != facts.flags.cluster) {
        answers.is_other_cluster = answers.is_other_cluster || !peer.first_start;
      }
      answers.has_data = answers.has_data || peer.standing.has_value();
      if (!peer.first_start) continue;
      has_answered = true;
      if (!peer.first_start->started) continue;
      if (peer.first_start->asker_directory == facts.directory.id ||
          Mutated(Mutation::kWipedStarts)) {
        answers.has_begun = true;
      } else {
        answers.too_late = ErrLostDirectory(member.name);
      }
    }
    if (!has_answered) {
      answers.missing.push_back(member.name + " (" + member.peer_urls.front() + ")" + refusal);
    }
  }
  return answers;
}

Decision DecideEmpty(const Facts& facts) {
  const Flags& flags = facts.flags;
  // A member that was added later keeps `existing` in its config, and is restored with the others.
  const bool is_existing = flags.state == InitialState::kExisting;
  if (is_existing && !flags.has_backup()) return DecideRejoin(facts, Status::Ok());
  if (facts.directory.is_founder && !is_existing) {
    return {Action::kBootstrap, "all members had agreed on a new cluster before this start"};
  }
  FounderAnswers answers;
  if (flags.members.size() > 1) {
    if (!facts.peers) return {Action::kAskPeers};
    answers = ReadFounderAnswers(facts, *facts.peers);
  }
  if (std::optional<Decision> follow = FollowRestore(facts)) return *follow;
  if (is_existing && (!answers.too_late.ok() || answers.has_begun || answers.has_data))
    return DecideRejoin(facts, Status::Ok());
  const bool is_auto = flags.state == InitialState::kAuto;
  if (!answers.too_late.ok()) return DecideRejoin(facts, is_auto ? Status::Ok() : answers.too_late);
  if (flags.has_backup() && !answers.has_begun && !answers.has_data) {
    if (std::optional<Decision> change = FindMembersToRestore(facts)) return *change;
  }
  if (answers.is_other_cluster) {
    // A cluster that came from etcd, a restore or a recovery has another id than the flags give.
    Decision rejoin = DecideRejoin(facts, Status::Ok());
    if (is_auto || rejoin.action == Action::kJoin || rejoin.action == Action::kHeal) return rejoin;
    return WaitBecause(Wait::kLostData,
                       "a cluster runs at the other members' addresses. If this node has lost its "
                       "data, run raftkvctl recover. If it is new to the cluster, run raftkvctl "
                       "member add first");
  }
  if (!answers.missing.empty()) {
    const bool has_backup = !BackupsOfCluster(facts).empty();
    return WaitBecause(
        has_backup ? Wait::kHasBackup : Wait::kForMembers,
        (has_backup
             ? "a restore needs all members, because they may have data; waiting for "
             : "a new cluster starts once all of its members have been up together; waiting for ") +
            Join(answers.missing, "; ") +
            (has_backup ? ". To go on without them, run raftkvctl recover" : ""));
  }
  if (!answers.has_begun) {
    if (std::optional<Decision> restore = DecideRestore(facts)) return *restore;
  }
  return {Action::kBootstrap, flags.members.size() > 1
                                  ? "the directory is empty, and no other member has older data"
                                  : "the directory is empty, and the flags name no other member"};
}

// --- A directory with data ------------------------------------------------------------------------

// The directory outranks the flags. But if they describe another member of its cluster, then the
// directories were mixed up, and two nodes could run with one id.
bool IsOfAnotherMember(const Flags& flags, const DirectoryFacts& directory) {
  const Standing& own = directory.standing;
  if (own.name.empty() || own.name == flags.name) return false;
  if (std::ranges::count(flags.members, own.name, &ClusterMember::name) > 0) return true;
  const auto recorded = directory.membership.info.find(own.member);
  return directory.membership.All().size() > 1 &&
         (recorded == directory.membership.info.end() ||
          !ShareUrl(recorded->second.peer_urls, flags.peer_urls));
}

bool FlagsDiffer(const Flags& flags, const Standing& own) {
  return flags.id != own.member || flags.cluster != own.history.cluster;
}

// A member at a new address may have moved, or may be a copy of one that still runs.
std::optional<Decision> RefuseIfRunning(const Facts& facts) {
  const Standing& own = facts.directory.standing;
  const Membership& members = facts.directory.membership;
  const auto recorded = members.info.find(own.member);
  // A copy of a single node calls nobody, and earlier versions start it under the same name.
  const bool is_harmless =
      members.All().size() == 1 && (own.name == facts.flags.name || own.history.id.none());
  if (is_harmless || recorded == members.info.end() ||
      ShareUrl(recorded->second.peer_urls, facts.flags.peer_urls)) {
    return std::nullopt;
  }
  if (!facts.peers) return Decision{Action::kAskOwnAddress};
  for (const Peer& peer : *facts.peers) {
    if (!peer.standing || !IsSameMember(own, *peer.standing)) continue;
    return RefuseStart(facts.flags.data_dir + " belongs to node '" + own.name +
                       "', which is running at " + peer.url +
                       ". Two nodes can't be one member: stop that one, or check --data-dir");
  }
  return std::nullopt;
}

// The members of a lost site come back together, and have a majority among themselves. They must hear of
// a takeover before they can elect a leader and take writes.
std::optional<Decision> LookForTakeover(const Facts& facts) {
  const Standing& own = facts.directory.standing;
  const Membership& members = facts.directory.membership;
  if (members.InfoOf(own.member).site.empty() || !members.IsVoter(own.member) ||
      members.All().size() == 1) {
    return std::nullopt;
  }
  if (!facts.peers) return Decision{Action::kAskPeers};
  // A recovered node at another address may be a copy that someone is trying out.
  const Urls known = UrlsOfOthers(members, own.member, facts.flags);
  for (const Peer& peer : *facts.peers) {
    if (!peer.standing || std::ranges::count(known, peer.url) == 0) continue;
    const auto recovery = FindRecoveryWithout(own, *peer.standing);
    if (recovery && !WentOnAfter(*recovery, peer, own, *facts.peers))
      return Decision{Action::kNoteLeftOut,
                      peer.standing->name + " has gone on without this member"};
  }
  return std::nullopt;
}

// Stops a rolling upgrade from a version that is too old, while the data still suits that version. If a
// member of this version answers, all are being upgraded together, and the old one is refused instead.
std::optional<Decision> RefuseOldCluster(const Facts& facts) {
  const datadir::OldMembers& known = facts.directory.old_members;
  if (!facts.peers || (facts.directory.opens() && known.empty())) return std::nullopt;
  std::string why;
  for (const Peer& peer : *facts.peers) {
    if (peer.standing && peer.standing->tells_level) return std::nullopt;
    if (peer.standing && known.contains(peer.standing->member)) {
      why = peer.standing->name +
            " runs 0.5.0, but this member has not seen that upgrade end. Finalize it first: with "
            "0.5.0 on all members, run raftkvctl upgrade finalize. Or stop all members and upgrade "
            "them together";
    } else if (peer.failure.reason() == Reason::kTooOld ||
               (peer.failure.code() == Code::kUnimplemented && !known.empty())) {
      why = peer.failure.message();
    }
  }
  if (why.empty()) return std::nullopt;
  return RefuseStart(why + ". The data in " + facts.flags.data_dir + " is unchanged");
}

// A survivor can catch up from the backup of its own history, but not from that of a later one.
Status CheckIsNotSuperseded(const DirectoryFacts& directory,
                            const std::optional<backup::NewerBackup>& newer) {
  if (!newer || !newer->has_successor || !newer->has_all_writes ||
      directory.HasChosen(RecoverRequest::KEEP_DATA)) {
    return Status::Ok();
  }
  return {Code::kFailedPrecondition,
          "the cluster was restored or recovered since this member ran, and the backup has its "
          "newer data in " +
              newer->Describe() + ". Run raftkvctl recover without a directory to see the choices"};
}

// A standby that has gone silent may be taking over for another operator.
Status CheckStillRespond(const RecoverRequest& request, std::span<const Peer> peers) {
  for (const Peer& peer : peers) {
    if (!peer.standing && std::ranges::contains(request.peer_urls(), peer.url)) {
      return {Code::kFailedPrecondition,
              "other members respond than when the plan was shown, so nothing was changed. Make "
              "sure that nobody else is running a takeover, and run the command again"};
    }
  }
  return Status::Ok();
}

// Data that can't be used makes way for the backup if an operator says so, and if no other member has intact data.
std::optional<Decision> DecideToGiveWay(const Facts& facts) {
  if (!facts.peers) return Decision{Action::kAskPeers};
  if (!facts.flags.has_backup()) return std::nullopt;
  const RecoverRequest choice = facts.choice.value_or(facts.directory.record.about_backup());
  Urls stopping;
  for (const Peer& peer : *facts.peers) {
    if (!peer.standing || peer.standing->is_held_by_backup()) continue;
    if (HasIntactData(*peer.standing) || !std::ranges::contains(choice.peer_urls(), peer.url))
      return std::nullopt;
    stopping.push_back(peer.url);
  }
  if (!facts.backups) return Decision{Action::kListBackups};
  if (BackupsOfCluster(facts).empty()) return std::nullopt;
  // If this node emptied its directory now, those members could heal it with their damage.
  if (!stopping.empty()) {
    return WaitBecause(Wait::kLostData,
                       "an operator has chosen the backup, but the members at " +
                           Join(stopping, ", ") +
                           " still run with damaged data. Run raftkvctl recover if this lasts");
  }
  return Decision{Action::kSetAside, "an operator has chosen the backup in place of this data"};
}

Decision DecideRecovery(const Facts& facts) {
  if (!facts.peers) return {Action::kAskPeers};
  const DirectoryFacts& directory = facts.directory;
  const bool is_requested = directory.record.has_go_on_alone();
  const RecoverRequest& request = directory.record.go_on_alone();
  Status allowed = CheckMayGoOnAlone(directory.standing, *facts.peers, request);
  if (allowed.ok()) allowed = CheckStillRespond(request, *facts.peers);
  if (allowed.ok() && facts.flags.has_backup()) {
    if (!facts.newer_backup) return {Action::kCompareBackup};
    const auto& newer = *facts.newer_backup;
    if (newer.ok() && !request.ignores_better_survivors() && !request.ignores_later_history())
      allowed = CheckIsNotSuperseded(directory, *newer);
  }
  if (allowed.ok()) {
    return {Action::kForce,
            std::string(is_requested ? "raftkvctl recover" : "--force-new-cluster") +
                " asks for it, and no majority or better survivor answers"};
  }
  if (is_requested) return {Action::kDeclineRecovery, allowed.message(), allowed.code()};
  return {Action::kRefuse, "no new cluster was made: " + allowed.message(), allowed.code()};
}

}  // namespace

std::string_view ActionName(Action action) {
  constexpr std::array<std::string_view, 20> kNames = {"ask-peers",
                                                       "ask-own-address",
                                                       "list-backups",
                                                       "find-backup",
                                                       "compare-backup",
                                                       "open",
                                                       "bootstrap",
                                                       "join",
                                                       "heal",
                                                       "force",
                                                       "decline-recovery",
                                                       "note-left-out",
                                                       "assume-members",
                                                       "convert",
                                                       "set-aside",
                                                       "offer",
                                                       "prepare-restore",
                                                       "restore",
                                                       "wait",
                                                       "refuse"};
  return kNames.at(static_cast<size_t>(action));
}

Decision Decide(const Facts& facts) {
  const Flags& flags = facts.flags;
  const DirectoryFacts& directory = facts.directory;
  if (directory.contents == Contents::kUnusable) {
    return {Action::kRefuse, directory.fault.message(), directory.fault.code()};
  }
  if (directory.contents == Contents::kEtcd) {
    return {Action::kConvert, "the directory holds etcd's data"};
  }
  if (!directory.has_data() && flags.forces_new_cluster &&
      (flags.members.size() > 1 || flags.state != InitialState::kNew)) {
    return RefuseStart("--force-new-cluster goes on with a member's data, but " + flags.data_dir +
                       " has none; check --data-dir, use another survivor, or restore a backup");
  }
  if (std::optional<Decision> refusal = RefuseOldCluster(facts)) return *refusal;
  if (directory.contents == Contents::kEmpty) {
    Decision decision = DecideEmpty(facts);
    if (decision.action != Action::kRefuse || !directory.is_catching_up()) return decision;
    return WaitBecause(Wait::kAtWork, "waiting for the other members to set their data aside too");
  }
  const Standing& own = directory.standing;
  if (directory.has_data() && directory.removal != Removal::kRemoved &&
      IsOfAnotherMember(flags, directory)) {
    return RefuseStart(flags.data_dir + " belongs to node '" + own.name + "', not to node '" +
                       flags.name + "'; check --name and --data-dir");
  }
  if (directory.opens() && (directory.record.has_go_on_alone() ||
                            (flags.forces_new_cluster && !directory.record.was_forced()))) {
    return DecideRecovery(facts);
  }
  const StartRecord::Replacement& replacement = directory.record.replacement();
  if (directory.opens() && directory.is_catching_up() && flags.has_backup() &&
      replacement.history() == own.history.id.value() &&
      own.last_write.index.value() <= replacement.last()) {
    return {Action::kSetAside, "all members' data is older than the backup, so they restore it"};
  }
  if (directory.is_unusable() && directory.removal != Removal::kRemoved &&
      (facts.HasChosen(RecoverRequest::RESTORE) || directory.HasChosen(RecoverRequest::RESTORE))) {
    if (std::optional<Decision> step = DecideToGiveWay(facts)) return *step;
  }
  if (directory.contents != Contents::kSound || directory.removal != Removal::kNone ||
      directory.may_be_given_up) {
    return DecideRejoin(facts, directory.fault);
  }
  if (std::optional<Decision> refusal = RefuseIfRunning(facts)) return *refusal;
  if (!directory.old_members.empty() && !facts.peers) return {Action::kAskPeers};
  if (std::optional<Decision> look = LookForTakeover(facts)) return *look;
  return {Action::kOpen,
          "the directory holds member " + own.name + " of " + DescribeHistory(own.history) +
              (FlagsDiffer(flags, own) ? "; its ids and members outrank those in the flags" : "")};
}

}  // namespace raftkv::start
