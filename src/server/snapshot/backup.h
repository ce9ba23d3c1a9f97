// Takes a backup of a running member, while reads and writes go on.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/status.h"
#include "etcd/record_sorter.h"
#include "server/admission/rooms/memory_budget.h"
#include "store/engine/engine.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::server {

// The directories of backups that are being read are called so, followed by a number.
inline constexpr std::string_view kBackupDirectoryPrefix = "backup.";
inline constexpr size_t kBackupIdDigitsMin = 15;

// Removes the checkpoints of an earlier process, but no other folder and no file of an operator.
Status RemoveCheckpoints(const std::string& data_dir, rocksdb::Env* env = nullptr);

enum class BackupScope {
  // What the member has applied. Use it when a majority has confirmed that this is all there is.
  kApplied,
  // Also the later entries of its log. A member without a majority can't tell which of them were
  // acknowledged to clients, and to lose one of those is worse than to keep one that was not.
  kWholeLog,
};

enum class BackupFormat {
  kRaftkv,
  // Ends with a quick digest, for a client that computes the SHA-256 itself.
  kRaftkvQuick,
  kEtcd,
};

using WriteBackupPiece = store::WritePiece;

// Holds one backup, in a directory of its own that is removed with it. Not thread-safe.
class Backup {
 public:
  // Takes a backup, below `data_dir`. Returns kFailedPrecondition if the later entries change users
  // or roles, because the caller's rights were checked without them.
  static StatusOr<std::unique_ptr<Backup>> Take(store::Engine* engine, const std::string& data_dir,
                                                BackupScope scope, BackupFormat format,
                                                const MemoryBudget& memory = {});
  ~Backup();

  uint64_t id() const { return id_; }
  // Says which state a backup in raftkv's format holds.
  const store::SnapshotHeader& header() const { return source_->header(); }
  // Gives the backup to `write` piece by piece, as SnapshotFileWriter::WriteFrom does. In etcd's
  // format it works like etcd::Export, and `chunk` is ignored.
  Status WriteFrom(uint64_t chunk, const WriteBackupPiece& write,
                   const std::function<void(uint64_t)>& on_size = nullptr);

 private:
  Backup(uint64_t id, std::string path, rocksdb::Env* env)
      : id_(id), path_(std::move(path)), env_(env) {}

  const uint64_t id_;
  const std::string path_;
  rocksdb::Env* const env_;
  etcd::SortRoom sort_room_;
  std::unique_ptr<store::Engine> exported_;  // for etcd's format, in place of the next two
  std::unique_ptr<store::SnapshotSource> source_;
  std::optional<store::SnapshotFileWriter> writer_;
};

}  // namespace raftkv::server
