// Stands between the user's program and the nodes' client ports.
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "torture/cluster.h"
#include "torture/faults/network.h"
#include "torture/program/traffic.h"

namespace raftkv::torture {

class ClientProxy {
 public:
  ClientProxy();

  // Opens a port for each node. The nodes advertise those, so that a client which discovers the
  // members stays behind the proxy. Call it before they start.
  Status Open(Cluster* cluster);
  // Returns host:port for each node.
  const std::vector<std::string>& endpoints() const { return endpoints_; }
  // From now on, finds the copy that a connection belongs to, among the processes below its keeper.
  void TellApart(int copies, std::function<pid_t(int copy)> keeper_of);

  // Calls a function or method on the Traffic, and returns a copy of the result.
  template <typename Function, typename... Arguments>
  auto With(const Function& function, const Arguments&... arguments) {
    return network_.WithTaps([&] { return std::invoke(function, traffic_, arguments...); });
  }

 private:
  int CopyAt(int fd);

  std::vector<std::string> endpoints_;
  std::function<pid_t(int)> keeper_of_;
  std::vector<std::vector<pid_t>> processes_;  // of each copy, when they were last listed
  Traffic traffic_;
  Network network_;  // last, because its thread uses the others
};

}  // namespace raftkv::torture
