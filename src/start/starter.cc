#include "start/starter.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "common/errors/reason.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/text.h"
#include "datadir/force_new_cluster.h"
#include "datadir/member_roles.h"
#include "start/decide_restore.h"
#include "start/decide_rollback.h"
#include "start/inspect.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

// For what costs money or was refused: listing the backup, and asking again to be healed.
constexpr int64_t kSlowRetryMs = 15'000;
// A wait is logged at most this often if its reason changes, and else ten times less often.
constexpr int64_t kLogWaitMs = 1000;
// How long a start waits for the listing of its backup, if it can go on without that, and if it can't.
constexpr int64_t kQuickListingMs = 4000;
constexpr int64_t kFullListingMs = 15'000;

// From this level on, no member can go back to a version that knows only markers.
constexpr uint32_t kFeatureLevelOfStartRecord = 12;

void SetKnownUrls(const Urls& urls, StartRecord* record) {
  record->mutable_known_urls()->Assign(urls.begin(), urls.end());
}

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
  if (is_inspected_) ServeRequests();
  if (world_->SteadyMs() >= next_slow_retry_ms_) {
    next_slow_retry_ms_ = world_->SteadyMs() + kSlowRetryMs;
    if (BackupsOfCluster(facts_).empty()) {
      facts_.backups.reset();
    } else {
      ListBackups();
    }
    if (decision_.action == Action::kWait) facts_.heal_failure = Status::Ok();
  }
  if (world_->SteadyMs() >= next_look_ms_) facts_.restore.backup.reset();
  if (world_->SteadyMs() >= next_restore_ms_) facts_.restore.failure = Status::Ok();
  while (true) {
    if (!is_inspected_) {
      InspectDirectory();
      ServeRequests();
    }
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
      ListBackups();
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
      // Without an offer, this node agrees to found the cluster.
      if (!decision_.offer) RAFTKV_RETURN_IF_ERROR(NoteFounding());
      Offer(decision_.offer);
      return true;
    case Action::kAssumeMembers:
      CloseDirectory();
      if (given_members_.empty()) given_members_ = facts_.flags.members;
      facts_.flags = host_->AssumeMembers(decision_.members);
      founder_answers_.clear();
      return true;
    case Action::kPrepareRestore:
      RAFTKV_RETURN_IF_ERROR(ShowWaiting(Wait::kAtWork));
      return go_on(PrepareRestore());
    case Action::kRestore:
      return go_on(Restore());
    case Action::kBootstrap:
      return go_on(Bootstrap(peers));
    case Action::kJoin:
      return go_on(Join(peers.at(decision_.peer)));
    case Action::kHeal:
      if (is_listening_) RAFTKV_RETURN_IF_ERROR(ShowWaiting(Wait::kAtWork));
      return Heal(peers.at(decision_.peer));
    case Action::kForce:
      return CatchUpFromBackup() ? true : go_on(Force());
    case Action::kDeclineRecovery:
      return go_on(DeclineRecovery({decision_.code, decision_.why}));
    case Action::kNoteLeftOut:
      CloseDirectory();
      return go_on(
          record_->Update([](StartRecord* record) { record->set_removal(datadir::kLeftOutNote); }));
    case Action::kConvert:
      CloseDirectory();
      return go_on(host_->ConvertEtcdData());
    case Action::kRefuse:
      return Status(decision_.code, decision_.why);
    case Action::kWait:
      RAFTKV_RETURN_IF_ERROR(ShowWaiting(decision_.wait));
      break;
    case Action::kOpen:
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
  decision_ = {};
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
    RAFTKV_ASSIGN_OR_RETURN(record_, datadir::StartRecordFile::Open(facts_.flags.data_dir, env_));
    desk_->SetNode(facts_.flags);
    // A damaged member restarts for a restore before the node that passed it on has fetched the response.
    if (const RecoverRequest taken = record_->Get().about_backup(); !taken.node().empty()) {
      desk_->NoteTaken(taken);
      desk_->Respond(taken, ResponseOf(std::string()));
    }
    if (record_->Get().has_go_on_alone()) desk_->NoteTaken(record_->Get().go_on_alone());
    is_claimed_ = true;
  }
  const Flags& flags = facts_.flags;
  RAFTKV_RETURN_IF_ERROR(FinishSettingAside(MoveNow()));
  Inspection inspection = Inspect(flags, record_->Get(), engine_, stop_);
  facts_.directory = std::move(inspection.facts);
  data_ = std::move(inspection.data);
  if (data_ && HasOutdatedChoice(facts_.directory.record, facts_.directory.standing.history.id)) {
    // A node on a full disk must still start. The next start then finds the choice outdated again.
    (void)record_->Update([](StartRecord* record) { record->clear_about_backup(); });
    facts_.directory.record.clear_about_backup();
  }
  if (facts_.directory.contents == Contents::kEmpty && flags.state == InitialState::kExisting) {
    LogInfo("joining a cluster: asking its members who this node is");
  }
  if (facts_.directory.contents != Contents::kEmpty) return Status::Ok();
  InspectRestore();
  if (facts_.directory.is_catching_up() && !facts_.choice) {
    RecoverRequest choice = facts_.directory.record.replacement().choice();
    choice.set_kind(RecoverRequest::RESTORE);
    Adopt(choice);
  }
  // A single node has no record of its first start, but its restored history must be unique too.
  if (flags.has_backup()) facts_.directory.id = world_->Random();
  if ((flags.state == InitialState::kExisting && !flags.has_backup()) ||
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
  if (flags.has_backup()) Offer(wal::RestoreOffer{0, "has not looked for a backup yet"});
  return ShowWaiting(Wait::kAtWork);
}

