// Does the leader's regular work on the files that are in the place already: reads them back, merges
// small ones, deletes what is no longer needed, and looks at the other series.
//
// It has no threads and no clock. Times are milliseconds since 1970.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "backup/histories.h"
#include "backup/merging.h"
#include "backup/read_back.h"
#include "common/status.h"

namespace raftkv::backup {

struct CaretakerOptions {
  uint64_t retention_ms = 0;
  uint64_t check_every_ms = 0;
  // The parts of a merged file stay this long, for whoever is listing or copying the place.
  uint64_t grace_ms = 0;
  MergeLimits merging = {};
};

// A pass calls Check, and then the other functions. All may wait for the place. Not thread-safe.
class Caretaker {
 public:
  Caretaker(const CaretakerOptions& options, Place* place, const OnBytesRead& on_read)
      : options_(options),
        place_(place),
        on_read_(on_read),
        read_back_(place, options.check_every_ms, on_read) {}

  // `series` must be the one that the caller's Shipper writes.
  StatusOr<ReadBackResult> Check(const std::string& series, bool has_new_copy, int64_t now_ms);
  StatusOr<std::vector<ForeignSeries>> LookAtOthers();
  const std::vector<Series>& others() const { return others_; }
  // Deletes no data unless Check has found the newest moment whole. For `seen`, see Retention.
  Status Delete(const std::set<std::string>& seen);
  void SetRetention(uint64_t ms) { options_.retention_ms = ms; }
  // After a fault of a file, the next Check reads those files again.
  Status Merge();
  Status CheckOlder() { return read_back_.CheckOlder(own_, now_ms_); }

 private:
  Status DeleteNeedless();

  CaretakerOptions options_;
  Place* const place_;
  const OnBytesRead on_read_;
  ReadBack read_back_;

  Series own_;
  int64_t now_ms_ = 0;
  bool is_whole_ = false;
  Index merged_to_;
  std::vector<Series> others_;  // outlines, which are kept because requests cost money
  int64_t others_read_ms_ = 0;
  int64_t refused_ms_ = 0;  // when the place last refused to delete needless files
};

// Writes a file into `series` and removes it, to learn whether this member could take over.
Status TryWriting(Place* place, const std::string& series, uint64_t random);

}  // namespace raftkv::backup
