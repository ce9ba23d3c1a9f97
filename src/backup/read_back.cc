#include "backup/read_back.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "common/errors/reason.h"

namespace raftkv::backup {

Status ReadBack::Read(const Series& series, const FullCopy& copy) {
  return ReadFullCopy(place_, series.name, copy, nullptr, on_read_);
}

Status ReadBack::Read(const Series& series, const ChangesFile& file) {
  RAFTKV_RETURN_IF_ERROR(on_read_(file.stored.bytes));
  return ReadChanges(place_, series.name, file).status();
}

template <typename File>
StatusOr<const ReadBack::Record*> ReadBack::Check(const Series& series, const File& file,
                                                  int64_t now_ms) {
  const std::string path = file.Path(series.name);
  const auto known = records_.find(path);
  if (known != records_.end() && std::abs(now_ms - known->second.last_ms) < again_after_ms_) {
    return &known->second;
  }
  Status read = Read(series, file);
  // The folder could just be listed, so an error of the disk is about this file.
  const bool is_bad_sector = read.code() == Code::kIoError && !place_->is_bucket();
  if (!read.ok() && !IsFaultOfFile(read) && !is_bad_sector) return read;
  const int64_t first_ms = known == records_.end() ? now_ms : known->second.first_ms;
  return &(records_[path] = {file.stored, first_ms, now_ms, std::move(read)});
}

StatusOr<ReadBackResult> ReadBack::CheckStretch(const Series& series, const FullCopy& copy,
                                                Index end, int64_t now_ms) {
  RAFTKV_ASSIGN_OR_RETURN(const Record* record, Check(series, copy, now_ms));
  if (!record->fault.ok()) return ReadBackResult{.damage = record->fault};
  ReadBackResult result{.read_ms = record->last_ms};
  std::vector<ChangesFile> usable = series.changes;
  for (Index at = copy.position.index; at < end;) {
    const std::vector<ChangesFile> chain = ChainAfter(usable, at);
    if (chain.empty()) {
      if (result.damage.ok()) result.damage = ErrMissingAfter(*place_, series, at);
      break;
    }
    for (const ChangesFile& file : chain) {
      if (at >= end) break;
      RAFTKV_ASSIGN_OR_RETURN(record, Check(series, file, now_ms));
      result.damage = record->fault;
      if (!result.damage.ok()) {
        // Other files may have the same entries.
        std::erase_if(usable, [&](const ChangesFile& each) { return each.Name() == file.Name(); });
        break;
      }
      result.read_ms = std::min(result.read_ms, record->last_ms);
      at = file.last;
    }
  }
  return result;
}

// Also forgets files that have changed, and those that were missing but are listed again.
void ReadBack::ForgetUnlisted(const Series& series) {
  std::map<std::string, Record> kept;
  const auto keep = [&](const auto& file) {
    auto record = records_.extract(file.Path(series.name));
    if (record && record.mapped().stored == file.stored &&
        record.mapped().fault.code() != Code::kNotFound) {
      kept.insert(std::move(record));
    }
  };
  std::ranges::for_each(series.copies, keep);
  std::ranges::for_each(series.changes, keep);
  records_ = std::move(kept);
}

StatusOr<ReadBackResult> ReadBack::CheckNewest(const Series& series, int64_t now_ms) {
  // An older file that has changed since it was read does not wait for its turn.
  std::set<std::string> were_read;
  for (const auto& [path, record] : records_) were_read.insert(path);
  ForgetUnlisted(series);
  const auto check_changed = [&](const auto& files) -> Status {
    for (const auto& file : files) {
      const std::string path = file.Path(series.name);
      if (!were_read.contains(path) || records_.contains(path) || file.stored.is_archived) continue;
      RAFTKV_RETURN_IF_ERROR(Check(series, file, now_ms).status());
    }
    return Status::Ok();
  };
  if (series.copies.empty()) {
    return ReadBackResult{AboutFile(*place_, CopiesFolder(series.name), {Code::kNotFound, ""})};
  }
  RAFTKV_ASSIGN_OR_RETURN(ReadBackResult result,
                          CheckStretch(series, series.copies.back(), series.end(), now_ms));
  RAFTKV_RETURN_IF_ERROR(check_changed(series.copies));
  RAFTKV_RETURN_IF_ERROR(check_changed(series.changes));
  result.older_damage = OlderDamage(series);
  return result;
}

Status ReadBack::CheckOlder(const Series& series, int64_t now_ms) {
  const int64_t period = now_ms / again_after_ms_;
  if (series.copies.size() < 2 || period == period_) return Status::Ok();
  const auto last_read_ms = [&](const FullCopy& copy) {
    const auto record = records_.find(copy.Path(series.name));
    return record == records_.end() ? 0 : record->second.last_ms;
  };
  const auto copy =
      std::ranges::min_element(series.copies.begin(), series.copies.end() - 1, {}, last_read_ms);
  const Index end = std::min((copy + 1)->position.index, series.end());
  RAFTKV_RETURN_IF_ERROR(CheckStretch(series, *copy, end, now_ms).status());
  period_ = period;
  return Status::Ok();
}

Status ReadBack::OlderDamage(const Series& series) const {
  const auto is_damaged = [&](const auto& file) {
    const auto record = records_.find(file.Path(series.name));
    return record != records_.end() && record->second.is_damaged();
  };
  const auto copy = std::find_if(series.copies.begin(), series.copies.end() - 1, is_damaged);
  if (copy != series.copies.end() - 1) return records_.at(copy->Path(series.name)).fault;
  Series usable = series;
  std::erase_if(usable.changes, is_damaged);
  const Index reach = usable.Reach(series.copies.front().position.index);
  if (reach >= std::min(series.copies.back().position.index, series.end())) return Status::Ok();
  for (const ChangesFile& file : series.changes) {
    if (file.Has(reach + 1)) return records_.at(file.Path(series.name)).fault;
  }
  return ErrMissingAfter(*place_, series, reach);
}

std::vector<ChangesFile> ReadBack::IntactSince(const Series& series, int64_t time_ms) const {
  std::vector<ChangesFile> intact;
  for (const ChangesFile& file : series.changes) {
    const auto found = records_.find(file.Path(series.name));
    if (found == records_.end()) continue;
    if (found->second.fault.ok() && found->second.first_ms <= time_ms) intact.push_back(file);
  }
  return intact;
}

bool ReadBack::IsIntact(const Series& series, const FullCopy& copy, int64_t now_ms) {
  const StatusOr<const Record*> record = Check(series, copy, now_ms);
  return record.ok() && !(*record)->is_damaged();
}

// People archive older files on purpose, and can get them back.
bool ReadBack::Record::is_damaged() const {
  return !fault.ok() && fault.reason() != Reason::kArchivedFile;
}

}  // namespace raftkv::backup
