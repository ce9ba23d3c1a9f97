// Reads and writes the one record from which a start learns what has happened to its member.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "common/status.h"
#include "datadir/small_files.h"
#include "start.pb.h"

namespace raftkv::datadir {

using raftkvpb::StartRecord;

// StartRecord::removal has these words if a recovery has left the member out. Members also send them.
inline constexpr char kLeftOutNote[] = "the cluster was recovered from a lost majority without it";

// Returns an empty record if there is none, and kCorruption if it is damaged.
StatusOr<StartRecord> ReadStartRecord(const std::string& data_dir, rocksdb::Env* env = nullptr);
Status WriteStartRecord(const std::string& data_dir, const StartRecord& record, rocksdb::Env* env);
// Returns whether a member has run in the directory, even if its database is gone.
bool HasHeldMember(const std::string& data_dir, rocksdb::Env* env = nullptr);

// Keeps the record of a directory whose lock the caller holds. Thread-safe.
class StartRecordFile {
 public:
  // Replaces a damaged record by the most cautious one. The member learns the rest from its cluster.
  static StatusOr<std::shared_ptr<StartRecordFile>> Open(const std::string& data_dir,
                                                         rocksdb::Env* env);

  StartRecord Get() const;
  // Stores the changed record atomically. If that fails, the change still holds for this run, and the
  // next update stores it.
  Status Update(const std::function<void(StartRecord*)>& change);
  // Call it once the member can no longer go back to 0.5.0 (markers.h).
  Status ConvertMarkers();

 private:
  StartRecordFile(std::string data_dir, rocksdb::Env* env)
      : data_dir_(std::move(data_dir)), env_(env) {}

  const std::string data_dir_;
  rocksdb::Env* const env_;
  std::mutex write_mutex_;  // is held while the disk works, so Get does not take it
  bool uses_markers_ = false;
  bool is_stored_ = true;
  mutable std::mutex mutex_;
  StartRecord record_;
};

}  // namespace raftkv::datadir
