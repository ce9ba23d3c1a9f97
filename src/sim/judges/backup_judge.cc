#include "sim/judges/backup_judge.h"

#include <fmt/core.h>

#include <algorithm>

#include "backup/format.h"

namespace raftkv::sim {
namespace {

std::string SeriesOf(const std::string& path) { return path.substr(0, path.find('/')); }

template <typename File>
std::optional<File> ParsePath(const std::string& path) {
  return File::Parse(path.substr(path.rfind('/') + 1));
}

Status ErrStorageFails() { return {Code::kUnavailable, "no response"}; }

}  // namespace

BackupJudge::BackupJudge(World* world)
    : world_(world),
      place_({[this] { return !is_reachable_ || Fails(3) ? ErrStorageFails() : Status::Ok(); },
              std::bind_front(&BackupJudge::FinishUpload, this),
              std::bind_front(&BackupJudge::OnRemoved, this)}) {}

bool BackupJudge::Fails(uint64_t percent) const { return world_->Strikes(Fault::kBackup, percent); }

// An upload that fails may have taken effect, or may do so much later.
Status BackupJudge::FinishUpload(const std::string& path, const std::string& bytes) {
  if (world_->running->node.disk().dead() || !is_reachable_) return ErrStorageFails();
  if (world_->plan().has_old_copies) {
    CheckOwner(path);
    place_.Put(path, bytes);
    return Status::Ok();
  }
  CheckUpload(*world_->running, path, bytes);
  if (!Fails(10)) {
    Store(path, bytes);
    return Status::Ok();
  }
  Rng& rng = world_->RngOf(Fault::kBackup);
  const uint64_t fate = rng.Below(3);
  if (fate == 0) Store(path, bytes);
  if (fate == 1) world_->At(rng.Below(5 * kSecond), [this, path, bytes] { Store(path, bytes); });
  return ErrStorageFails();
}

void BackupJudge::CheckUpload(const Host& host, const std::string& path, const std::string& bytes) {
  if (world_->is_traced()) world_->Trace(host.name() + " uploads " + path);
  const Checker& checker = host.cluster()->checker;
  const raft::Core& core = host.node.core();
  const std::set<NodeId>& voters = core.membership().voters;
  // If all voters are new, this member needs a note from the former leader to know that it is no clone.
  // A member that has just started may not have received one.
  const auto may_know = [&](const Series& other) {
    return world_->now() - host.runs_since > 2 * kSecond ||
           std::ranges::find_first_of(voters, other.voters) != voters.end();
  };
  const auto continues = [&](const auto& other) {
    return may_know(other.second) && other.second.history == host.history_id() &&
           other.second.site == host.site() && other.second.had_copy &&
           other.second.end >= core.first_index() && other.second.end <= core.applied();
  };
  if (!series_.contains(SeriesOf(path)) && std::ranges::any_of(series_, continues)) {
    throw Violation(host.name() + " begins a new series, although its log continues one");
  }
  Series& series =
      series_.try_emplace(SeriesOf(path), Series{host.cluster(), host.history_id(), host.site()})
          .first->second;
  if (series.cluster != host.cluster()) throw Violation("histories mix in the backup: " + path);
  if (const auto file = ParsePath<backup::ChangesFile>(path)) {
    const StatusOr<backup::Changes> changes = backup::DecodeChanges(*file, bytes);
    if (!changes.ok()) throw Violation(path + " can't be read: " + changes.status().message());
    for (const Entry& entry : changes->entries) {
      if (checker.IsCommitted(entry)) continue;
      throw Violation(fmt::format("the backup gets the entry {}@{}, which is not committed",
                                  entry.index.value(), entry.term.value()));
    }
  } else if (const auto mark = ParsePath<backup::MarkName>(path)) {
    series.voters = voters;
    const Index command = checker.LastCommand(mark->index);
    // A new series begins with the last command only if the log still has it.
    if (series.end.none() ? command < core.first_index() : command <= series.end) return;
    throw Violation(
        fmt::format("the backup is called complete, but lacks the entry {}", command.value()));
  }
}

void BackupJudge::Store(const std::string& path, const std::string& bytes) {
  place_.Put(path, bytes);
  Series& series = series_.at(SeriesOf(path));
  if (const auto file = ParsePath<backup::ChangesFile>(path)) {
    if (!series.end.none() && file->first > series.end + 1) {
      throw Violation(fmt::format("the backup has a gap between the entries {} and {}",
                                  series.end.value(), file->first.value()));
    }
    series.end = std::max(series.end, file->last);
    series.changes[path] = {file->first, file->last};
  } else if (const auto copy = ParsePath<backup::FullCopy>(path)) {
    world_->Count(Job::kFullBackup);
    series.copies[path] = copy->position.index;
    series.had_copy = true;
  } else if (const auto mark = ParsePath<backup::MarkName>(path); mark && series.begin.none()) {
    series.begin = mark->index;
  }
  const uint64_t last = series.cluster->checker.LastWrite(series.Reach());
  ever_last_.insert(last);
  if (last > series.last_write) last_shipped_[series.cluster->site] = series.last_write = last;
}

Index BackupJudge::Series::Reach() const {
  if (copies.empty()) return {};
  Index reach = copies.rbegin()->second;
  for (const auto& [path, entries] : changes) {
    if (entries.first <= reach + 1) reach = std::max(reach, entries.second);
  }
  return reach;
}

bool BackupJudge::CanRestore(uint64_t write) const {
  return write == 0 || std::ranges::any_of(series_, [write](const auto& each) {
           const auto& writes = each.second.cluster->checker.writes();
           return writes.contains(write) && writes.at(write).index <= each.second.Reach();
         });
}

void BackupJudge::CheckOwner(const std::string& path) {
  const Host& host = *world_->running;
  if (sites_.try_emplace(SeriesOf(path), host.site()).first->second != host.site())
    throw Violation(host.name() + " changes the backup of another site: " + path);
}

void BackupJudge::OnRemoved(const std::string& path) {
  if (world_->plan().has_old_copies) return CheckOwner(path);
  Series& own = series_.at(SeriesOf(path));
  if (own.changes.erase(path) + own.copies.erase(path) == 0) return;
  world_->Count(Job::kBackupDeletion);
  for (const auto& [name, series] : series_) {
    if (CanRestore(series.last_write)) continue;
    throw Violation(fmt::format("{} deletes the last backup of write {}: {}",
                                world_->running->name(), series.last_write, path));
  }
}

void BackupJudge::OnCut(const Host& host, Index index) const {
  if (!world_->plan().has_backup) return;
  Index end;
  for (const auto& [name, series] : series_) {
    if (series.cluster == host.cluster()) end = std::max({end, series.begin, series.end});
  }
  if (!end.none() && host.cluster()->checker.LastCommand(index) > end) {
    throw Violation(fmt::format("{} deletes its log up to {}, but the backup ends at {}",
                                host.name(), index.value(), end.value()));
  }
}

void BackupJudge::OnRestored(const Host& host, uint64_t last_write) const {
  world_->Count(Event::kRestored);
  if (!ever_last_.contains(last_write))
    throw Violation(host.name() + " has restored a state with which no backup ended");
}

bool BackupJudge::HasEverySeriesHadCopy() const {
  return std::ranges::all_of(series_, [](const auto& each) { return each.second.had_copy; });
}

bool BackupJudge::IsBehind(const Cluster& cluster) const {
  const Index last = cluster.checker.LastCommand(cluster.checker.committed());
  return world_->plan().has_backup && std::ranges::none_of(series_, [&](const auto& each) {
           return each.second.cluster == &cluster && each.second.Reach() >= last;
         });
}

}  // namespace raftkv::sim
