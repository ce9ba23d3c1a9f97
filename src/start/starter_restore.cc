// The Starter's actions that read the backup. decide_restore.h explains their order for a restore.
#include <algorithm>
#include <sstream>

#include "backup/rebuild.h"
#include "common/log.h"
#include "datadir/file_names.h"
#include "datadir/member_roles.h"
#include "start/catch_up.h"
#include "start/decide_restore.h"
#include "start/starter.h"
#include "store/snapshot/restore.h"

namespace raftkv::start {
namespace {

// Describes the database beside it, and exists only while that is whole.
constexpr char kPreparedMarker[] = "prepared";
constexpr int64_t kPeersFreshMs = 2000;
constexpr int64_t kProgressPauseMs = 1000;
constexpr int64_t kComparisonPatienceMs = 15'000;

std::string RestoreFolder(const Flags& flags) {
  return flags.data_dir + "/" + datadir::kRestoringFolder;
}

store::RestoreOptions NewMemberOptions(const Facts& facts, const store::EngineOptions& engine) {
  const Flags& flags = facts.flags;
  store::RestoreOptions options;
  options.engine = engine;
  options.engine.path = datadir::DatabasePath(RestoreFolder(flags));
  options.identity = {.cluster = flags.cluster, .node = flags.id, .node_name = flags.name};
  options.directories = DirectoriesOf(facts);
  std::vector<datadir::RestoredMember> members;
  for (const ClusterMember& member : flags.members)
    members.push_back({member.id, member.name, member.peer_urls});
  datadir::SetRestoredMembers(std::move(members), &options);
  return options;
}

}  // namespace

void Starter::InspectRestore() {
  const Flags& flags = facts_.flags;
  const std::string folder = RestoreFolder(flags);
  std::istringstream marker(datadir::ReadSmallFile(folder, kPreparedMarker, env_).value_or(""));
  uint64_t inputs = 0, member = 0, history = 0;
  std::string description;
  if (std::getline(marker >> inputs >> member >> history >> std::ws, description) &&
      NodeId(member) == flags.id && datadir::PathExists(datadir::DatabasePath(folder), env_)) {
    facts_.directory.prepared = {inputs, {HistoryId(history), description}};
  }
}

void Starter::Offer(const std::optional<wal::RestoreOffer>& offer) {
  facts_.restore.offer = offer;
  if (first_start_) first_start_->SetOffer(offer);
  facts_.peers.reset();
}

// Reading a backup may cost money, so it takes at most a fifth of the time.
int64_t Starter::RetryTime(int64_t began_ms) const {
  const int64_t now_ms = world_->SteadyMs();
  return now_ms + std::max(std::min(facts_.flags.restore.backup_lag_ms / 2, kBackupWatchMaxMs),
                           4 * (now_ms - began_ms));
}

void Starter::FindBackup() {
  const Flags& flags = facts_.flags;
  RestoreFacts& seen = facts_.restore;
  const RestoreFlags restore = facts_.restore_flags();
  backup::LostCluster lost{flags.cluster, {}, restore.history, restore.to};
  for (const ClusterMember& member : flags.members)
    lost.peer_urls.insert(member.peer_urls.begin(), member.peer_urls.end());
  const int64_t began_ms = world_->SteadyMs();
  const int64_t asked_ms = world_->WallMs();
  const StatusOr<backup::Place*> place = host_->ReachBackup();
  const auto& found =
      seen.backup.emplace(place.ok() ? backup::FindLostBackup(*place, lost) : place.status());
  next_look_ms_ = RetryTime(began_ms);
  facts_.peers.reset();
  if (!found.ok()) return;
  NoteListed(found->listed);
  if (found->version != backup_version_) {
    seen.has_changed = !backup_version_.empty();
    backup_version_ = found->version;
    backup_changed_ms_ = world_->SteadyMs();
  }
  seen.unchanged_ms = began_ms - backup_changed_ms_;
  seen.age_ms = asked_ms - found->written_ms;
}

Status Starter::DiscardRestore() {
  const std::string folder = RestoreFolder(facts_.flags);
  facts_.directory.prepared.reset();
  RAFTKV_RETURN_IF_ERROR(datadir::RemoveSmallFile(folder, kPreparedMarker, env_));
  return store::RemoveTree(folder, env_);
}

StatusOr<backup::RebuildOptions> Starter::MakeRoomToRebuild() {
  const Flags& flags = facts_.flags;
  const std::string folder = RestoreFolder(flags);
  RAFTKV_RETURN_IF_ERROR(DiscardRestore());
  RAFTKV_RETURN_IF_ERROR(
      store::FromRocksDb(datadir::EnvOrDefault(env_)->CreateDir(folder), "making " + folder));
  RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(flags.data_dir, env_));

