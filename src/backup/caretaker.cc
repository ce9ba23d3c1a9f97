#include "backup/caretaker.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <ranges>
#include <utility>

#include "backup/retention.h"

namespace raftkv::backup {

StatusOr<ReadBackResult> Caretaker::Check(const std::string& series, bool has_new_copy,
                                          int64_t now_ms) {
  is_whole_ = false;
  now_ms_ = now_ms;
  if (series != own_.name) merged_to_ = Index();
  RAFTKV_ASSIGN_OR_RETURN(own_, ReadSeries(place_, series));
  // The next mark mends that, so it needs no copy.
  if (!own_.copies.empty()) RAFTKV_RETURN_IF_ERROR(own_.latest_fault);
  if (has_new_copy && !own_.copies.empty()) read_back_.Forget(own_.copies.back().Path(series));
  RAFTKV_ASSIGN_OR_RETURN(ReadBackResult result, read_back_.CheckNewest(own_, now_ms));
  is_whole_ = result.damage.ok();
  return result;
}

StatusOr<std::vector<ForeignSeries>> Caretaker::LookAtOthers() {
  if (!place_->is_bucket() ||
      std::cmp_greater_equal(std::abs(now_ms_ - others_read_ms_), options_.check_every_ms)) {
    others_.clear();
    others_read_ms_ = now_ms_;
  }
  RAFTKV_ASSIGN_OR_RETURN(others_, ReadOtherOutlines(place_, own_.name, others_));
  return FindForeignSeries(own_, others_);
}

Status Caretaker::DeleteNeedless() {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<MarkName> marks, ListMarks(place_, own_.name));
  std::vector<std::string> paths;
  const int64_t settled_ms = now_ms_ - static_cast<int64_t>(options_.grace_ms);
  // A bucket may not list its newest marks to others yet, so they need the ones before.
  const auto is_unsettled = [&](const MarkName& mark) {
    return place_->is_bucket() && mark.time_ms > settled_ms;
  };
  for (const MarkName& mark :
       marks | std::views::drop_while(is_unsettled) | std::views::drop(kMarksKept)) {
    paths.push_back(mark.Path(own_.name));
  }
  if (is_whole_) {
    for (const auto& file : CoveredFiles(own_.changes, read_back_.IntactSince(own_, settled_ms))) {
      paths.push_back(file.Path(own_.name));
    }
  }
  return place_->RemoveMany(paths);
}

Status Caretaker::Delete(const std::set<std::string>& seen) {
  if (std::cmp_greater_equal(std::abs(now_ms_ - refused_ms_), options_.check_every_ms)) {
    // A bucket may protect young files on purpose. Only files past the retention must go.
    const Status deleted = DeleteNeedless();
    if (deleted.code() == Code::kPermissionDenied) refused_ms_ = now_ms_;
    if (deleted.code() != Code::kPermissionDenied) RAFTKV_RETURN_IF_ERROR(deleted);
  }
  if (!is_whole_) return Status::Ok();
  const auto is_intact = [this](const FullCopy& copy) {
    return read_back_.IsIntact(own_, copy, now_ms_);
  };
  return DeleteExpired(place_, own_, others_, {options_.retention_ms, is_intact, seen});
}

Status Caretaker::Merge() {
  if (!is_whole_) return Status::Ok();
  std::vector<ChangesFile> chain =
      ChainAfter(read_back_.IntactSince(own_, now_ms_),
                 std::max(merged_to_, own_.copies.back().position.index));
  // The shipper and the next leader read the last file, so that stays small.
  if (!chain.empty()) chain.pop_back();
  const StatusOr<Index> done =
      MergeSmallFiles(place_, own_.name, chain, options_.merging, on_read_);
  if (done.ok()) merged_to_ = std::max(merged_to_, *done);
  if (IsFaultOfFile(done.status())) {
    for (const ChangesFile& file : chain) read_back_.Forget(file.Path(own_.name));
  }
  return done.status();
}

Status TryWriting(Place* place, const std::string& series, uint64_t random) {
  const std::string path = fmt::format("{}/{:016x}", TrialsFolder(series), random);
  RAFTKV_RETURN_IF_ERROR(WriteWhole(place, path, "A member checks that it can write here.\n"));
  const Status removed = place->Remove(path);
  return removed.code() == Code::kPermissionDenied ? Status::Ok() : removed;
}

}  // namespace raftkv::backup
