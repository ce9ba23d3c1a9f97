#include "torture/program/client_proxy.h"

#include <utility>

#include "torture/foreign/socket_owner.h"
#include "torture/program/keeper.h"

namespace raftkv::torture {

ClientProxy::ClientProxy() {
  network_.FindCallersBy([this](int fd) { return CopyAt(fd); });
  network_.TapBy([this](int copy) { return traffic_.NewTap(copy); });
}

Status ClientProxy::Open(Cluster* cluster) {
  for (int i = 0; i < cluster->size(); ++i) {
    Node& node = cluster->node(i);
    RAFTKV_ASSIGN_OR_RETURN(node.advertised_port, network_.Add(i, node.client_port));
    endpoints_.push_back("127.0.0.1:" + std::to_string(node.advertised_port));
  }
  return Status::Ok();
}

void ClientProxy::TellApart(int copies, std::function<pid_t(int)> keeper_of) {
  network_.WithTaps([&] {
    processes_.resize(static_cast<size_t>(copies));
    keeper_of_ = std::move(keeper_of);
  });
}

int ClientProxy::CopyAt(int fd) {
  const int copies = static_cast<int>(processes_.size());
  if (copies <= 1) return 0;
  // Listing processes is slow, and some clients connect for each request.
  for (const bool lists_anew : {false, true}) {
    for (int copy = 0; copy < copies; ++copy) {
      if (lists_anew) processes_[copy] = DescendantsOf(keeper_of_(copy));
      if (OwnerOfOtherEnd(fd, processes_[copy])) return copy;
    }
  }
  return kUnknownCopy;
}

}  // namespace raftkv::torture
