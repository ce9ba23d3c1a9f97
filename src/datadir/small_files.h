// Reads and writes the small files in a data directory (file_names.h). `env` is as in
// store::EngineOptions.
#pragma once

#include <optional>
#include <string>

#include "common/status.h"
#include "store/files/engine_files.h"

namespace raftkv::datadir {

inline rocksdb::Env* EnvOrDefault(rocksdb::Env* env) {
  return env != nullptr ? env : rocksdb::Env::Default();
}

// Returns false only if the path is known to be missing, so that a read error is never taken for an
// empty directory.
bool PathExists(const std::string& path, rocksdb::Env* env = nullptr);

// Returns the content of a file, or nothing if it can't be read.
std::optional<std::string> ReadSmallFile(const std::string& data_dir, const char* name,
                                         rocksdb::Env* env = nullptr);
// Replaces a file durably and atomically, unless it has this content already.
Status WriteSmallFile(const std::string& data_dir, const char* name, const std::string& content,
                      rocksdb::Env* env = nullptr);
// Removes a file durably, if it exists.
Status RemoveSmallFile(const std::string& data_dir, const char* name, rocksdb::Env* env = nullptr);

}  // namespace raftkv::datadir
