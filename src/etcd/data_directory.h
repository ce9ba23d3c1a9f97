// Reads the data directory of a stopped etcd, and never changes it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "common/status.h"
#include "etcd/database.h"
#include "etcd/log_reader.h"
#include "etcd/members.h"
#include "etcd/progress.h"

namespace raftkv::etcd {

// raftkvd keeps its own data in this folder of etcd's directory.
inline constexpr char kConvertedFolder[] = "raftkv";

// Returns whether `path`, which is etcd's --data-dir, has files of etcd.
bool HasEtcdFiles(const std::string& path);

// Changes with every start of etcd, and is cheap to compute.
struct FilesMark {
  std::string digest;
  int64_t modified_s = 0;
};
StatusOr<FilesMark> MarkOfFiles(const std::string& path);

struct DataDirectory {
  // Keeps etcd from starting meanwhile, if `database` is another file.
  std::unique_ptr<InputFile> lock;
  std::unique_ptr<Database> database;
  Log log;
  Members members;

  // Returns the entries that the database does not contain yet.
  std::span<const pb::Entry> Tail() const;
};

// Reads and checks everything. `wal_directory` is etcd's --wal-dir, and may be empty. Returns
// kFailedPrecondition while etcd runs.
StatusOr<DataDirectory> OpenDataDirectory(const std::string& path, const std::string& wal_directory,
                                          Progress* progress);

}  // namespace raftkv::etcd
