#include "server/node/backup_disk.h"

#include <absl/strings/match.h>
#include <mntent.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <map>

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
// them, because a dead network disk would hang. The value says whether it is a bind mount.
std::map<std::string, bool> MountPointsAbove(const std::string& directory, const char* table) {
  std::map<std::string, bool> points;
  FILE* const file = setmntent(table, "re");
  if (file == nullptr) return points;
  std::array<char, 8192> line{};
  for (mntent entry{}; getmntent_r(file, &entry, line.data(), line.size()) != nullptr;) {
    const std::filesystem::path point = std::filesystem::path(entry.mnt_dir) / "";
    if (point.has_relative_path() && (directory + "/").starts_with(point.native()))
      points[point.parent_path()] =
          hasmntopt(&entry, "bind") != nullptr || hasmntopt(&entry, "rbind") != nullptr;
  }
  endmntent(file);
  return points;
}

// systemd's ReadWritePaths= puts even a bare mount point into the table of mounts.
bool IsOtherDiskThanParent(const std::filesystem::path& point) {
  struct stat own = {}, parent = {};
  return stat(point.c_str(), &own) == 0 && stat(point.parent_path().c_str(), &parent) == 0 &&
         own.st_dev != parent.st_dev;
}

}  // namespace

Status CheckBackupDisk(std::string place) {
  if (absl::StartsWithIgnoreCase(place, "s3:")) return Status::Ok();
  if (absl::StartsWithIgnoreCase(place, "file://")) place.erase(0, place.find("//") + 2);
  const std::filesystem::path directory = WithoutLinks(place);
  const std::map<std::string, bool> mounted = MountPointsAbove(directory, "/proc/self/mounts");
  for (const auto& [point, is_bind] : MountPointsAbove(directory, "/etc/fstab")) {
    if (mounted.contains(point) && (is_bind || IsOtherDiskThanParent(point))) continue;
    return {Code::kUnavailable,
            "the backup's disk " + point + " is in /etc/fstab, but not mounted; mount it"};
  }
  std::error_code error;
  if (!std::filesystem::exists(directory, error) && !error) {
    // A container's volume may be on the same device, but under systemd that proves nothing.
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
