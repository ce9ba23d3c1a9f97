// Gives the jobs of a simulated process their clock and their threads.
#pragma once

#include <list>
#include <memory>

#include "server/view/executor.h"
#include "sim/world.h"

namespace raftkv::sim {

// Work that may wait runs as a Coroutine, so the seed decides the order of everything.
class SimExecutor final : public server::Executor {
 public:
  SimExecutor(World* world, Host* host);

  // Unwinds the work that waits, and drops the rest. Call it before the jobs are destroyed.
  void Kill();

  Time Now() const override;
  int64_t WallMs() const override;
  std::unique_ptr<server::Lane> NewLane(const char* name) override;
  void RunInBackground(std::function<void()> work) override { background_->Post(std::move(work)); }
  void RunSoon(std::function<void()> work) override;
  bool WaitUntil(const std::function<bool()>& is_done, Time::duration timeout) override;
  void Notify() override;

 private:
  class SimLane;

  World* const world_;
  Host* const host_;
  std::list<SimLane*> lanes_;
  SimLane* current_ = nullptr;
  bool is_killed_ = false;
  bool is_notified_ = false;
  const std::unique_ptr<server::Lane> background_;
};

}  // namespace raftkv::sim
