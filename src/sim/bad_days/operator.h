// Runs `raftkvctl recover` at a simulated machine, and takes any of the choices that it offers.
#pragma once

#include <functional>
#include <optional>

#include "sim/cluster.h"
#include "start/carry_out.h"

namespace raftkv::sim::bad_days {

class Operator final : private start::Door {
 public:
  // `site` has the machines of the cluster. The arguments must outlive this object.
  Operator(World* world, const Hosts* site, Host* machine)
      : world_(world), site_(*site), machine_(machine) {}

  // Returns one of the choices that `is_fit`, or nothing.
  std::optional<start::Choice> Choose(const std::function<bool(const start::Choice&)>& is_fit,
                                      const start::RecoverRequest& wish = {});
  // Tells the judges what the operator has agreed to lose. Returns whether the choice was done.
  bool CarryOut(const start::Choice& choice, const start::RecoverRequest& wish = {});

 private:
  start::RecoverResponse Ask(start::RecoverRequest request) override;
  void Pause(int64_t ms) override { world_->RunFor(static_cast<uint64_t>(ms) * kMillisecond); }
  int64_t SteadyMs() override { return static_cast<int64_t>(world_->now() / kMillisecond); }
  void OnStepDone(const start::RecoverRequest&, const std::string&) override {}
  void OnProgress(const raftkvpb::Situation&) override {}

  World* const world_;
  const Hosts& site_;
  Host* const machine_;
  bool gives_data_up_ = false;
};

}  // namespace raftkv::sim::bad_days
