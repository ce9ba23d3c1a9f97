#include "backup/place/directory_place.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <limits>
#include <utility>

#include "backup/place/paths.h"
#include "common/files/inodes.h"
#include "common/files/new_file.h"
#include "common/random_id.h"
#include "common/stop.h"

namespace raftkv::backup {
namespace {

// IsPlaceName refuses it, so no listing shows a file that is being written.
constexpr std::string_view kUnfinishedMark = "~unfinished-";
constexpr size_t kDiskStepBytes = 1 << 20;

class OpenFile {
 public:
  explicit OpenFile(int fd) : fd_(fd) {}
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile() {
    if (fd_ >= 0) close(fd_);
  }

  int fd() const { return fd_; }

 private:
  int fd_;
};

// Returns "" for a path without a slash.
std::string FolderAbove(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "" : path.substr(0, slash);
}

// Linux tells this since 5.8.
bool IsMountPoint(const std::string& path) {
  constexpr uint64_t kMountRoot = 0x2000;  // STATX_ATTR_MOUNT_ROOT, which older headers lack
  struct statx facts = {};
  return statx(AT_FDCWD, path.c_str(), 0, 0, &facts) == 0 &&
         (facts.stx_attributes & kMountRoot) != 0;
}

struct FolderEntry {
  std::string name;
  struct stat facts;
};

// What a place shares with its uploads, which may outlive it.
struct Directory {
  std::string root;
  uint64_t keep_free_bytes = 0;
  FreeBytesOf free_bytes;
  std::atomic<bool> is_cancelled = false;
  RunningUploads running;
  std::atomic<size_t> mount_point_size = 0;  // so much of `root` was a mount point

  std::string Full(const std::string& path) const {
    return path.empty() ? root : root + "/" + path;
  }

  Status CheckRoot() const {
    if (is_cancelled) return ErrStopRequested();
    struct stat facts;
    if (stat(root.c_str(), &facts) != 0) {
      if (errno != ENOENT) return SystemError("reach the backup directory " + root);
      return {Code::kUnavailable,
              "the backup directory " + root +
                  " does not exist; check its name, and that its disk is mounted"};
    }
    const std::string mount_point = root.substr(0, mount_point_size);
    if (!mount_point.empty() && !IsMountPoint(mount_point)) {
      return {Code::kUnavailable, "the backup's disk is no longer mounted at " + mount_point +
                                      "; mount it, or restart this member to do without it"};
    }
    if (S_ISDIR(facts.st_mode)) return Status::Ok();
    return InvalidArgument(root + " is not a directory; name a directory for the backup");
  }

  // Returns the error of the system call that just failed, or that of a missing root.
  Status Failure(const std::string& what) const {
    const bool is_full = errno == ENOSPC || errno == EDQUOT;
    const Status error = SystemError(what);
    RAFTKV_RETURN_IF_ERROR(CheckRoot());
    if (!is_full) return error;
    return {Code::kResourceExhausted, error.message() + "; make room on that disk"};
  }

  // Never makes the root.
  bool MakeFolders(const std::string& folder) const {
    if (folder.empty()) return true;
    return MakeFolders(FolderAbove(folder)) &&
           (mkdir(Full(folder).c_str(), 0700) == 0 || errno == EEXIST);
  }

  void RemoveEmptyFolders(std::string folder) const {
    while (!folder.empty() && (rmdir(Full(folder).c_str()) == 0 || errno == ENOENT)) {
      folder = FolderAbove(folder);
    }
  }

  // Returns the entries of `folder` whose names are `wanted`, by name.
  StatusOr<std::vector<FolderEntry>> Entries(
      const std::string& folder, const std::function<bool(const std::string&)>& wanted) const {
    const std::string path = Full(folder);
    std::vector<FolderEntry> entries;
    const auto close_folder = [](DIR* opened) { closedir(opened); };
    const std::unique_ptr<DIR, decltype(close_folder)> dir(opendir(path.c_str()), close_folder);
    if (dir == nullptr && errno != ENOENT && errno != ENOTDIR) return Failure("list " + path);
    while (dir != nullptr && !is_cancelled) {
      errno = 0;
      const dirent* next = readdir(dir.get());
      if (next == nullptr) {
        if (errno != 0) return Failure("list " + path);
        break;
      }
      FolderEntry entry{.name = next->d_name};
      if (!wanted(entry.name)) continue;
      if (fstatat(dirfd(dir.get()), next->d_name, &entry.facts, 0) == 0) {
        entries.push_back(std::move(entry));
      } else if (errno != ENOENT) {
        return Failure("look at " + path + "/" + entry.name);
      }
    }
    // Last, so that a root that went away meanwhile does not pass for an empty folder.
    RAFTKV_RETURN_IF_ERROR(CheckRoot());
    std::ranges::sort(entries, {}, &FolderEntry::name);
    return entries;
  }
};

class DirectoryUpload final : public Upload {
 public:
  DirectoryUpload(std::shared_ptr<Directory> directory, const std::string& path)
      : directory_(std::move(directory)),
        folder_(FolderAbove(path)),
        target_(directory_->Full(path)),
        temporary_name_(fmt::format("{}{:016x}", kUnfinishedMark, RandomId())),
        temporary_(directory_->Full(folder_) + "/" + temporary_name_) {
    directory_->running.Add(temporary_name_);
  }
  ~DirectoryUpload() override {
    Drop();
    directory_->running.Remove(temporary_name_);
  }