  backup::RebuildOptions rebuild{folder + "/scratch"};
  rebuild.engine.env = env_;
  rebuild.engine.block_cache_bytes = engine_.block_cache_bytes;
  rebuild.engine.kv_memtable_bytes = engine_.kv_memtable_bytes;
  rebuild.engine.open_tables_max = engine_.open_tables_max;
  backup_bytes_read_ = 0;
  rebuild.on_read = [this](uint64_t bytes) {
    host_->OnBackupRead(bytes);
    backup_bytes_read_ += bytes;
    if (world_->SteadyMs() < next_progress_ms_) return;
    next_progress_ms_ = world_->SteadyMs() + kProgressPauseMs;
    if (desk_->is_due() || facts_.directory.record.has_go_on_alone()) {
      desk_->ShowProgress(fmt::format("{:.1f} MiB of the backup read",
                                      static_cast<double>(backup_bytes_read_) / (1 << 20)));
    }
  };
  return rebuild;
}

Status Starter::BuildRestore(const backup::LostBackup& found) {
  const Flags& flags = facts_.flags;
  const std::string folder = RestoreFolder(flags);
  RAFTKV_ASSIGN_OR_RETURN(const backup::RebuildOptions rebuild, MakeRoomToRebuild());
  RAFTKV_ASSIGN_OR_RETURN(backup::Place* const place, host_->ReachBackup());
  RAFTKV_ASSIGN_OR_RETURN(
      const backup::RestoredMoment moment,
      backup::RestoreLostBackup(place, found, facts_.restore_flags().to, rebuild,
                                NewMemberOptions(facts_, rebuild.engine)));
  RAFTKV_RETURN_IF_ERROR(
      record_->Update([&](StartRecord* record) { NoteOrigin(moment.history, record); }));
  const uint64_t inputs = InputsOfRestore(facts_, found);
  RAFTKV_RETURN_IF_ERROR(
      datadir::WriteSmallFile(folder, kPreparedMarker,
                              fmt::format("{} {} {} {}\n", inputs, flags.id.value(),
                                          moment.history.value(), moment.description),
                              env_));
  facts_.directory.prepared = {inputs, moment};
  return Status::Ok();
}

Status Starter::PrepareRestore() {
  RestoreFacts& seen = facts_.restore;
  if (!seen.backup) return {Code::kInternal, "the backup was not looked for"};
  const int64_t began_ms = world_->SteadyMs();
  seen.failure = BuildRestore(**seen.backup);
  next_restore_ms_ = RetryTime(began_ms);
  // That may have taken hours, in which a member or the whole cluster may have come back.
  seen.backup.reset();
  facts_.peers.reset();
  return seen.failure.ok() ? Status::Ok() : DiscardRestore();
}

Status Starter::Restore() {
  const Flags& flags = facts_.flags;
  const std::string folder = RestoreFolder(flags);
  const HistoryId history = facts_.directory.prepared.value_or(PreparedRestore()).moment.history;
  const bool is_chosen = facts_.choice && (facts_.choice->serial() != 0 || !flags.restore.if_empty);
  RAFTKV_RETURN_IF_ERROR(record_->Update([&](StartRecord* record) {
    record->mutable_restore()->set_history(history.value());
    record->mutable_restore()->set_time_ms(world_->WallMs());
    record->mutable_restore()->set_has_replaced_data(facts_.directory.is_catching_up());
    if (is_chosen) record->set_acknowledged(history.value());
  }));
  CloseDirectory();
  RAFTKV_RETURN_IF_ERROR(
      store::RenameNew(datadir::DatabasePath(folder), datadir::DatabasePath(flags.data_dir), env_));
  return store::SyncDirectory(folder, env_);
}

