#include "backup/changes_reader.h"

#include <algorithm>
#include <utility>

namespace raftkv::backup {
namespace {

constexpr size_t kFetchThreads = 64;
// More than threads, so that one slow answer does not leave the others idle.
constexpr size_t kFetchesMax = 4 * kFetchThreads;
constexpr uint64_t kFetchedBytesMax = 32 << 20;

}  // namespace

void ChangesReader::FetchAhead() {
  if (window_ > 1 && threads_ == nullptr) {
    threads_ = std::make_unique<WorkerPool>(kFetchThreads, "backup-fetch");
  }
  uint64_t bytes = 0;
  for (const Fetch& fetch : fetches_) bytes += fetch.file.stored.bytes;
  for (; !planned_.empty() && fetches_.size() < window_ && bytes < kFetchedBytesMax;
       planned_.pop_front()) {
    const auto task = std::make_shared<std::packaged_task<StatusOr<std::string>()>>(
        [place = place_, path = planned_.front().Path(series_->name)] {
          return ReadWhole(place, path, kChangesFileBytesMax);
        });
    fetches_.push_back({planned_.front(), task->get_future()});
    bytes += planned_.front().stored.bytes;
    if (threads_ == nullptr) {
      (*task)();
    } else {
      threads_->Post([task] { (*task)(); });
    }
  }
  if (place_->is_bucket()) window_ = std::min(window_ + 1, kFetchesMax);
}

StatusOr<Changes> ChangesReader::Decode(const ChangesFile& file, const StatusOr<std::string>& bytes,
                                        LogPosition at) {
  bytes_read_ += file.stored.bytes;
  StatusOr<Changes> changes = bytes.ok() ? DecodeChanges(file, *bytes) : bytes.status();
  if (changes.ok() && changes->entries[at.index + 1 - file.first].term < at.term) {
    changes = Status(Code::kCorruption, "it does not continue the files before it");
  }
  if (!changes.ok()) return AboutFile(*place_, file.Path(series_->name), changes.status());
  return changes;
}

StatusOr<Changes> ChangesReader::ReadListed(LogPosition at) {
  const Index wanted = at.index + 1;
  const bool is_planned = fetches_.empty() ? !planned_.empty() && planned_.front().Has(wanted)
                                           : fetches_.front().file.Has(wanted);
  if (!is_planned) {
    const std::vector<ChangesFile> chain = ChainAfter(series_->changes, at.index);
    planned_.assign(chain.begin(), chain.end());
    fetches_.clear();
    window_ = 1;
  }
  FetchAhead();
  if (fetches_.empty()) return ErrMissingAfter(*place_, *series_, at.index);
  Fetch fetch = std::move(fetches_.front());
  fetches_.pop_front();
  StatusOr<Changes> changes = Decode(fetch.file, fetch.bytes.get(), at);
  if (changes.ok() || !IsFaultOfFile(changes.status())) return changes;
  for (const ChangesFile& file : series_->changes) {
    if (!file.Has(wanted) || file.Name() == fetch.file.Name()) continue;
    StatusOr<Changes> other =
        Decode(file, ReadWhole(place_, file.Path(series_->name), kChangesFileBytesMax), at);
    if (other.ok() || !IsFaultOfFile(other.status())) return other;
  }
  return changes;
}

StatusOr<Changes> ChangesReader::ReadAfter(LogPosition at) {
  StatusOr<Changes> changes = ReadListed(at);
  if (changes.status().code() != Code::kNotFound) return changes;
  // The cluster may have merged the file into another.
  RAFTKV_ASSIGN_OR_RETURN(std::vector<ChangesFile> files, ListChanges(place_, series_->name));
  if (ChainAfter(files, at.index).empty()) return changes;
  series_->changes = std::move(files);
  return ReadListed(at);
}

}  // namespace raftkv::backup
