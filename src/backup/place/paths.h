// Checks the paths of files in a place, and keeps track of those that are being written.
#pragma once

#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::backup {

// Returns whether `name` may be a part of a path. Listings leave out all other names.
bool IsPlaceName(std::string_view name);

Status CheckPlacePath(const std::string& path);
// Also allows "", for the top of the place.
Status CheckPlaceFolder(const std::string& folder);

// Holds the names of a place's own uploads, which RemoveUnfinished must spare. Thread-safe.
class RunningUploads {
 public:
  void Add(const std::string& name);
  void Remove(const std::string& name);
  bool Has(const std::string& name) const;

 private:
  mutable std::mutex mutex_;
  std::multiset<std::string> names_;
};

// Returns the error of an Upload that is used after Finish has succeeded.
inline Status ErrUploadFinished() { return {Code::kInternal, "the upload is already finished"}; }

}  // namespace raftkv::backup
