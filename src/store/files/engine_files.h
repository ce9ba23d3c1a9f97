// Performs the operations on files and directories that the engine does itself, without RocksDB.
// The functions use the file system of RocksDB's `env` (null: the default), so that they work on a
// simulated disk too.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/env.h>

#include "common/status.h"

namespace raftkv::store {

// Makes a directory's entries durable.
Status SyncDirectory(const std::string& path, rocksdb::Env* env = nullptr);

// Makes a directory and the missing ones above it, so that they survive a power failure.
Status MakeDirectories(const std::string& path);

// Makes every file in a directory durable, then the directory's entries. Includes subdirectories.
Status SyncTree(const std::string& path, rocksdb::Env* env = nullptr);

// Removes a directory and everything in it. Not an error if there is none.
Status RemoveTree(const std::string& path, rocksdb::Env* env = nullptr);

// Truncates a file to zero bytes, durably. Not an error if the file is gone.
Status EmptyFile(const std::string& path, rocksdb::Env* env = nullptr);

// Replaces the content of `path` by `bytes`, durably and atomically: after a crash the file has
// either the old content or the new.
Status ReplaceFile(const std::string& path, std::string_view bytes, rocksdb::Env* env = nullptr);

// Renames durably. Returns kAlreadyExists, and changes nothing, when `to` exists, even as an empty
// directory. The caller must hold the directory's lock, so that nobody else makes `to` meanwhile.
Status RenameNew(const std::string& from, const std::string& to, rocksdb::Env* env = nullptr);

// Names a WAL file. `number` is RocksDB's number for it (12 for 000012.log).
struct WalFile {
  uint64_t number = 0;
  std::string path;
};

// Returns the WAL files in a database directory, oldest first.
StatusOr<std::vector<WalFile>> WalFiles(const std::string& db_path, rocksdb::Env* env = nullptr);

// Returns the number in a name such as 000012.log, or 0 if `name` is not a number followed by
// `suffix`.
uint64_t FileNumber(std::string_view name, std::string_view suffix);
// Returns the number of the WAL file called `name`, or 0 if `name` is not that of a WAL file.
uint64_t WalNumber(const std::string& name);

}  // namespace raftkv::store
