#include "backup/place/recent_files.h"

#include <algorithm>
#include <set>

namespace raftkv::backup {
namespace {

// A change is kept even after a listing has shown it, because the next may come from another replica.
constexpr auto kListingLagMax = std::chrono::minutes(5);
constexpr auto kConfirmationLasts = std::chrono::seconds(10);

}  // namespace

void RecentFiles::Note(const std::string& path, bool exists) {
  const Clock::time_point now = Clock::now();
  const MutexLock lock(&mutex_);
  changes_[path] = {.exists = exists, .at = now};
  if (now < next_expiry_) return;
  next_expiry_ = now + std::chrono::minutes(1);
  std::erase_if(changes_,
                [now](const auto& each) { return now - each.second.at > kListingLagMax; });
}

RecentFiles::Changes RecentFiles::Before(Clock::time_point listed_at,
                                         const std::string& prefix) const {
  const MutexLock lock(&mutex_);
  Changes found;
  for (auto it = changes_.lower_bound(prefix);
       it != changes_.end() && it->first.starts_with(prefix); ++it) {
    if (it->second.at <= listed_at) found.insert(found.end(), *it);
  }
  return found;
}

StatusOr<std::optional<uint64_t>> RecentFiles::Confirm(const std::string& path,
                                                       const Change& change) {
  if (change.confirmed_at && Clock::now() - *change.confirmed_at < kConfirmationLasts) {
    return change.exists ? std::optional(change.bytes) : std::nullopt;
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<uint64_t> bytes, size_of_(path));
  const MutexLock lock(&mutex_);
  const auto kept = changes_.find(path);
  if (kept == changes_.end() || kept->second.at != change.at) return bytes;
  if (bytes.has_value() == change.exists) {
    kept->second.confirmed_at = Clock::now();
    kept->second.bytes = bytes.value_or(0);
  } else {
    changes_.erase(kept);  // The listing was right: somebody else has changed the file since.
  }
  return bytes;
}

StatusOr<std::vector<StoredFile>> RecentFiles::Correct(std::vector<StoredFile> files,
                                                       const std::string& folder,
                                                       const std::string& after, size_t count,
                                                       Clock::time_point listed_at) {
  const std::string prefix = folder.empty() ? "" : folder + "/";
  // A listing that is cut off says nothing about the names after its last.
  const std::string last = !files.empty() && files.size() >= count ? files.back().name : "";
  for (const auto& [path, change] : Before(listed_at, prefix)) {
    const std::string name = path.substr(prefix.size());
    if (name.contains('/') || name <= after || (!last.empty() && name > last)) continue;
    const auto at = std::ranges::lower_bound(files, name, {}, &StoredFile::name);
    const bool is_listed = at != files.end() && at->name == name;
    if (is_listed == change.exists || std::cmp_greater_equal(at - files.begin(), count)) continue;
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<uint64_t> bytes, Confirm(path, change));
    if (bytes && !is_listed) files.insert(at, {.name = name, .bytes = *bytes});
    if (!bytes && is_listed) files.erase(at);
  }
  if (files.size() > count) files.resize(count);
  return files;
}

StatusOr<std::vector<std::string>> RecentFiles::CorrectFolders(std::vector<std::string> folders,
                                                               Clock::time_point listed_at) {
  std::set<std::string> all(folders.begin(), folders.end());
  for (const auto& [path, change] : Before(listed_at, "")) {
    const std::string top = path.substr(0, path.find('/'));
    if (!change.exists || top == path || all.contains(top)) continue;
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<uint64_t> bytes, Confirm(path, change));
    if (bytes) all.insert(top);
  }
  folders.assign(all.begin(), all.end());
  return folders;
}

}  // namespace raftkv::backup
