#include "tools/support/scratch.h"

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "common/errors/remedies.h"

namespace raftkv::tools {
namespace {

namespace fs = std::filesystem;

void AdviseOnFullDisk() {
  full_disk_remedy =
      "; if the temporary files lack room, put them on another disk with --scratch-dir or TMPDIR";
}

}  // namespace

std::string ScratchParent(const std::string& parent) {
  if (!parent.empty()) return parent;
  const char* tmpdir = std::getenv("TMPDIR");
  return tmpdir != nullptr && *tmpdir != '\0' ? tmpdir : "/tmp";
}

StatusOr<std::unique_ptr<NewFile>> MakeScratchFile(const std::string& parent) {
  AdviseOnFullDisk();
  const std::string directory = ScratchParent(parent);
  auto file = std::make_unique<NewFile>();
  if (file->CreateUnnamed(directory).ok()) return file;
  return SystemError("make a file in " + directory + " (see --scratch-dir)");
}

StatusOr<std::unique_ptr<ScratchDirectory>> ScratchDirectory::Make(const std::string& parent) {
  AdviseOnFullDisk();
  const std::string base = ScratchParent(parent);
  std::string path = base + "/" + program_invocation_short_name + ".XXXXXX";
  if (mkdtemp(path.data()) == nullptr) {
    return Status(Code::kIoError, "no scratch directory in " + base + ": " + std::strerror(errno) +
                                      " (see --scratch-dir and TMPDIR)");
  }
  return std::unique_ptr<ScratchDirectory>(new ScratchDirectory(path));
}

ScratchDirectory::~ScratchDirectory() {
  std::error_code error;
  fs::remove_all(path_, error);
  if (error) {
    std::fprintf(stderr, "%s: %s is left behind: %s\n", program_invocation_short_name,
                 path_.c_str(), error.message().c_str());
  }
}

}  // namespace raftkv::tools
