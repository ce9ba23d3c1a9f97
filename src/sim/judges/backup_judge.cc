#include "sim/judges/backup_judge.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "backup/format.h"

namespace raftkv::sim {
namespace {

std::optional<backup::ChangesFile> ChangesFileAt(const std::string& path) {
  return backup::ChangesFile::Parse(path.substr(path.rfind('/') + 1));
}

}  // namespace

void BackupJudge::OnWriting(const std::string& path, const std::string& bytes) const {
  const std::optional<backup::ChangesFile> file = ChangesFileAt(path);
  if (!file) return;
  const StatusOr<backup::Changes> changes = backup::DecodeChanges(*file, bytes);
  if (!changes.ok()) throw Violation(path + " can't be read: " + changes.status().message());
  for (const Entry& entry : changes->entries) {
    if (checker_->IsCommitted(entry)) continue;
    throw Violation(fmt::format("the backup gets the entry {}@{}, which is not committed",
                                entry.index.value(), entry.term.value()));
  }
}

void BackupJudge::OnStored(const std::string& path) {
  const std::optional<backup::ChangesFile> file = ChangesFileAt(path);
  if (!file) return;
  Index& end = ends_.try_emplace(path.substr(0, path.find('/')), file->last).first->second;
  if (file->first > end + 1) {
    throw Violation(fmt::format("the backup has a gap between the entries {} and {}", end.value(),
                                file->first.value()));
  }
  end = std::max(end, file->last);
}

bool BackupJudge::CanContinue(const Shipping& member) const {
  return std::ranges::any_of(ends_, [&member](const auto& series) {
    return series.second >= member.log_first && series.second <= member.applied;
  });
}

void BackupJudge::OnShipped(const std::string& series, const Shipping& member) const {
  const Index command = checker_->LastCommand(member.applied);
  const auto end = ends_.find(series);
  // A new series begins with the last command only if the log still has it.
  if (end == ends_.end() ? command < member.log_first : command <= end->second) return;
  throw Violation(
      fmt::format("the backup is called complete, but lacks the entry {}", command.value()));
}

}  // namespace raftkv::sim