  Status Open() {
    RAFTKV_RETURN_IF_ERROR(CheckInodes());
    // Somebody may remove the folder again while it is still empty.
    for (int tries = 0; tries < 100; ++tries) {
      if (directory_->MakeFolders(folder_) && file_.Create(temporary_).ok()) return CheckRoom(0);
      if (errno != ENOENT) break;
    }
    return directory_->Failure("create " + target_);
  }

  Status Write(std::string_view bytes) override {
    if (state_.ok()) state_ = Append(bytes);
    if (!state_.ok()) Drop();
    return state_;
  }

  Status Finish() override {
    const Status status = state_.ok() ? Publish() : state_;
    state_ = status.ok() ? ErrUploadFinished() : status;
    Drop();
    return status;
  }

 private:
  // As with bytes, the backup stops well before a node on the same disk would have to.
  Status CheckInodes() const {
    if (directory_->keep_free_bytes == 0) return Status::Ok();
    const std::optional<Inodes> inodes = CountInodes(directory_->root);
    if (!inodes || inodes->free > 2 * inodes->reserve) return Status::Ok();
    return {Code::kResourceExhausted,
            fmt::format("can't write {}: its disk has only {} free inodes; remove files there, or "
                        "back up to another disk",
                        target_, inodes->free)};
  }

  Status CheckRoom(uint64_t bytes) const {
    const uint64_t keep = directory_->keep_free_bytes;
    if (keep == 0) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t room, directory_->free_bytes(file_.fd()));
    if (room >= bytes && room - bytes >= keep) return Status::Ok();
    return {
        Code::kResourceExhausted,
        fmt::format("can't write {}: that would leave less than {} bytes free on its disk; make "
                    "room there, or back up to another disk",
                    target_, keep)};
  }

  Status Append(std::string_view bytes) {
    while (!bytes.empty()) {
      if (directory_->is_cancelled) return ErrStopRequested();
      const std::string_view step = bytes.substr(0, kDiskStepBytes);
      RAFTKV_RETURN_IF_ERROR(CheckRoom(step.size()));
      if (!file_.Write(step).ok()) return directory_->Failure("write " + target_);
      bytes.remove_prefix(step.size());
    }
    return Status::Ok();
  }

  Status Publish() {
    if (directory_->is_cancelled) return ErrStopRequested();
    if (!file_.Publish(target_).ok()) return directory_->Failure("finish " + target_);
    is_gone_ = true;
    // Whoever made the folders above may not have synced them yet.
    for (std::string folder = folder_; !folder.empty();) {
      folder = FolderAbove(folder);
      RAFTKV_RETURN_IF_ERROR(SyncFolder(directory_->Full(folder)));
    }
    return Status::Ok();
  }

  void Drop() {
    file_.Drop();
    if (!std::exchange(is_gone_, true)) directory_->RemoveEmptyFolders(folder_);
  }

  const std::shared_ptr<Directory> directory_;
  const std::string folder_;
  const std::string target_;
  const std::string temporary_name_;
  const std::string temporary_;
  NewFile file_;
  bool is_gone_ = false;  // the temporary name
  Status state_;
};

class DirectoryPlace final : public Place {
 public:
  DirectoryPlace(std::string name, std::shared_ptr<Directory> directory)
      : name_(std::move(name)), directory_(std::move(directory)) {}

  std::string name() const override { return name_; }

  Status Prepare() override {
    const Status found = directory_->CheckRoot();
    if (!found.ok() && found.code() != Code::kUnavailable) return found;
    const std::string& root = directory_->root;
    for (size_t end = 0; end != std::string::npos;) {
      end = root.find('/', end + 1);
      const std::string path = root.substr(0, end);
      if (IsMountPoint(path)) directory_->mount_point_size = path.size();
      if (access(path.c_str(), F_OK) == 0) continue;
      if (mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
        return SystemError("create the backup directory " + root);
      }
      RAFTKV_RETURN_IF_ERROR(SyncFolder(path + "/.."));
    }
    return directory_->CheckRoot();
  }

  StatusOr<std::unique_ptr<Upload>> Begin(const std::string& path, uint64_t) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    RAFTKV_RETURN_IF_ERROR(directory_->CheckRoot());
    auto upload = std::make_unique<DirectoryUpload>(directory_, path);
    RAFTKV_RETURN_IF_ERROR(upload->Open());
    return std::unique_ptr<Upload>(std::move(upload));
  }

