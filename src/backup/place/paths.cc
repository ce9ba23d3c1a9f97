#include "backup/place/paths.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>

namespace raftkv::backup {

bool IsPlaceName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && std::ranges::all_of(name, [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  });
}

Status CheckPlacePath(const std::string& path) {
  const std::vector<std::string> parts = absl::StrSplit(path, '/');
  if (std::ranges::all_of(parts, IsPlaceName)) return Status::Ok();
  return InvalidArgument("'" + path + "' is not a path that a backup can have");
}

Status CheckPlaceFolder(const std::string& folder) {
  return folder.empty() ? Status::Ok() : CheckPlacePath(folder);
}

void RunningUploads::Add(const std::string& name) {
  const std::lock_guard lock(mutex_);
  names_.insert(name);
}

void RunningUploads::Remove(const std::string& name) {
  const std::lock_guard lock(mutex_);
  names_.extract(name);
}

bool RunningUploads::Has(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  return names_.contains(name);
}

}  // namespace raftkv::backup
