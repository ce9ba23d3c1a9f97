#include "store/files/database_copy.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "common/files/new_file.h"
#include "store/files/engine_files.h"

namespace raftkv::store {
namespace {

namespace fs = std::filesystem;

Status CopyFailed(const std::string& what, const std::error_code& error) {
  return {Code::kIoError, what + ": " + error.message()};
}

// This fails across file systems, and for a file that is not ours to link.
bool TryToLink(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::create_hard_link(from, to, error);
  return !error;
}

// std::filesystem::copy_file reports a full disk as an I/O error, which looks like a broken source.
Status CopyBytes(int source, const std::string& from, int target, const std::string& to) {
  std::string buffer(256 << 10, '\0');
  for (;;) {
    const ssize_t bytes = read(source, buffer.data(), buffer.size());
    if (bytes < 0 && errno == EINTR) continue;
    if (bytes <= 0) return bytes == 0 ? Status::Ok() : SystemError("read " + from);
    if (!WriteAll(target, {buffer.data(), static_cast<size_t>(bytes)}))
      return SystemError("write " + to);
  }
}

}  // namespace

Status MakeDirectory(const std::string& path) {
  std::error_code error;
  if (fs::create_directory(path, error)) return Status::Ok();
  return CopyFailed("making " + path, error ? error : std::make_error_code(std::errc::file_exists));
}

Status CopyFile(const std::string& from, const std::string& to) {
  // Tables and blob files never change once they are written.
  if ((from.ends_with(".sst") || from.ends_with(".blob")) && TryToLink(from, to))
    return Status::Ok();
  const int source = open(from.c_str(), O_RDONLY | O_CLOEXEC);
  if (source < 0) return SystemError("open " + from);
  const int target = open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  Status status = target < 0 ? SystemError("make " + to) : CopyBytes(source, from, target, to);
  if (target >= 0 && close(target) != 0 && status.ok()) status = SystemError("write " + to);
  close(source);
  return status;
}

Status CopyDatabase(const std::string& db_path, const std::string& copy_path, bool shares_wal) {
  RAFTKV_RETURN_IF_ERROR(MakeDirectory(copy_path));
  std::error_code error;
  fs::directory_iterator it(db_path, error);
  if (error) return CopyFailed("listing " + db_path, error);
  for (; it != fs::directory_iterator(); it.increment(error)) {
    if (error) return CopyFailed("listing " + db_path, error);
    if (!it->is_regular_file(error)) continue;
    const fs::path to = fs::path(copy_path) / it->path().filename();
    if (shares_wal && WalNumber(to.filename()) != 0 && TryToLink(it->path(), to)) continue;
    RAFTKV_RETURN_IF_ERROR(CopyFile(it->path(), to));
  }
  return Status::Ok();
}

}  // namespace raftkv::store