Status Starter::SetAsideForRestore() {
  const StartRecord& record = facts_.directory.record;
  std::optional<raftkvpb::LostWrites> lost;
  if (!facts_.directory.is_catching_up()) {
    const RecoverRequest choice = facts_.choice.value_or(record.about_backup());
    if (!facts_.choice) Adopt(choice);
    RAFTKV_RETURN_IF_ERROR(record_->Update([&choice](StartRecord* changed) {
      *changed->mutable_replacement()->mutable_choice() = choice;
    }));
  } else if (data_) {
    const auto counted =
        CountWritesAfter(data_->recovered, Index(record.replacement().shared_to()));
    if (counted.ok()) lost = *counted;
  }
  CloseDirectory();
  is_claimed_ = false;
  return SetAside(MoveNow(), lost);
}

void Starter::CompareBackup() {
  const Standing& own = facts_.directory.standing;
  backup::OwnLog log{own.history,
                     {facts_.directory.membership, own.member, own.peer_urls},
                     own.outline,
                     own.last.index,
                     own.last_write.index};
  const int64_t began_ms = world_->SteadyMs();
  const StatusOr<std::vector<backup::Series>> all =
      world_->ReadBackupEnds(own.history.cluster, kComparisonPatienceMs);
  // While a backup does not respond, a majority may come back, or another member may take over.
  if (world_->SteadyMs() - began_ms > kPeersFreshMs) facts_.peers.reset();
  if (!all.ok()) {
    facts_.newer_backup.emplace(all.status());
    return;
  }
  // A member that has just joined may not have its cluster's addresses in its log yet. It then
  // recognizes that cluster's backup by the peer URLs that it saved when it joined.
  if (!facts_.directory.membership.Contains(own.member)) {
    const backup::Site joined(Membership(), own.member, facts_.directory.known_urls);
    const std::set<std::string> owned = backup::OwnedBy(joined, *all);
    for (const backup::Series& series : *all) {
      if (series.id() == own.history.id && owned.contains(series.name))
        log.site.series.insert(series.name);
    }
  }
  const std::optional<backup::NewerBackup> newer = backup::FindNewerBackup(log, *all);
  const auto may_have_more = [&log](const backup::Series& series) {
    return !series.has_label && series.cluster == log.history.cluster &&
           series.committed() > log.last;
  };
  if (!newer && (std::ranges::any_of(*all, may_have_more) ||
                 std::ranges::count(*all, own.history.id, &backup::Series::id) == 0)) {
    facts_.newer_backup.emplace(Status(
        Code::kNotFound, "this cluster's newest series is missing there, or has another key"));
  } else {
    facts_.newer_backup.emplace(newer);
  }
}

bool Starter::CatchUpFromBackup() {
  if (backup_report_ || !facts_.newer_backup || !data_) return false;
  const auto& compared = *facts_.newer_backup;
  if (!compared.ok()) {
    backup_report_ =
        "The backup can't be read, and may have newer writes: " + compared.status().message() +
        "\n";
    return false;
  }
  const std::optional<backup::NewerBackup>& newer = *compared;
  if (!newer || !newer->is_owned) return false;
  backup_revision_ = newer->revision;

  const auto catch_up = [&](const backup::Series& series, datadir::Directory* data) -> Status {
    if (facts_.directory.HasChosen(RecoverRequest::KEEP_DATA))
      return {Code::kCancelled, "an operator has given them up"};
    RAFTKV_ASSIGN_OR_RETURN(backup::Place* const place, host_->ReachBackup());
    RAFTKV_ASSIGN_OR_RETURN(const backup::RebuildOptions rebuild, MakeRoomToRebuild());
    return CatchUp(place, series, rebuild, data);
  };
  const Status taken = catch_up(newer->series.front(), &*data_);
  backup_report_ =
      taken.ok() ? "It has taken the newer writes from the backup: " + newer->Describe() + ".\n"
                 : "The backup has newer writes in " + newer->Describe() +
                       ", but not all were taken: " + taken.message() +
                       ". raftkvctl undo and backup restore can still read them.\n";
  CloseDirectory();
  return true;
}

}  // namespace raftkv::start
