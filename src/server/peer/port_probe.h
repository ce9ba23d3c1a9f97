// Finds out whether a member's process is gone, by connecting to its peer port.
//
// The system refuses connections to a process that has ended, and a TCP proxy in front of it closes
// them. A live member keeps them open, even if it is too busy to answer. So the probe sends
// nothing, and is the same with TLS and for all versions.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common/types.h"
#include "common/url.h"

namespace raftkv::server {

// Returns whether all addresses of `urls` keep refusing or closing connections. Silence, and names
// that can't be looked up, prove nothing. Blocks.
bool RefusesConnections(const std::vector<Url>& urls);

// Runs such probes in the background. Thread-safe.
class PortProbe {
 public:
  // `on_gone` is called on another thread, and must not block.
  explicit PortProbe(std::function<void(NodeId)> on_gone);
  ~PortProbe() { Stop(); }

  PortProbe(const PortProbe&) = delete;
  PortProbe& operator=(const PortProbe&) = delete;

  void Begin(NodeId peer, std::vector<Url> urls);
  // Makes sure that `on_gone` is not called any more.
  void Stop();

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace raftkv::server