  Status Read(const std::string& path, const TakeBytes& take) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    const std::string full = directory_->Full(path);
    // Without O_NONBLOCK, a named pipe in the file's place would hold the caller for ever.
    const OpenFile file(open(full.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (file.fd() < 0) {
      if (errno != ENOENT && errno != ENOTDIR) return directory_->Failure("open " + full);
      RAFTKV_RETURN_IF_ERROR(directory_->CheckRoot());
      return {Code::kNotFound, full + " does not exist"};
    }
    std::string buffer(kDiskStepBytes / 4, '\0');
    while (!directory_->is_cancelled) {
      const ssize_t size = read(file.fd(), buffer.data(), buffer.size());
      if (size == 0) return Status::Ok();
      if (size < 0 && errno == EINTR) continue;
      if (size < 0) return directory_->Failure("read " + full);
      RAFTKV_RETURN_IF_ERROR(take(std::string_view(buffer.data(), size)));
    }
    return ErrStopRequested();
  }

  StatusOr<std::vector<StoredFile>> List(const std::string& folder,
                                         const std::string& after) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlaceFolder(folder));
    const auto wanted = [&](const std::string& file) { return file > after && IsPlaceName(file); };
    RAFTKV_ASSIGN_OR_RETURN(const auto entries, directory_->Entries(folder, wanted));
    std::vector<StoredFile> files;
    for (const FolderEntry& entry : entries) {
      if (!S_ISREG(entry.facts.st_mode)) continue;
      const timespec& modified = entry.facts.st_mtim;
      files.push_back(
          {.name = entry.name,
           .bytes = static_cast<uint64_t>(entry.facts.st_size),
           .modified_ms = int64_t{modified.tv_sec} * 1000 + modified.tv_nsec / 1'000'000});
    }
    return files;
  }

  StatusOr<std::vector<std::string>> Folders() override {
    RAFTKV_ASSIGN_OR_RETURN(const auto entries, directory_->Entries("", IsPlaceName));
    std::vector<std::string> folders;
    for (const FolderEntry& entry : entries) {
      if (S_ISDIR(entry.facts.st_mode)) folders.push_back(entry.name);
    }
    return folders;
  }

  Status Remove(const std::string& path) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlacePath(path));
    RAFTKV_RETURN_IF_ERROR(directory_->CheckRoot());
    RAFTKV_RETURN_IF_ERROR(Unlink(path));
    directory_->RemoveEmptyFolders(FolderAbove(path));
    return Status::Ok();
  }

  Status RemoveUnfinished(const std::string& folder) override {
    RAFTKV_RETURN_IF_ERROR(CheckPlaceFolder(folder));
    const auto wanted = [](const std::string& file) {
      return IsPlaceName(file) || file.starts_with(kUnfinishedMark);
    };
    RAFTKV_ASSIGN_OR_RETURN(const auto entries, directory_->Entries(folder, wanted));
    for (const FolderEntry& entry : entries) {
      const std::string path = folder.empty() ? entry.name : folder + "/" + entry.name;
      if (entry.name.starts_with(kUnfinishedMark)) {
        if (directory_->running.Has(entry.name)) continue;
        RAFTKV_RETURN_IF_ERROR(Unlink(path));
        directory_->RemoveEmptyFolders(folder);
      } else if (S_ISDIR(entry.facts.st_mode) && !IsLink(path)) {
        RAFTKV_RETURN_IF_ERROR(RemoveUnfinished(path));
      }
    }
    return Status::Ok();
  }

  void Cancel() override { directory_->is_cancelled = true; }

 private:
  bool IsLink(const std::string& path) const {
    struct stat facts;
    return lstat(directory_->Full(path).c_str(), &facts) == 0 && S_ISLNK(facts.st_mode);
  }

  Status Unlink(const std::string& path) const {
    const std::string full = directory_->Full(path);
    if (unlink(full.c_str()) == 0 || errno == ENOENT || errno == ENOTDIR) return Status::Ok();
    if (errno == EACCES || errno == EPERM) {
      return {Code::kPermissionDenied, SystemError("remove " + full).message()};
    }
    return directory_->Failure("remove " + full);
  }

  const std::string name_;
  const std::shared_ptr<Directory> directory_;
};

}  // namespace

StatusOr<uint64_t> FreeBytesOnDisk(int fd) {
  struct statvfs disk;
  if (fstatvfs(fd, &disk) != 0) return SystemError("learn how full the backup's disk is");
  if (disk.f_blocks == 0) return std::numeric_limits<uint64_t>::max();
  return uint64_t{disk.f_bavail} * disk.f_frsize;
}

std::unique_ptr<Place> MakeDirectoryPlace(std::string name, std::string root,
                                          uint64_t keep_free_bytes, FreeBytesOf free_bytes) {
  while (root.size() > 1 && root.ends_with('/')) root.pop_back();
  auto directory = std::make_shared<Directory>();
  directory->root = std::move(root);
  directory->keep_free_bytes = keep_free_bytes;
  directory->free_bytes = std::move(free_bytes);
  return std::make_unique<DirectoryPlace>(std::move(name), std::move(directory));
}

}  // namespace raftkv::backup
