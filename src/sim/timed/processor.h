// Runs all threads of a member on one processor and one disk, which are busy for as long as a
// scenario's costs say.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "sim/host/host.h"
#include "sim/timed/scenario.h"

namespace raftkv::sim {

class Processor final : public Scheduler {
 public:
  Processor(Host* host, const Costs& costs, std::function<void(const Answer&)> on_answer)
      : host_(host), node_(host->node), costs_(costs), on_answer_(std::move(on_answer)) {}

  // Queues an input for the next turn.
  void Give(double cost_us, std::function<void()> input);
  void Receive(Packet packet) override;
  void AfterRun() override;

 private:
  void After(double delay_us, std::function<void()> run);
  void Work();
  void Sync();

  Host* const host_;
  SimNode& node_;
  const Costs costs_;
  const std::function<void(const Answer&)> on_answer_;
  std::deque<std::pair<double, std::function<void()>>> inputs_;
  bool is_working_ = false;
  bool is_syncing_ = false;
  uint64_t wake_at_ = UINT64_MAX;
};

}  // namespace raftkv::sim
