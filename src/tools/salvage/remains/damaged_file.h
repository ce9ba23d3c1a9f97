// Opens a file that may be missing, cut off, or on a failing disk.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "etcd/input_file.h"

namespace raftkv::tools::dump {

using DamagedFile = std::unique_ptr<etcd::InputFile>;

// Returns null if the file is missing. What is unreadable of it reads as zeros. A lack of permission
// is an error, because the user can mend that.
inline StatusOr<DamagedFile> OpenDamagedFile(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && error != std::errc::permission_denied)
    return DamagedFile();
  RAFTKV_ASSIGN_OR_RETURN(DamagedFile file, etcd::InputFile::Open(path));
  file->ReadDamageAsZeros();
  return file;
}

}  // namespace raftkv::tools::dump
