// Declares every call: its class, its routes, who may make it, and what serves it.
#pragma once

#include <functional>

#include "server/api/methods.h"

namespace raftkv::server {

struct ClientServices;
class ActivityApi;
class ClusterApi;
class MaintenanceApi;
class MonitorApi;
class RevisionApi;

// The simulator leaves these null, and does not make their calls.
struct OperatorServices {
  ClusterApi* cluster = nullptr;
  MaintenanceApi* maintenance = nullptr;
  MonitorApi* monitor = nullptr;
  ActivityApi* activity = nullptr;
  RevisionApi* revisions = nullptr;
  std::function<void(const CallSpec&, ServerCall*)> snapshot;
};

// All services must outlive the result.
Methods MakeMethods(ClientServices* clients, const OperatorServices& operators);

}  // namespace raftkv::server
