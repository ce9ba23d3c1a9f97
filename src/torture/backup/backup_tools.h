// Reaches a continuous backup as an operator does: through raftkvctl and raftkv-dump.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"

namespace raftkv::torture {

// Holds a stretch in which every moment can be restored. Times are milliseconds since 1970.
struct BackupSpan {
  std::string series;
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  int64_t from_revision = 0;
  int64_t to_revision = 0;
};

// Functions return kResourceExhausted or kIoError if the machine is to blame, kDeadlineExceeded if
// a program does not end, and otherwise kUnavailable with what the program said.
class BackupTools {
 public:
  // Looks for the programs beside `raftkvd`, and then in `otherwise`. Makes a place in `directory`.
  // Returns kNotFound if a program is missing, or if `raftkvd` keeps no backup.
  static StatusOr<BackupTools> Make(const std::string& raftkvd, const std::string& otherwise,
                                    const std::string& directory);

  // Returns the directory that holds the place, and the files that this object works with.
  const std::string& home() const { return home_; }
  std::string place() const { return home_ + "/place"; }

  // Returns the spans of all series, oldest first.
  StatusOr<std::vector<BackupSpan>> List() const;
  Status Verify() const;
  // Restores a data directory with `flags`, and returns its revision and its keys with `prefix`.
  StatusOr<etcdserverpb::RangeResponse> Restore(const std::vector<std::string>& flags,
                                                const std::string& prefix) const;

 private:
  // Returns what the program printed.
  StatusOr<std::string> Call(const std::vector<std::string>& command) const;

  std::string ctl_;
  std::string dump_;
  std::string home_;
};

}  // namespace raftkv::torture
