#include "tools/salvage/copies.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/core.h>

#include "common/coding.h"
#include "datadir/history_record.h"
#include "etcd/bolt_format.h"
#include "etcd/database.h"
#include "store/files/database_copy.h"
#include "store/records/member.h"
#include "tools/dump/read/input.h"
#include "tools/salvage/applied_guess.h"
#include "tools/salvage/remains/damaged_file.h"
#include "tools/salvage/sources.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

// Both kinds of backup end in a digest, so one whose beginning is damaged can still be told from
// other files. Only etcd's has pages that begin with their own number.
StatusOr<etcd::FileKind> KindOfDamagedFile(const std::string& path) {
  constexpr uint64_t kPageBytes = 4096;
  StatusOr<etcd::FileKind> kind = etcd::KindOfFile(path);
  if (kind.ok()) return kind;
  RAFTKV_ASSIGN_OR_RETURN(const DamagedFile file, OpenDamagedFile(path));
  std::string bytes;
  for (uint64_t page = 2, number = 0; file && page < file->size() / kPageBytes; ++page) {
    RAFTKV_RETURN_IF_ERROR(file->Read(page * kPageBytes, 2 * sizeof(number), &bytes));
    std::string_view rest = bytes;
    if (ConsumeLittleEndian64(&rest, &number) && number == page &&
        rest.front() == etcd::bolt::kLeaf)
      return etcd::FileKind::kEtcdDatabase;
  }
  if (file && file->size() % 512 == store::kSha256Bytes) return etcd::FileKind::kRaftkvBackup;
  return kind;
}

Status ReadCopy(BackupChoice backup, Remains* copy) {
  if (IsContinuousBackup(copy->path)) {
    backup.source.place.place = copy->path;
    return ReadBackupRemains(backup, copy);
  }
  copy->path = NodeDirectoryIn(copy->path);
  if (!NeedsConversion(copy->path)) return ReadNodeRemains(copy);
  if (const std::string directory = EtcdDirectoryOf(copy->path); !directory.empty()) {
    copy->path = directory;
    return ReadEtcdDirectoryRemains(copy);
  }
  RAFTKV_ASSIGN_OR_RETURN(const etcd::FileKind kind, KindOfDamagedFile(copy->path));
  return kind == etcd::FileKind::kRaftkvBackup ? ReadSnapshotRemains(copy)
                                               : ReadEtcdFileRemains(copy);
}

Status ReadPublishedHistory(Remains* copy) {
  std::optional<ClusterHistory> newest;
  RAFTKV_RETURN_IF_ERROR(copy->states.front()
                             ->Read(KeySpan::OfKind(store::kMemberKind))
                             ->ForEach([&](const FoundRecord& record) {
                               const StatusOr<std::string_view> bytes =
                                   store::DecodeMemberRecord(record.key, record.value);
                               etcdserverpb::Member member;
                               if (bytes.ok() && member.ParseFromString(std::string(*bytes)))
                                 KeepNewestHistory(copy->history.cluster, member.history(),
                                                   &newest);
                               return Status::Ok();
                             }));
  if (newest && datadir::AdoptsPublished(copy->history, *newest)) copy->history = *newest;
  return Status::Ok();
}

// A copy from before a recovery belongs to the recovered history, unless it goes beyond that point.
bool IsBeforeRecoveryOf(const Remains& earlier, const Remains& later) {
  const std::optional<HistoryBranch> branch = FindRecovery(later.history, earlier.history);
  return branch && earlier.reach <= branch->position.index;
}

Status CheckBelongTogether(const Remains& a, const Remains& b) {
  if (a.is_etcd != b.is_etcd) {
    return ErrOtherHistory(fmt::format("{} is from etcd, and {} from raftkv",
                                       (a.is_etcd ? a : b).path, (a.is_etcd ? b : a).path));
  }
  if (!a.etcd_members.empty() && !b.etcd_members.empty() &&
      std::ranges::none_of(a.etcd_members,
                           [&b](NodeId id) { return b.etcd_members.contains(id); })) {
    return ErrOtherHistory(a.path + " and " + b.path + " have no member in common");
  }
  const bool have_ids = !a.history.id.none() && !b.history.id.none();
  const bool differ =
      have_ids ? a.history.id != b.history.id : AreDifferent(a.history, a.node, b.history, b.node);
  if (!differ || IsBeforeRecoveryOf(a, b) || IsBeforeRecoveryOf(b, a)) return Status::Ok();
  const auto describe = [](const Remains& copy) {
    return fmt::format("{} is of cluster {}, history {}", copy.path,
                       IdText(copy.history.cluster.value()), HistoryIdText(copy.history.id));
  };
  return ErrOtherHistory(describe(a) + ", and " + describe(b));
}

// A stored state is committed, so entries that contradict it were replaced.
void DropReplacedEntries(const Remains* copy, LogRemains* log) {
  const StateRemains& state = *copy->states.front();
  const auto [index, term] = state.applied.position;
  if (state.is_applied_guessed) return;
  const Term logged = log->TermAt(index);
  // etcd's database does not say the term, so only its own log can tell.
  const Term own = copy->is_etcd ? copy->log.TermAt(index) : term;
  if (!logged.none() && logged != own && index > log->commit) {
    if (own.none() && log->last().index > index) log->has_dropped_end = true;
    log->Drop(log->commit + 1, kEndOfLog);
  }
  log->DropStaleAfter(state.applied.position);
}

// A state whose last changes are lost had at least those of an earlier one.
void LearnRevision(const StateRemains& earlier, StateRemains* state) {
  const Index index = state->applied.position.index;
  if (!state->has_open_end || state->is_applied_guessed || earlier.is_applied_guessed ||
      earlier.applied.position.index > index)
    return;
  state->applied.revision = std::max(state->applied.revision, earlier.applied.revision);
  if (earlier.applied.position.index == index) state->has_open_end = earlier.has_open_end;
}

}  // namespace

StatusOr<Copies> ReadCopies(const std::vector<std::string>& paths, const BackupChoice& backup,
                            const std::string& scratch) {
  Copies copies;
  for (const std::string& path : paths) {
    auto copy =
        std::make_unique<Remains>(path, fmt::format("{}/copy{}", scratch, copies.all.size()));
    RAFTKV_RETURN_IF_ERROR(store::MakeDirectory(copy->scratch));
    RAFTKV_RETURN_IF_ERROR(ReadCopy(backup, copy.get()));
    if (!copy->is_applied_current)
      RAFTKV_RETURN_IF_ERROR(GuessApplied(copy->log, copy->states.front().get()));
    RAFTKV_RETURN_IF_ERROR(ReadPublishedHistory(copy.get()));
    copy->reach = std::max(copy->log.last().index, copy->states.front()->applied.position.index);
    for (const auto& earlier : copies.all)
      RAFTKV_RETURN_IF_ERROR(CheckBelongTogether(*earlier, *copy));
    if (copies.log == nullptr || raft::IsBehind(copies.log->last(), copy->log.last()))
      copies.log = &copy->log;
    copies.all.push_back(std::move(copy));
  }
  for (const auto& copy : copies.all) {
    if (&copy->log == copies.log) continue;
    RAFTKV_ASSIGN_OR_RETURN(const bool fits, copies.log->FillFrom(copy->log));
    if (!fits) return ErrOtherHistory("the log of " + copy->path + " has other entries");
  }
  for (const auto& copy : copies.all) {
    DropReplacedEntries(copy.get(), copies.log);
    for (const auto& other : copies.all)
      LearnRevision(*other->states.front(), copy->states.front().get());
  }
  return copies;
}

}  // namespace raftkv::tools::dump
