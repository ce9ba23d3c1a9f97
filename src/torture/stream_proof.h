// The watchers, lease holders and lockers of a run, and the verdict on what they were told.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "check/history.h"
#include "common/status.h"
#include "torture/historian.h"
#include "torture/lease_holders.h"
#include "torture/lockers.h"
#include "torture/options.h"
#include "torture/recorder.h"
#include "torture/store_history.h"
#include "torture/watchers.h"

namespace raftkv::torture {

struct StreamReport {
  bool is_complete = false;  // everything was judged, to the end of the run
  std::vector<std::string> wrong;
  size_t watches = 0;   // that were created, on all streams
  uint64_t events = 0;  // that they got
  size_t leases = 0;
  size_t promises = 0;        // grants and renewals that were confirmed, among others
  int64_t latest_end_ns = 0;  // as in LeaseVerdict
  uint64_t locks = 0;         // that were held and checked
};

// On one thread.
class StreamProof {
 public:
  // `prefix`: of all keys of the run. They must not exist yet. `recorder` must outlive it.
  static StatusOr<std::unique_ptr<StreamProof>> Start(const Options& options,
                                                      const std::vector<std::string>& endpoints,
                                                      const std::string& prefix,
                                                      Recorder* recorder);

  // Call it when there are no more faults: streams that work now must go on working.
  void OnFaultsOver() { watchers_.Stay(); }
  // Ends the leases; each must be over within `seconds`. After it nobody writes.
  Status EndLeases(double seconds);
  // Waits until all watches have got everything, and reads what that is. Call it when nobody writes
  // any more. An error as of Historian::Finish.
  Status EndWatches(double seconds);
  // Stops all clients, without waiting for leases to end or for watches to be served.
  void Stop();

  // After Stop: judges what is known. It is complete if EndWatches succeeded. `operations`: of the
  // other clients.
  StreamReport Judge(const check::History& operations) const;

 private:
  StreamProof(const Options& options, const std::vector<std::string>& endpoints,
              const std::string& prefix, int64_t first, Recorder* recorder);

  const std::string prefix_;
  bool is_complete_ = false;
  VersionPool pool_;
  Historian historian_;
  Watchers watchers_;
  LeaseHolders leases_;
  Lockers lockers_;
};

}  // namespace raftkv::torture