AsideMove Starter::MoveNow() const {
  return {facts_.flags.data_dir, record_.get(), world_->WallMs(), env_};
}

void Starter::CloseDirectory() {
  if (std::exchange(is_listening_, false)) (void)host_->Listen(nullptr, nullptr);
  desk_->SetWaiting(std::nullopt, Rollback::kNone);
  first_start_.reset();
  data_.reset();
  is_inspected_ = false;
}

// The flags may be out of date, so this also has the URLs in the directory, in the backup and in DNS.
Urls Starter::UrlsToAsk() const {
  const Flags& flags = facts_.flags;
  Urls urls;
  for (const ClusterMember& member : flags.members) {
    if (member.id != flags.id) AddUrls(member.peer_urls, flags.peer_urls, &urls);
  }
  // An operator may make a choice at a node that the backup no longer lists.
  for (const ClusterMember& member : given_members_)
    AddUrls(member.peer_urls, flags.peer_urls, &urls);
  AddUrls(facts_.directory.known_urls, flags.peer_urls, &urls);
  if (const auto& backup = facts_.restore.backup; backup && backup->ok())
    AddUrls(Urls((*backup)->peer_urls.begin(), (*backup)->peer_urls.end()), flags.peer_urls, &urls);
  if (facts_.directory.has_data()) {
    AddUrls(host_->DiscoverPeers(), flags.peer_urls, &urls);
  } else if (facts_.backups) {
    Urls restored = UrlsToRestore(facts_);
    std::erase_if(restored, [&flags](const std::string& url) {
      return std::ranges::any_of(flags.members, [&url](const ClusterMember& member) {
        return ShareUrl(member.peer_urls, {url});
      });
    });
    AddUrls(restored, flags.peer_urls, &urls);
  }
  return urls;
}

void Starter::NoteListed(const std::set<std::string>& series) {
  if (!listed_series_) listed_series_.emplace();
  listed_series_->insert_range(series);
}

void Starter::ListBackups() {
  const bool is_needed = facts_.flags.state != InitialState::kNew ||
                         facts_.restore_flags().if_empty || facts_.directory.has_data();
  auto listed = world_->ListBackups(is_needed ? kFullListingMs : kQuickListingMs,
                                    /*may_create=*/!facts_.restore_flags().if_empty);
  if (listed.ok()) {
    NoteListed(*listed | std::views::transform(&backup::Series::name) |
               std::ranges::to<std::set>());
  }
  // A backup that was seen does not vanish when its storage fails or is unmounted.
  const bool shows_backup = listed.ok() && !BackupsOfCluster(facts_.flags, *listed).empty();
  if (shows_backup || BackupsOfCluster(facts_).empty()) facts_.backups = std::move(listed);
  next_slow_retry_ms_ = world_->SteadyMs() + kSlowRetryMs;
  facts_.peers.reset();
}

