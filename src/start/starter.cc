#include "start/starter.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <set>

#include "common/errors/reason.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/text.h"
#include "datadir/force_new_cluster.h"
#include "datadir/markers.h"
#include "start/inspect.h"
#include "start/rules.h"
#include "start/set_aside.h"

namespace raftkv::start {
namespace {

// For what costs money or was refused: listing the backup, and asking again to be healed.
constexpr int64_t kSlowRetryMs = 15'000;
// A wait is logged at most this often if its reason changes, and else ten times less often.
constexpr int64_t kLogWaitMs = 1000;

}  // namespace

Starter::Starter(StartHost* host, Surroundings* world, store::EngineOptions engine,
                 std::stop_token stop)
    : host_(host),
      world_(world),
      engine_(std::move(engine)),
      env_(engine_.env),
      stop_(std::move(stop)) {}

Starter::~Starter() { CloseDirectory(); }

StatusOr<std::unique_ptr<Started>> Starter::Step() {
  facts_.peers.reset();
  // A node that waits for a majority may be the only survivor.
  if (is_inspected_ && data_) {
    facts_.directory.recover_request = datadir::ReadRecoverRequest(facts_.flags.data_dir, env_);
  }
  if (world_->SteadyMs() >= next_slow_retry_ms_) {
    next_slow_retry_ms_ = world_->SteadyMs() + kSlowRetryMs;
    facts_.backups.reset();
    if (decision_.action == Action::kWait) facts_.heal_failure = Status::Ok();
  }
  if (world_->SteadyMs() >= next_look_ms_) facts_.restore.backup.reset();
  if (world_->SteadyMs() >= next_restore_ms_) facts_.restore.failure = Status::Ok();
  while (true) {
    if (!is_inspected_) InspectDirectory();
    facts_.waited_ms = world_->SteadyMs() - inspected_ms_;
    decision_ = Decide(facts_);
    LogDecision();
    if (decision_.action == Action::kOpen) return Open();
    RAFTKV_ASSIGN_OR_RETURN(const bool goes_on, CarryOut());
    if (!goes_on) return std::unique_ptr<Started>();
  }
}

StatusOr<bool> Starter::CarryOut() {
  const std::vector<Peer> peers = facts_.peers.value_or(std::vector<Peer>());
  const auto go_on = [](const Status& done) { return done.ok() ? StatusOr<bool>(true) : done; };
  switch (decision_.action) {
    case Action::kAskPeers:
      return go_on(AskPeers());
    case Action::kAskOwnAddress:
      return go_on(AskOwnAddress());
    case Action::kListBackups:
      facts_.backups = host_->ListBackups();
      return true;
    case Action::kFindBackup:
      FindBackup();
      return true;
    case Action::kCompareBackup:
      CompareBackup();
      return true;
    case Action::kSetAside:
      return go_on(SetAsideForRestore());
    case Action::kOffer:
      Offer(decision_.offer);
      return true;
    case Action::kPrepareRestore:
      return go_on(PrepareRestore());
    case Action::kRestore:
      return go_on(Restore());
    case Action::kBootstrap:
      return go_on(Bootstrap(peers));
    case Action::kJoin:
      return go_on(Join(peers.at(decision_.peer)));
    case Action::kHeal:
      return Heal(peers.at(decision_.peer));
    case Action::kForce:
      return CatchUpFromBackup() ? true : go_on(Force());
    case Action::kDeclineRecovery:
      return go_on(DeclineRecovery({decision_.code, decision_.why}));
    case Action::kNoteLeftOut:
      CloseDirectory();
      return go_on(datadir::WriteMarker(facts_.flags.data_dir, datadir::kRemovedMarker,
                                        std::string(datadir::kLeftOutNote) + "\n", env_));
    case Action::kConvert:
      CloseDirectory();
      return go_on(host_->ConvertEtcdData());
    case Action::kRefuse:
      return Status(decision_.code, decision_.why);
    case Action::kOpen:
    case Action::kWait:
      break;
  }
  return false;
}

// The caller logs a refusal.
void Starter::LogDecision() {
  const Action action = decision_.action;
  if (decision_.why.empty() || action == Action::kRefuse) return;
  host_->OnDecision(decision_);
  const std::string line = fmt::format("start decision: {}: {}", ActionName(action), decision_.why);
  const int64_t since_ms = world_->SteadyMs() - std::max(logged_ms_, inspected_ms_);
  // A restore that fails at once is tried again and again, and must not crowd out the reason.
  if (action == Action::kPrepareRestore && next_restore_ms_ != 0) return;
  if (line == logged_ ? since_ms < 10 * kLogWaitMs
                      : action == Action::kWait && since_ms < kLogWaitMs) {
    return;
  }
  logged_ = line;
  logged_ms_ = world_->SteadyMs();
  if (action == Action::kOpen && facts_.directory.contents == Contents::kDamaged) {
    LogEvent(EventKind::kRepair, LogLevel::kError, "{}", line);
  } else if (action == Action::kOpen || action == Action::kBootstrap || action == Action::kJoin ||
             action == Action::kConvert || action == Action::kPrepareRestore) {
    LogEvent(EventKind::kProcess, LogLevel::kInfo, "{}", line);
  } else {
    LogEvent(action == Action::kWait ? EventKind::kProcess : EventKind::kRepair, LogLevel::kWarning,
             "{}", line);
  }
}

// --- Facts ----------------------------------------------------------------------------------------

void Starter::InspectDirectory() {
  facts_.directory = {};
  facts_.peers.reset();
  if (Status inspected = ClaimAndInspect(); !inspected.ok()) {
    facts_.directory = {Contents::kUnusable, std::move(inspected)};
  }
  is_inspected_ = true;
  inspected_ms_ = world_->SteadyMs();
}

Status Starter::ClaimAndInspect() {
  if (!is_claimed_) {
    RAFTKV_ASSIGN_OR_RETURN(std::optional<Flags> claimed, host_->ClaimDirectory());
    if (!claimed) {
      facts_.directory.contents = Contents::kEtcd;
      return Status::Ok();
    }
    facts_.flags = *std::move(claimed);
    is_claimed_ = true;
  }
  const Flags& flags = facts_.flags;
  RAFTKV_RETURN_IF_ERROR(FinishSettingAside(flags.data_dir, world_->WallMs(), env_));
  Inspection inspection = Inspect(flags, engine_, stop_);
  facts_.directory = std::move(inspection.facts);
  data_ = std::move(inspection.data);
  if (facts_.directory.contents == Contents::kEmpty && flags.state == InitialState::kExisting) {
    LogInfo("joining a cluster: asking its members who this node is");
  }
  if (facts_.directory.contents != Contents::kEmpty) return Status::Ok();
  InspectRestore();
  // A single node has no record of its first start, but its restored history must be unique too.
  if (flags.restore.if_empty) facts_.directory.id = world_->Random();
  if ((flags.state == InitialState::kExisting && !flags.restore.if_empty) ||
      flags.members.size() <= 1 || flags.forces_new_cluster) {
    return Status::Ok();
  }
  std::set<NodeId> others;
  for (const ClusterMember& member : flags.members) others.insert(member.id);
  others.erase(flags.id);
  RAFTKV_ASSIGN_OR_RETURN(first_start_,
                          wal::FirstStart::Open(flags.data_dir + "/" + wal::kFirstStartFile, others,
                                                world_->Random(), env_));
  facts_.directory.id = first_start_->Answer(flags.id).directory;
  facts_.directory.is_founder = first_start_->may_start();
  if (flags.restore.if_empty) Offer(wal::RestoreOffer{0, "has not looked for a backup yet"});
  return host_->AnswerFounders(first_start_.get(), facts_.directory.is_catching_up()
                                                       ? Rollback::kSetAside
                                                       : Rollback::kEmpty);
}

void Starter::CloseDirectory() {
  if (first_start_) (void)host_->AnswerFounders(nullptr, Rollback::kNone);
  first_start_.reset();
  data_.reset();
  is_inspected_ = false;
}

// The flags may be out of date, so this also asks where the directory and DNS say.
Status Starter::AskPeers() {
  const Flags& flags = facts_.flags;
  const DirectoryFacts& directory = facts_.directory;
  Questions questions;
  for (const ClusterMember& member : flags.members) {
    if (member.id == flags.id) continue;
    AddUrls(member.peer_urls, flags.peer_urls, &questions.urls);
    if (!first_start_) continue;
    for (const std::string& url : member.peer_urls) questions.founders[url] = member.id;
  }
  AddUrls(directory.known_urls, flags.peer_urls, &questions.urls);
  if (const auto& backup = facts_.restore.backup; backup && backup->ok()) {
    const std::set<std::string>& urls = (*backup)->peer_urls;
    AddUrls(Urls(urls.begin(), urls.end()), flags.peer_urls, &questions.urls);
  }
  if (directory.has_data()) {
    AddUrls(host_->DiscoverPeers(), flags.peer_urls, &questions.urls);
    if (directory.removal != Removal::kRemoved) questions.own = directory.standing;
  }
  if (data_ && (directory.recover_request || flags.forces_new_cluster)) {
    AddClientUrls(directory.membership, data_->recovered.published, &questions);
    questions.is_urgent = directory.recover_request && directory.recover_request->is_takeover;
    // The others then refuse to take over as well, while this member can't respond.
    if (questions.is_urgent && questions.own) questions.own->nominee = directory.standing.member;
  }
  RAFTKV_ASSIGN_OR_RETURN(std::vector<Peer> peers, world_->Ask(questions));
  for (Peer& peer : peers) {
    // An offer to restore counts only while it is made.
    if (peer.first_start && !peer.first_start->restore) {
      founder_answers_[peer.url] = *peer.first_start;
    } else if (peer.first_start || peer.standing) {
      founder_answers_.erase(peer.url);
    } else if (founder_answers_.contains(peer.url)) {
      peer.first_start = founder_answers_.at(peer.url);
    }
  }
  facts_.peers = std::move(peers);
  return Status::Ok();
}

Status Starter::AskOwnAddress() {
  const DirectoryFacts& directory = facts_.directory;
  RAFTKV_ASSIGN_OR_RETURN(
      facts_.peers,
      world_->Ask({directory.membership.info.at(directory.standing.member).peer_urls}));
  return Status::Ok();
}

// --- Actions --------------------------------------------------------------------------------------

Status Starter::CreateDatabase(const ClusterHistory& history, NodeId member,
                               const Membership& members) {
  const Flags& flags = facts_.flags;
  store::EngineOptions engine = engine_;
  engine.path = datadir::DatabasePath(flags.data_dir);
  auto records = wal::LogStore::BootstrapRecords(members);
  records.emplace_back(kClusterHistoryKey, EncodeClusterHistory(history));
  RAFTKV_RETURN_IF_ERROR(store::Engine::Bootstrap(
      engine, {.cluster = history.cluster, .node = member, .node_name = flags.name}, records));
  LogInfo("bootstrapped dir={} cluster={:x} node={:x}", flags.data_dir, history.cluster.value(),
          member.value());
  CloseDirectory();
  return Status::Ok();
}

Status Starter::Bootstrap(std::span<const Peer> peers) {
  const Flags& flags = facts_.flags;
  Membership members;
  std::optional<ClusterHistory> begun;
  for (const ClusterMember& member : flags.members) {
    members.voters.insert(member.id);
    members.info[member.id].peer_urls = member.peer_urls;
    for (const Peer& peer : peers) {
      if (!peer.first_start || std::ranges::count(member.peer_urls, peer.url) == 0) continue;
      RAFTKV_RETURN_IF_ERROR(first_start_->Take(member.id, *peer.first_start));
      // That founder may know a third one by a directory that has been lost since.
      if (peer.standing && !peer.standing->history.id.none()) begun = peer.standing->history;
    }
  }
  const std::map<NodeId, uint64_t> directories =
      first_start_ ? first_start_->Directories(flags.id)
                   : std::map<NodeId, uint64_t>{{flags.id, world_->Random()}};
  if (directories.empty()) return {Code::kInternal, "a founder has not named its directory"};
  return CreateDatabase(begun.value_or(FoundedHistory(flags.cluster, directories)), flags.id,
                        members);
}

Status Starter::Join(const Peer& cluster) {
  const Flags& flags = facts_.flags;
  if (!facts_.directory.has_data() &&
      datadir::PathExists(datadir::DatabasePath(flags.data_dir), env_)) {
    return {Code::kFailedPrecondition,
            "a database has appeared in " + flags.data_dir + "; start the node again"};
  }
  CloseDirectory();
  Urls others;
  for (const ClusterMember& member : cluster.members) {
    if (!member.removed) AddUrls(member.peer_urls, flags.peer_urls, &others);
  }
  RAFTKV_RETURN_IF_ERROR(datadir::WriteMarker(flags.data_dir, datadir::kGivenIdMarker,
                                              raftkv::Join(others, "\n") + "\n", env_));
  RAFTKV_RETURN_IF_ERROR(SetAside(flags.data_dir, world_->WallMs(), env_));
  // Others take the time of a recovery to be by the clock of whichever member tells them of it.
  ClusterHistory history = cluster.standing.value_or(Standing()).history;
  for (HistoryBranch& branch : history.ancestors) {
    if (branch.time_ms != 0) branch.time_ms -= cluster.clock_ahead_ms;
  }
  // Without members it never campaigns. It learns of them from the leader's log or snapshot.
  return CreateDatabase(history, FindMember(cluster, flags.peer_urls)->id, {});
}

// Returns whether to decide again at once. The next answers show the new member, if there is one.
bool Starter::Heal(const Peer& cluster) {
  const DirectoryFacts& directory = facts_.directory;
  if (fresh_id_.none()) fresh_id_ = NodeId(world_->Random());
  const bool was_left_out =
      directory.removal == Removal::kLeftOut || cluster.failure.reason() == Reason::kLeftOut ||
      (directory.has_data() && directory.removal == Removal::kNone && cluster.standing &&
       FindRecoveryWithout(directory.standing, *cluster.standing));
  const NodeId running_as = directory.opens() ? directory.standing.member : NodeId();
  const Status healed =
      world_->AskToHeal(cluster, {facts_.flags.peer_urls, fresh_id_, was_left_out, running_as});
  if (healed.ok()) fresh_id_ = NodeId();
  if (healed.code() == Code::kUnavailable && facts_.heal_failure.ok()) {
    LogInfo("healing has to wait: {}", healed.message());
  }
  facts_.heal_failure = healed;
  return !healed.ok() && healed.code() != Code::kUnavailable;
}

Status Starter::DeclineRecovery(const Status& refusal) {
  facts_.directory.recover_request.reset();
  facts_.newer_backup.reset();
  facts_.peers.reset();
  return datadir::AnswerRecoverRequest(facts_.flags.data_dir, refusal, env_);
}

Status Starter::Force() {
  if (!data_) return {Code::kInternal, "the directory is not open"};
  const Flags& flags = facts_.flags;
  const std::optional<datadir::RecoverRequest> request = facts_.directory.recover_request;
  const auto survivor = datadir::ExamineSurvivor(data_->engine.get(), data_->recovered);
  if (!survivor.ok() && request) return DeclineRecovery(survivor.status());
  RAFTKV_RETURN_IF_ERROR(survivor.status());
  const Urls others = UrlsOfOthers(survivor->membership, survivor->identity.node, flags);
  RAFTKV_RETURN_IF_ERROR(datadir::WriteMarker(flags.data_dir, datadir::kGivenIdMarker,
                                              raftkv::Join(others, "\n") + "\n", env_));
  RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(flags.data_dir, datadir::kRemovedMarker, env_));
  const datadir::ForceOptions force{
      ClusterId(world_->Random()),
      flags.peer_urls,
      request && request->keeps_revisions,
      std::chrono::system_clock::time_point(std::chrono::milliseconds(world_->WallMs())),
      HistoryId(world_->Random()),
      backup_revision_,
      request && request->is_takeover};
  if (Status forced = datadir::ForceNewCluster(data_->engine.get(), &data_->recovered, force);
      !forced.ok()) {
    if (request) RAFTKV_RETURN_IF_ERROR(DeclineRecovery(forced));
    return forced.WithMessage("no new cluster was made: " + forced.message());
  }
  std::string report =
      flags.name + " is now a cluster of one member.\n" + backup_report_.value_or("");
  if (!survivor->IsOnlyVoter() || backup_revision_ == 0)
    report += datadir::DescribeLoss(*survivor, force.keeps_revisions);
  report += datadir::DescribeRoles(*survivor, force.is_takeover);
  if (!survivor->membership.InfoOf(survivor->identity.node).site.empty()) {
    report +=
        "The other members join by themselves when they run: " + raftkv::Join(others, ", ") + "\n";
  } else if (!survivor->IsOnlyVoter()) {
    report +=
        "To bring the other members back, start them with --heal: " + raftkv::Join(others, ", ") +
        "\n";
  }
  for (const absl::string_view line : absl::StrSplit(report, '\n', absl::SkipEmpty())) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "{}", std::string(line));
  }
  CloseDirectory();
  has_forced_ = true;
  RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(flags.data_dir, datadir::kContradictedMarker, env_));
  if (request) RAFTKV_RETURN_IF_ERROR(datadir::AnswerRecoverRequest(flags.data_dir, report, env_));
  if (!flags.forces_new_cluster) return Status::Ok();
  return datadir::WriteMarker(flags.data_dir, datadir::kForcedMarker, "\n", env_);
}

