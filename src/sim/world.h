// Declares what the network, the faults and the clients may use of the cluster that runs them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "sim/host.h"
#include "sim/plan.h"

namespace raftkv::sim {

// Gives access to the nodes and to simulated time. Cluster implements it.
class World {
 public:
  virtual ~World() = default;

  virtual const Plan& plan() const = 0;
  virtual const Hosts& hosts() const = 0;
  // Returns the microseconds since the run began.
  virtual uint64_t now() const = 0;
  // Returns whether the faults have stopped, as they do for the last part of a run.
  virtual bool is_calm() const = 0;

  // Runs something after a delay. Events that are due at the same time keep their order.
  virtual void At(uint64_t delay_us, std::function<void()> run) = 0;
  // Runs something on a node, unless the node has crashed by then. If the node is paused, it runs
  // after the pause.
  virtual void On(Host* host, uint64_t delay_us, std::function<void()> run) = 0;
  // Runs something at once on a node that is up, and passes on the node's output. The node may be
  // down afterwards.
  virtual void Do(Host* host, const std::function<void()>& run) = 0;
  // Takes a node down, and starts it again after `down_us`.
  virtual void Crash(Host* host, CrashKind kind, uint64_t down_us) = 0;

  // Mixes a value into the hash that summarizes the run.
  virtual void AddToHash(uint64_t value) = 0;
  // Prints an event if the run is traced. Ask is_traced first if the text is costly to make.
  virtual void Trace(const std::string& event) const = 0;
  virtual bool is_traced() const = 0;
};

}  // namespace raftkv::sim