Status Starter::AskPeers() {
  const Flags& flags = facts_.flags;
  const DirectoryFacts& directory = facts_.directory;
  Questions questions{UrlsToAsk()};
  for (const ClusterMember& member : flags.members) {
    if (member.id == flags.id || !first_start_) continue;
    for (const std::string& url : member.peer_urls) questions.founders[url] = member.id;
  }
  if (directory.has_data() && directory.removal != Removal::kRemoved)
    questions.own = directory.standing;
  if (data_ && (directory.record.has_go_on_alone() || flags.forces_new_cluster)) {
    AddClientUrls(directory.membership, data_->recovered.published, &questions);
    questions.is_urgent = directory.record.go_on_alone().is_takeover();
    // The others then refuse to take over as well, while this member can't respond.
    if (questions.is_urgent && questions.own) questions.own->goes_on_alone = true;
  }
  RAFTKV_ASSIGN_OR_RETURN(std::vector<Peer> peers, world_->Ask(questions));
  for (Peer& peer : peers) {
    AdoptChoiceOf(peer);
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

void Starter::NoteOrigin(HistoryId history, StartRecord* record) const {
  StartRecord::Origin* const origin = record->mutable_origin();
  origin->set_history(history.value());
  origin->clear_series();
  if (listed_series_) origin->mutable_series()->Add(listed_series_->begin(), listed_series_->end());
}

Status Starter::NoteFounding() {
  // An operator who begins empty while the storage does not respond gives up whatever it has.
  const bool may_compare = facts_.flags.has_backup() &&
                           (listed_series_ || !facts_.HasChosen(RecoverRequest::BEGIN_EMPTY));
  if (!may_compare && !record_->Get().has_origin()) return Status::Ok();
  return record_->Update([&](StartRecord* record) {
    record->clear_origin();
    if (may_compare) NoteOrigin(HistoryId(), record);
  });
}

Status Starter::Bootstrap(std::span<const Peer> peers) {
  const Flags& flags = facts_.flags;
  Membership members;
  std::optional<ClusterHistory> begun;
  // One of several founders has noted the series when it agreed. A series that it has listed since then may be
  // that of a later cluster, so it must stay unknown, unless an operator has given it up.
  if (!first_start_ || !flags.has_backup() || facts_.HasChosen(RecoverRequest::BEGIN_EMPTY))
    RAFTKV_RETURN_IF_ERROR(NoteFounding());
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
  const ClusterHistory history = begun.value_or(FoundedHistory(flags.cluster, directories));
  if (record_->Get().has_origin()) {
    RAFTKV_RETURN_IF_ERROR(record_->Update(
        [&](StartRecord* record) { record->mutable_origin()->set_history(history.id.value()); }));
  }
  return CreateDatabase(history, flags.id, members);
}

Status Starter::Join(const Peer& cluster) {
  const Flags& flags = facts_.flags;
  if (!facts_.directory.has_data() &&
      datadir::PathExists(datadir::DatabasePath(flags.data_dir), env_)) {
    return {Code::kFailedPrecondition,
            "a database has appeared in " + flags.data_dir + "; start the node again"};
  }
  const Standing& own = facts_.directory.standing;
  const Standing kept = cluster.standing.value_or(Standing());
  std::optional<raftkvpb::LostWrites> lost;
  if (!HoldsOtherHistory(own, kept) && !own.is_contradicted) {
    lost.emplace();
  } else if (data_) {
    if (const auto counted = CountWritesAfter(data_->recovered, SharedTo(own, kept)); counted.ok())
      lost = *counted;
  }
  CloseDirectory();
  Urls others;
  for (const ClusterMember& member : cluster.members) {
    if (!member.removed) AddUrls(member.peer_urls, flags.peer_urls, &others);
  }
  RAFTKV_RETURN_IF_ERROR(record_->Update(std::bind_front(SetKnownUrls, others)));
  RAFTKV_RETURN_IF_ERROR(SetAside(MoveNow(), lost));
  // Others take the time of a recovery to be by the clock of whichever member tells them of it.
  ClusterHistory history = kept.history;
  for (HistoryBranch& branch : history.ancestors) {
    if (branch.time_ms != 0) branch.time_ms -= cluster.clock_ahead_ms;
  }
  // Without members it never campaigns. It learns of them from the leader's log or snapshot.
  return CreateDatabase(history, FindMember(cluster, flags.peer_urls)->id, {});
}

// Returns whether to decide again at once. The next answers show the new member, if there is one.
bool Starter::Heal(const Peer& cluster) {
  const DirectoryFacts& directory = facts_.directory;
  const bool was_left_out =
      directory.removal == Removal::kLeftOut || cluster.failure.reason() == Reason::kLeftOut ||
      (directory.has_data() && directory.removal == Removal::kNone && cluster.standing &&
       FindRecoveryWithout(directory.standing, *cluster.standing));
  // The id tells the cluster that a recovery has given this data up, and that it was not just lost.
  if (fresh_id_.none()) {
    fresh_id_ = was_left_out && directory.has_data()
                    ? IdOfLeftOut(directory.standing.history, world_->Random())
                    : NodeId(world_->Random());
  }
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
  facts_.newer_backup.reset();
  facts_.peers.reset();
  const RecoverRequest request = facts_.directory.record.go_on_alone();
  facts_.directory.record.clear_go_on_alone();
  RAFTKV_RETURN_IF_ERROR(record_->Update([](StartRecord* record) { record->clear_go_on_alone(); }));
  desk_->Respond(request, ResponseOf(refusal));
  return Status::Ok();
}

Status Starter::Force() {
  if (!data_) return {Code::kInternal, "the directory is not open"};
  const Flags& flags = facts_.flags;
  const bool is_requested = facts_.directory.record.has_go_on_alone();
  const RecoverRequest request = facts_.directory.record.go_on_alone();
  const auto survivor = datadir::ExamineSurvivor(data_->engine.get(), data_->recovered);
  if (!survivor.ok() && is_requested) return DeclineRecovery(survivor.status());
  RAFTKV_RETURN_IF_ERROR(survivor.status());
  const Urls others = UrlsOfOthers(survivor->membership, survivor->identity.node, flags);
  RAFTKV_RETURN_IF_ERROR(record_->Update([&others](StartRecord* record) {
    SetKnownUrls(others, record);
    record->clear_removal();
  }));
  const datadir::ForceOptions force{
      ClusterId(world_->Random()),
      flags.peer_urls,
      request.keeps_revisions(),
      std::chrono::system_clock::time_point(std::chrono::milliseconds(world_->WallMs())),
      HistoryId(world_->Random()),
      backup_revision_,
      request.is_takeover()};
  if (Status forced = datadir::ForceNewCluster(data_->engine.get(), &data_->recovered, force);
      !forced.ok()) {
    if (is_requested) RAFTKV_RETURN_IF_ERROR(DeclineRecovery(forced));
    return forced.WithMessage("no new cluster was made: " + forced.message());
  }
  std::string report = flags.name + (force.is_takeover ? " has taken over, and" : "") +
                       " is now a cluster of one member.\n" + backup_report_.value_or("");
  if (!survivor->IsOnlyVoter() || backup_revision_ == 0)
    report += datadir::DescribeLoss(*survivor, force.keeps_revisions);
  report += datadir::DescribeRoles(*survivor, force.is_takeover);
  if (!survivor->IsOnlyVoter()) {
    report += "The other members join by themselves when they run: " + raftkv::Join(others, ", ") +
              "\nFor one that has lost its data, run raftkvctl recover again once it runs.\n";
  }
  for (const absl::string_view line : absl::StrSplit(report, '\n', absl::SkipEmpty())) {
    LogEvent(EventKind::kRepair, LogLevel::kWarning, "{}", std::string(line));
  }
  CloseDirectory();
  has_forced_ = true;
  RAFTKV_RETURN_IF_ERROR(record_->Update([&flags](StartRecord* record) {
    record->clear_is_contradicted();
    record->clear_go_on_alone();
    // An earlier choice to restore must not set aside the data that has just been kept.
    if (record->about_backup().kind() == RecoverRequest::RESTORE) record->clear_about_backup();
    record->set_was_forced(flags.forces_new_cluster);
  }));
  facts_.choice.reset();
  desk_->Share(std::nullopt);
  if (is_requested) desk_->Respond(request, ResponseOf(report));
  return Status::Ok();
}

StatusOr<std::unique_ptr<Started>> Starter::Open() {
  if (!data_) return Status(Code::kInternal, "the directory is not open");
  RAFTKV_RETURN_IF_ERROR(datadir::MigrateIfOld(stop_, &*data_));
  // Members that a restore has left out may still turn up.
  if (!given_members_.empty()) facts_.flags.members = given_members_;
  const Flags& flags = facts_.flags;
  Standing& own = facts_.directory.standing;
  own.worked_ms = std::min(own.worked_ms, world_->WallMs());  // as in Supervisor::NoteWork
  if (flags.forces_new_cluster && !has_forced_) {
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
  const StartRecord before = record_->Get();
  MemberNote note{own.history, own.member, own.worked_ms, world_->WallMs(), own.last};
  note.clock_ahead_ms = DecodeMemberNote(before.member_note()).value_or(note).clock_ahead_ms;
  Status recorded = record_->Update([&](StartRecord* record) {
    record->set_name(own.name);
    record->set_member_note(EncodeMemberNote(note));
    record->set_was_forced(record->was_forced() && flags.forces_new_cluster);
    record->clear_replacement();
    record->clear_removal();
    record->clear_is_sound();
  });
  // A node on a full disk must still start, unless the next start would misjudge its directory.
  if (!before.has_name() || before.has_replacement() || before.has_removal())
    RAFTKV_RETURN_IF_ERROR(recorded);
  if (recorded.ok() && datadir::LowestPublishedLevel(own.membership, data_->recovered.published) >=
                           kFeatureLevelOfStartRecord) {
    recorded = record_->ConvertMarkers();
  }
  if (!recorded.ok()) LogWarning("{}", recorded.message());

  Doubts doubts = DoubtsAtStart(own, flags, before);
  if (facts_.peers) {
    doubts.of_other_site = ReviseDoubts(doubts, own, flags, *facts_.peers).of_other_site;
  }
  auto started = std::make_unique<Started>(
      Started{flags, own, note, facts_.directory.known_urls, *std::move(data_), record_, desk_,
              std::move(doubts), facts_.backups && !listed_series_});
  desk_->Share(std::nullopt);
  CloseDirectory();
  return started;
}

}  // namespace raftkv::start
