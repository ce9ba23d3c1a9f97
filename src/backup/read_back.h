// Reads the files of the cluster's own series back, to learn whether they can be restored.
//
// It remembers what it has read, so a pass reads only files that are new, have changed in the
// listing, or were last read long ago. It has no threads and no clock.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/full_copy.h"
#include "common/status.h"

namespace raftkv::backup {

struct ReadBackResult {
  Status damage;        // why the newest moment can't be restored from the newest copy
  Status older_damage;  // a bad or missing file that only earlier moments need
  int64_t read_ms = 0;  // without damage: each file for the newest moment was read then, or later
};

// Times are milliseconds since 1970. Not thread-safe.
class ReadBack {
 public:
  ReadBack(Place* place, uint64_t again_after_ms, OnBytesRead on_read)
      : place_(place),
        again_after_ms_(static_cast<int64_t>(again_after_ms)),
        on_read_(std::move(on_read)) {}

  // Checks the newest copy and the changes after it. An error means that the place can't be read.
  StatusOr<ReadBackResult> CheckNewest(const Series& series, int64_t now_ms);
  // Once in each period, checks the older copy that was read longest ago, and its changes.
  Status CheckOlder(const Series& series, int64_t now_ms);
  // Call it for a file that was written again, which a listing may not show.
  void Forget(const std::string& path) { records_.erase(path); }

  // Returns the files of changes that are known to be intact, and were first read by `time_ms`.
  std::vector<ChangesFile> IntactSince(const Series& series, int64_t time_ms) const;
  // Reads the copy, unless that was done lately. One that is archived counts as intact.
  bool IsIntact(const Series& series, const FullCopy& copy, int64_t now_ms);

 private:
  struct Record {
    Stored stored;
    int64_t first_ms = 0;
    int64_t last_ms = 0;
    Status fault;

    bool is_damaged() const;
  };

  template <typename File>
  StatusOr<const Record*> Check(const Series& series, const File& file, int64_t now_ms);
  Status Read(const Series& series, const FullCopy& copy);
  Status Read(const Series& series, const ChangesFile& file);
  StatusOr<ReadBackResult> CheckStretch(const Series& series, const FullCopy& copy, Index end,
                                        int64_t now_ms);
  Status OlderDamage(const Series& series) const;
  void ForgetUnlisted(const Series& series);

  Place* const place_;
  const int64_t again_after_ms_;
  const OnBytesRead on_read_;
  std::map<std::string, Record> records_;  // by path
  int64_t period_ = 0;                     // in which an older copy was last checked
};

}  // namespace raftkv::backup