StatusOr<std::unique_ptr<Started>> Starter::Open() {
  if (!data_) return Status(Code::kInternal, "the directory is not open");
  RAFTKV_RETURN_IF_ERROR(datadir::MigrateIfOld(stop_, &*data_));
  const Flags& flags = facts_.flags;
  Standing& own = facts_.directory.standing;
  own.worked_ms = std::min(own.worked_ms, world_->WallMs());  // as in Supervisor::NoteWork
  if (!flags.forces_new_cluster) {
    RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(flags.data_dir, datadir::kForcedMarker, env_));
  } else if (!has_forced_) {
    // In etcd, a flag that is left in place throws out the members that were added since.
    LogWarning(
        "--force-new-cluster has no effect, because an earlier start has carried it out; remove "
        "the flag. If a majority was lost again, run raftkvctl recover");
  }
  if (facts_.directory.membership.All().size() == 1 && flags.members.size() > 1) {
    LogWarning("--initial-cluster names {} members, but the directory holds a cluster of one",
               flags.members.size());
  }
  RAFTKV_RETURN_IF_ERROR(DiscardRestore());
  if (facts_.directory.is_catching_up())
    RAFTKV_RETURN_IF_ERROR(datadir::WriteRollbackChoice(flags.data_dir, {}, env_));
  for (const char* marker : {datadir::kRemovedMarker, datadir::kSoundMarker}) {
    RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(flags.data_dir, marker, env_));
  }
  RAFTKV_RETURN_IF_ERROR(
      datadir::WriteMarker(flags.data_dir, datadir::kMemberMarker, own.name + "\n", env_));
  MemberNote note{own.history, own.member, own.worked_ms, world_->WallMs(), own.last};
  note.clock_ahead_ms = ReadMemberNote(flags.data_dir, env_).value_or(note).clock_ahead_ms;
  // A node on a full disk must still start.
  if (const Status noted = WriteMemberNote(flags.data_dir, note, env_); !noted.ok()) {
    LogWarning("{}", noted.message());
  }
  return std::make_unique<Started>(
      Started{flags, own, note, facts_.directory.known_urls, *std::move(data_)});
}

}  // namespace raftkv::start
