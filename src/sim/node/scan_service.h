// Runs the scans of a simulated node with the product's scheduler. Replaces ReadLanes, and the
// connections that answers wait on.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "common/rng.h"
#include "rpc.pb.h"
#include "server/scan/scan_scheduler.h"
#include "sim/machine/coroutine.h"
#include "store/kv_store.h"

namespace raftkv::sim {

// Holds the answer to a range, and what has happened to its scan.
struct ScanResult {
  uint64_t request = 0;
  Status status;
  etcdserverpb::RangeResponse response;
  bool was_refused = false;
  bool was_cancelled = false;
  bool was_begun_again = false;
  bool was_overtaken = false;  // the store's revision changed between its slices
};

class ScanService {
 public:
  // `store` and `env` must outlive the service.
  ScanService(const server::ScanLimits& limits, const store::KvStore* store, SimEnv* env)
      : limits_(limits), store_(store), env_(env), scheduler_(limits) {}
  ~ScanService();

  // Begins a range. It gets exactly one result, unless the node crashes.
  void Add(uint64_t request, Holder holder, etcdserverpb::RangeRequest range);
  // Reports that the client of a request has gone. Does nothing if its scan has ended.
  void Cancel(uint64_t request);

  bool HasWork() const { return !turns_.empty() || !unsent_.empty(); }
  // Either runs one slice, or sends one result and returns it.
  std::optional<ScanResult> Work(Rng* rng);

 private:
  using ScanId = server::ScanScheduler::ScanId;
  struct Scan {
    Holder holder;
    etcdserverpb::RangeRequest range;
    ScanResult result;
    std::unique_ptr<Coroutine> coroutine;  // null: it has not begun
    bool has_lost_place = false;
  };
  struct Unsent {
    ScanResult result;
    Holder holder;
    size_t bytes = 0;  // as the scheduler counts them
  };

  void RunSlice(ScanId id);
  void Read(ScanId id, Scan* scan);
  void TakeTurns();

  const server::ScanLimits limits_;
  const store::KvStore* const store_;
  SimEnv* const env_;
  server::ScanScheduler scheduler_;
  std::map<ScanId, Scan> scans_;
  std::deque<ScanId> turns_;  // the scans that may run a slice
  std::deque<Unsent> unsent_;
};

}  // namespace raftkv::sim
