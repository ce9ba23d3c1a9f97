// Tells the operator which limits have refused clients, and who holds them: in the log, in the metrics and
// in the member's report.
#pragma once

#include <array>
#include <cstdint>

#include "common/machine/mutex.h"
#include "monitor.pb.h"
#include "server/activity/activity_recorder.h"
#include "server/admission/rooms/refusals.h"

namespace raftkv::server {

struct Scrape;

// Thread-safe.
class RefusalLog {
 public:
  // Both must outlive this object. The recorder knows the clients' names.
  RefusalLog(Refusals* refusals, ActivityRecorder* recorder)
      : refusals_(refusals), recorder_(recorder) {}

  // Takes note of new refusals, and logs each limit at most once a minute. Call it about once a second.
  void Step(int64_t now_ms);
  // These two are as of the last step.
  void AddToReport(raftkvpb::ReportResponse* report) const;
  void Collect(Scrape* out) const;

 private:
  struct Seen {
    uint64_t count = 0;
    int64_t last_ms = 0;
    raftkvpb::ClientName holder;  // empty if none is known
    uint64_t logged = 0;          // a part of `count`
    int64_t logged_ms = 0;
  };

  raftkvpb::ClientName NameOf(uint64_t client) const;

  Refusals* const refusals_;
  ActivityRecorder* const recorder_;
  mutable Mutex mutex_;
  std::array<Seen, kLimits> seen_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::server
