// Runs the watchers, lease holders and lockers, and judges what they were told.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "check/history.h"
#include "common/status.h"
#include "torture/clients/historian.h"
#include "torture/clients/lease_holders.h"
#include "torture/clients/lockers.h"
#include "torture/clients/recorder.h"
#include "torture/clients/watchers.h"
#include "torture/judges/store_history.h"
#include "torture/options.h"

namespace raftkv::torture {

struct StreamReport {
  bool is_complete = false;  // everything was judged, to the end of the run
  std::vector<std::string> wrong;
  size_t watches = 0;   // the watches created on all streams
  uint64_t events = 0;  // the events that the watches received
  size_t leases = 0;
  size_t promises = 0;        // grants and renewals that were confirmed, among others
  int64_t latest_end_ns = 0;  // as in LeaseVerdict
  uint64_t locks = 0;         // how often the lock was held and checked
};

// Call all methods from one thread.
class StreamProof {
 public:
  // Starts the clients. All keys of the run begin with `prefix`, and must not exist yet. `recorder`
  // must outlive the result.
  static StatusOr<std::unique_ptr<StreamProof>> Start(const Options& options,
                                                      const std::vector<std::string>& endpoints,
                                                      const std::string& prefix,
                                                      Recorder* recorder);

  // Reports that there are no more faults. Streams that work now must go on working.
  void OnFaultsOver() { watchers_.Stay(); }
  // Ends the leases, each of which must be over within `seconds`. Afterwards these clients write no
  // more.
  Status EndLeases(double seconds);
  // Reads the rest of the history, and waits until all watches have received it. Call it when
  // nobody writes any more. Returns the errors of Historian::Finish and Watchers::WaitUntilServed.
  Status EndWatches(double seconds);
  // Stops all clients, without waiting for leases to end or for watches to be served.
  void Stop();

  // Judges what is known. Call it after Stop. The report is complete if EndWatches succeeded.
  // `operations` is the history of the other clients.
  StreamReport Judge(const check::History& operations) const;
  // Returns the events of all keys. Call it after EndWatches or Stop.
  const StoreHistory& history() const { return historian_.history(); }
  Historian* historian() { return &historian_; }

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
