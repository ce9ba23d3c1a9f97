#include "backup/verify.h"

#include <algorithm>
#include <string>
#include <utility>

namespace raftkv::backup {
namespace {

StatusOr<bool> HoldSameData(const store::KvStore& one, const store::KvStore& other) {
  const auto never = [] { return false; };
  RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash a, one.HashAt(0, never));
  RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash b, other.HashAt(0, never));
  return a.hash == b.hash && a.revision == b.revision && a.leases_hash == b.leases_hash &&
         a.compact_revision == b.compact_revision;
}

class Verification {
 public:
  Verification(Place* place, const Series& series, const RebuildOptions& options)
      : place_(place), series_(series), options_(options) {
    result_.survey.faults = FaultsOfOutline(*place, series);
  }

  StatusOr<Verified> Run() && {
    if (series_.is_locked()) return std::move(result_);
    for (const FullCopy& copy : series_.copies) {
      RAFTKV_RETURN_IF_ERROR(AdvanceTo({.index = copy.position.index}));
      RAFTKV_RETURN_IF_ERROR(TakeCopy(copy));
    }
    const std::optional<Latest>& latest = series_.latest;
    if (latest && is_going_ && at() <= latest->last_file.last) {
      RAFTKV_RETURN_IF_ERROR(AdvanceTo({.index = latest->last_file.last}));
      if (is_going_ && result_.state->state().revision() != latest->revision) {
        const bool has_mark = series_.mark_name.number > 0;
        AddFault(has_mark ? series_.mark_name.Path(series_.name) : LatestPath(series_.name),
                 "its revision is not the one that the changes lead to");
      }
    }
    RAFTKV_RETURN_IF_ERROR(AdvanceTo({}));
    return std::move(result_);
  }

 private:
  Index at() const { return result_.state->state().applied().position.index; }

  void AddFault(const std::string& path, const std::string& what) {
    result_.survey.faults.push_back(AboutFile(*place_, path, {Code::kCorruption, what}).message());
  }

  // Notes a fault of a file that the state at `index` needs to go on, and returns any other error.
  Status NoteFault(const Status& status, Index index) {
    if (!IsFaultOfFile(status)) return status;
    if (status.code() == Code::kNotFound) {
      // The retention deletes a copy before the changes after it.
      RAFTKV_ASSIGN_OR_RETURN(const std::vector<FullCopy> copies, ListCopies(place_, series_.name));
      if (!copies.empty() && copies.front().position.index > index) {
        result_.survey.spans.clear();
        result_.state.reset();
        is_going_ = false;
        return Status::Ok();
      }
    }
    std::vector<std::string>& faults = result_.survey.faults;
    if (std::ranges::count(faults, status.message()) == 0) faults.push_back(status.message());
    return Status::Ok();
  }

  Status AdvanceTo(const Target& target) {
    if (!is_going_) return Status::Ok();
    const Status status = result_.state->AdvanceTo(target);
    result_.survey.spans.back().to = result_.state->last_moment();
    is_going_ = status.ok();
    return NoteFault(status, at());
  }

  Status TakeCopy(const FullCopy& copy) {
    RebuildOptions options = options_;
    options.directory += "." + std::to_string(copy.position.index.value());
    StatusOr<std::unique_ptr<RebuiltState>> loaded =
        RebuiltState::Load(place_, &series_, copy, options);
    if (!loaded.ok()) return NoteFault(loaded.status(), copy.position.index);
    if (is_going_) {
      RAFTKV_ASSIGN_OR_RETURN(is_going_, HoldSameData(result_.state->state(), (*loaded)->state()));
      ++result_.copies_compared;
      if (!is_going_) {
        AddFault(copy.Path(series_.name), "its data is not what the files before it lead to");
      }
    }
    result_.state = *std::move(loaded);
    if (!std::exchange(is_going_, true)) {
      result_.survey.spans.push_back({result_.state->moment(), result_.state->last_moment()});
    }
    return Status::Ok();
  }

  Place* const place_;
  const Series& series_;
  const RebuildOptions& options_;
  Verified result_;
  bool is_going_ = false;  // the state can be advanced, and the last span grows with it
};

}  // namespace

StatusOr<Verified> VerifySeries(Place* place, const Series& series, const RebuildOptions& options) {
  Series listed = series;
  for (int tries = 0; tries < 10; ++tries) {
    RAFTKV_ASSIGN_OR_RETURN(Verified verified, Verification(place, listed, options).Run());
    if (verified.survey.faults.empty() && verified.state != nullptr) return verified;
    RAFTKV_ASSIGN_OR_RETURN(listed, ReadSeries(place, series.name));
    verified.has_expired = !listed.HasOrHadCopy();
    if (!verified.survey.faults.empty()) return verified;
  }
  return Status(Code::kUnavailable,
                "its files expire faster than they can be read; use a longer --backup-retention");
}

}  // namespace raftkv::backup
