#include "server/node/backup_disk.h"

#include <absl/strings/match.h>
#include <mntent.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "datadir/new_directory.h"

namespace raftkv::server {
namespace {

std::filesystem::path WithoutLinks(const std::string& path) {
  std::error_code error;
  const auto absolute = std::filesystem::absolute(path, error);
  const auto resolved = std::filesystem::weakly_canonical(absolute, error);
  return ((error ? absolute : resolved) / "").parent_path();
}

// Returns the mount points in `table` at or above `directory`, except the root. It touches none of
// them, because a dead network disk would hang.
std::set<std::string> MountPointsAbove(const std::string& directory, const char* table) {
  std::set<std::string> points;
  FILE* const file = setmntent(table, "re");
  if (file == nullptr) return points;
  std::array<char, 8192> line{};
  for (mntent entry{}; getmntent_r(file, &entry, line.data(), line.size()) != nullptr;) {
    const std::filesystem::path point = std::filesystem::path(entry.mnt_dir) / "";
    if (point.has_relative_path() && (directory + "/").starts_with(point.native()))
      points.insert(point.parent_path());
  }
  endmntent(file);
  return points;
}

}  // namespace

Status CheckBackupDisk(std::string place) {
  if (absl::StartsWithIgnoreCase(place, "s3:")) return Status::Ok();
  if (absl::StartsWithIgnoreCase(place, "file://")) place.erase(0, place.find("//") + 2);
  const std::filesystem::path directory = WithoutLinks(place);
  const std::set<std::string> mounted = MountPointsAbove(directory, "/proc/self/mounts");
  for (const std::string& point : MountPointsAbove(directory, "/etc/fstab")) {
    if (mounted.contains(point)) continue;
    return {Code::kUnavailable,
            "the backup's disk " + point + " is in /etc/fstab, but not mounted; mount it"};
  }
  std::error_code error;
  if (!std::filesystem::exists(directory, error) && !error) {
    // systemd's ReadWritePaths= makes even a bare mount point look mounted.
    const bool is_service = std::getenv("NOTIFY_SOCKET") != nullptr;
    if (!is_service && mounted.contains(directory.parent_path()) &&
        datadir::MakePrivateDirectory(directory).ok())
      return Status::Ok();
    return {Code::kUnavailable, "the backup directory " + place +
                                    " does not exist. Mount its disk, or create the directory if "
                                    "this is the cluster's first start"};
  }
  if (std::filesystem::is_empty(directory, error) && access(directory.c_str(), W_OK) != 0) {
    return {Code::kUnavailable,
            "the backup directory " + place +
                " is empty, and this user can't write to it. Mount its disk, or correct its owner"};
  }
  return Status::Ok();
}

}  // namespace raftkv::server
