// Runs a member's threads in a random order, as on a machine with many processors. Applying takes time
// in proportion to its size, and the disk takes what the plan's faults say.
#pragma once

#include <functional>

#include "common/progress/work_judge.h"
#include "sim/host/host.h"

namespace raftkv::sim {

class Threads final : public Scheduler {
 public:
  Threads(World* world, Host* host)
      : world_(world), host_(host), node_(host->node), rng_(world->rng) {}

  void Receive(Packet packet) override { node_.Receive(std::move(packet)); }
  void AfterRun() override;
  // Shows the log's thread and the apply thread to the product's judge, as the kernel would.
  WorkDelays SampleWork() override;
  uint64_t apply_us() const override { return apply_us_; }

 private:
  enum Task : uint8_t {
    kReport,
    kRocksDb,
    kLeftovers,
    kCompaction,
    kWatches,
    kLeases,
    kLoop,
    kReaders,
    kSlowWork,
    kScans,
    kTasks
  };

  template <typename Work>
  void Schedule(Task task, bool is_wanted, uint64_t delay_max_us, Work work);
  void ScheduleWake();
  void WriteLog();
  void Apply();
  void RunRocksDb();
  // Returns how much longer an operation takes, if this part of the machine is ill.
  uint64_t IllnessUs(sickness::Illness::Part part) const;

  World* const world_;
  Host* const host_;
  SimNode& node_;
  Rng& rng_;
  std::array<bool, kTasks> is_scheduled_{};
  uint64_t wake_at_ = UINT64_MAX;  // on the node's steady clock
  // These count beginnings and ends, as in ThreadSample.
  uint64_t log_steps_ = 0;
  uint64_t apply_steps_ = 0;
  uint64_t log_queued_until_ = 0;  // before this time, the log waits in RocksDB's write queue
  uint64_t computes_until_ = 0;    // the apply thread
  uint64_t apply_us_ = 0;
  WorkJudge judge_;
};

}  // namespace raftkv::sim
