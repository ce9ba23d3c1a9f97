// Lets RocksDB run on a single thread: its background work waits in a queue until the simulator
// runs it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include <rocksdb/env.h>

#include "common/rng.h"
#include "sim/machine/clock.h"
#include "sim/machine/disk.h"

namespace raftkv::sim {

class SimWorkers;

// An environment belongs to one node and stays the same when the node restarts. All calls come from
// the simulator's thread.
//
// RunOne runs background work that RocksDB has scheduled. The simulator calls it between its steps.
// It is also called whenever RocksDB would wait for background work (in a flush with wait=true, or
// a close): seams.cc replaces such a wait by RunOne of the Current environment. So the seed
// determines the order of everything.
class SimEnv : public rocksdb::EnvWrapper {
 public:
  // Creates the environment. `disk` and `clock` must outlive this object. `wal_fill_bytes` is
  // passed to NewWalFileSystem, which is used here as in a real node.
  SimEnv(SimDisk* disk, SimClock* clock, uint64_t seed, uint64_t wal_fill_bytes);
  ~SimEnv() override;

  const char* Name() const override { return "SimEnv"; }

  uint64_t Random() { return rng_.Next(); }
  const SimClock& clock() const { return *clock_; }

  SimWorkers* workers = nullptr;  // null unless the node runs
  bool HasWork() const { return !jobs_.empty(); }
  // Runs one piece of background work, chosen by the seed. Returns false if there is none.
  bool RunOne();

  // Makes an environment the Current one, whose work runs when this thread would wait. Scopes can
  // be nested.
  class Scope {
   public:
    explicit Scope(SimEnv* env);
    ~Scope();
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    SimEnv* const before_;
  };
  // Returns the environment of the innermost Scope. Returns null outside any Scope, and on other
  // threads.
  static SimEnv* Current();

  void Schedule(void (*function)(void*), void* arg, Priority pri, void* tag,
                void (*unschedule)(void*)) override;
  int UnSchedule(void* tag, Priority pri) override;
  void StartThread(void (*function)(void*), void* arg) override;
  void WaitForJoin() override {}
  unsigned int GetThreadPoolQueueLen(Priority pri) const override;
  void SetBackgroundThreads(int, Priority) override {}
  int GetBackgroundThreads(Priority) override { return 1; }
  void IncBackgroundThreadsIfNeeded(int, Priority) override {}
  void LowerThreadPoolIOPriority(Priority) override {}
  void LowerThreadPoolCPUPriority(Priority) override {}
  rocksdb::Status LowerThreadPoolCPUPriority(Priority, rocksdb::CpuPriority) override {
    return rocksdb::Status::OK();
  }

  rocksdb::Status NewLogger(const std::string& path,
                            std::shared_ptr<rocksdb::Logger>* out) override;
  uint64_t NowMicros() override { return clock_->micros; }
  uint64_t NowNanos() override { return clock_->micros * 1000; }
  uint64_t NowCPUNanos() override { return clock_->micros * 1000; }
  void SleepForMicroseconds(int micros) override;
  rocksdb::Status GetCurrentTime(int64_t* seconds) override;
  rocksdb::Status GetHostName(char* name, uint64_t size) override;
  uint64_t GetThreadID() const override { return 1; }
  std::string GenerateUniqueId() override;

 private:
  struct Job {
    void (*function)(void*) = nullptr;
    void* arg = nullptr;
    Priority priority = LOW;
    void* tag = nullptr;
    void (*unschedule)(void*) = nullptr;
  };

  SimEnv(std::unique_ptr<rocksdb::Env> files, SimClock* clock, uint64_t seed);

  const std::unique_ptr<rocksdb::Env> files_;
  SimClock* const clock_;
  Rng rng_;
  std::deque<Job> jobs_;
};

}  // namespace raftkv::sim
