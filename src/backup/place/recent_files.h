// Corrects a store's listings by what this process has just written and removed.
//
// Some stores, such as Swift under load, list a change only seconds after it can be read. Where a
// listing contradicts a recent change, the file itself is asked. So a store whose listings are exact
// gets no further request, and a file that somebody else has removed is still found missing.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/place/place.h"
#include "common/machine/mutex.h"

namespace raftkv::backup {

// Paths are as in Place. Thread-safe.
class RecentFiles {
 public:
  using Clock = std::chrono::steady_clock;
  // Asks the store for a file's size, without a listing. Returns none if the file does not exist.
  using SizeOf = std::function<StatusOr<std::optional<uint64_t>>(const std::string& path)>;

  explicit RecentFiles(SizeOf size_of) : size_of_(std::move(size_of)) {}

  void OnWritten(const std::string& path) { Note(path, /*exists=*/true); }
  void OnRemoved(const std::string& path) { Note(path, /*exists=*/false); }

  // `files` are the first `count` of `folder` after the name `after`, from a listing that began at
  // `listed_at`.
  StatusOr<std::vector<StoredFile>> Correct(std::vector<StoredFile> files,
                                            const std::string& folder, const std::string& after,
                                            size_t count, Clock::time_point listed_at);
  // Adds the folders at the top that a listing lacks.
  StatusOr<std::vector<std::string>> CorrectFolders(std::vector<std::string> folders,
                                                    Clock::time_point listed_at);

 private:
  struct Change {
    bool exists = false;
    Clock::time_point at;
    std::optional<Clock::time_point> confirmed_at;
    uint64_t bytes = 0;  // known once it is confirmed
  };
  using Changes = std::map<std::string, Change>;  // by path

  void Note(const std::string& path, bool exists);
  // A listing can't be blamed for missing a change that came after it began.
  Changes Before(Clock::time_point listed_at, const std::string& prefix) const;
  // Returns the file's size, or none if it does not exist.
  StatusOr<std::optional<uint64_t>> Confirm(const std::string& path, const Change& change);

  const SizeOf size_of_;
  mutable Mutex mutex_;
  Changes changes_ RAFTKV_GUARDED_BY(mutex_);
  Clock::time_point next_expiry_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::backup
