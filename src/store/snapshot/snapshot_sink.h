// Receives a snapshot chunk by chunk, checks all of it, and makes sorted tables for
// Engine::StageKv.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

#include "common/status.h"
#include "store/snapshot/snapshot_check.h"
#include "store/snapshot/snapshot_format.h"

namespace raftkv::store {

// This class is not thread-safe. It touches nothing outside `directory`, which the caller removes
// after success or failure. Memory is limited to one chunk and two tables' indexes.
class SnapshotSink {
 public:
  // Decides what happens to a record. Returns false to leave it out. May set `replacement`, which
  // must be a whole record. Checks cover the records as received, not the replacements.
  using Filter = std::function<bool(std::string_view key, std::string_view record,
                                    std::optional<std::string>* replacement)>;

  // Makes a sink that writes to `directory`, which must exist and be empty. With `id`, chunks of
  // other snapshots are refused. Without it, the first chunk says which snapshot it is (used for
  // files). `env` is as in EngineOptions.
  SnapshotSink(std::string directory, std::optional<uint64_t> id, Filter filter = nullptr,
               rocksdb::Env* env = nullptr);

  // These work as in SnapshotCheck.
  void ExpectDigest(DigestKind kind) { check_.ExpectDigest(kind); }
  void SkipDigest() { check_.SkipDigest(); }

  // Takes the chunk numbered next_chunk(). Returns kInvalidArgument, with what is wrong, for a
  // chunk that is damaged, out of order, or of another snapshot. Such a chunk is ignored, and the
  // right one may still come. Returns kFailedPrecondition for a newer version, and kIoError when
  // the records can't be written.
  Status Add(std::string_view chunk);
  uint64_t next_chunk() const { return check_.next_chunk(); }
  bool has_trailer() const { return check_.has_trailer(); }
  // Returns the header, which is valid once chunk 0 was taken. Its applied record is the one
  // received, whatever the filter makes of it.
  const SnapshotHeader& header() const { return check_.header(); }
  const SnapshotCheck& check() const { return check_; }
  uint64_t bytes() const { return bytes_; }
  const std::string& directory() const { return directory_; }

  // Checks that everything has arrived and agrees with the trailer, and fails with kCorruption
  // otherwise. Returns the tables, which are synced and don't overlap.
  StatusOr<std::vector<std::string>> Finish();

 private:
  using Table = std::unique_ptr<rocksdb::SstFileWriter>;  // null: none is open

  Status Write(std::string_view key, std::string_view record);
  Status WriteVersion(std::string_view key, std::string_view record);
  Status Put(std::string_view key, std::string_view record, Table* table);
  Status Close(Table* table);

  const std::string directory_;
  const Filter filter_;
  rocksdb::Env* const env_;
  SnapshotCheck check_;
  Table table_;
  Table values_;  // for the values that are kept apart, which come with their keys
  bool is_behind_values_ = false;
  std::vector<std::string> tables_;
  uint64_t bytes_ = 0;
  Status broken_;  // a write failed: nothing more can be taken
};

}  // namespace raftkv::store
