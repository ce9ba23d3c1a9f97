// Holds the checker and the clients of one cluster history. A founding, a recovery and a restore each
// begin another.
#pragma once

#include "sim/clients/kv_clients.h"
#include "sim/clients/lease_clients.h"
#include "sim/clients/limited_client.h"
#include "sim/clients/list_clients.h"
#include "sim/clients/requests.h"
#include "sim/clients/watch_clients.h"
#include "sim/host/hosts.h"
#include "sim/judges/checker.h"

namespace raftkv::sim {

class Cluster {
 public:
  // Starts the clients. `first` is the configuration at the start of the log.
  Cluster(World* world, int home, const Membership& first);

  // Passes a member's responses on to the clients.
  void TakeOutput(Host* host);
  void AfterApply(const SimNode& node);
  // Lets the clients finish what they have begun, and give up their leases.
  void StopClients();
  // Returns what is not finished yet, or "".
  std::string Unfinished() const;

  const int site;
  const Cluster* root = this;  // the founded history from which this one descends
  const Cluster* parent = nullptr;
  uint64_t begun_at = 0;
  bool is_recovered = false;  // from the parent, and not restored
  // Each of these uses only members above it.
  Checker checker;
  const Hosts hosts;
  Requests requests;
  KvClients keys;
  WatchClients watches;
  LeaseClients leases;
  ListClients lists;
  LimitedClient limited;

 private:
  World* const world_;
};

}  // namespace raftkv::sim
