#include "tools/dump/rebuild/out_directory.h"

#include <filesystem>

#include "tools/support/new_cluster.h"

namespace raftkv::tools::dump {

namespace fs = std::filesystem;

Status CheckOutDirectory(const std::string& out, const std::string& source) {
  std::error_code error;
  const bool exists = fs::exists(fs::symlink_status(out, error));
  if (exists && (!fs::is_directory(out, error) || !CheckNewDirectory(out).ok())) {
    return Status(Code::kFailedPrecondition,
                  out + " exists: --out takes an empty or a new directory");
  }
  fs::path name = fs::path(out).lexically_normal();
  if (!name.has_filename()) name = name.parent_path();  // "dir/"
  if (!exists) name = name.has_parent_path() ? name.parent_path() : ".";
  const fs::path parent = fs::canonical(name, error);
  if (error) {
    return Status(Code::kFailedPrecondition,
                  "there is no directory to make " + out + " in: " + error.message());
  }
  for (fs::path above = parent;; above = above.parent_path()) {
    if (fs::equivalent(above, source, error)) {
      return Status(
          Code::kFailedPrecondition,
          out + " is inside " + source + ", which is not to be changed: put it elsewhere");
    }
    if (above == above.root_path()) return Status::Ok();
  }
}

}  // namespace raftkv::tools::dump
