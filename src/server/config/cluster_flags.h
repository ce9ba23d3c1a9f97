// Defines and checks the flags of raftkvd that say where a node listens, and who the members of its
// cluster are.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "server/config/options.h"

namespace CLI {
class App;
}

namespace raftkv::server {

// Holds the values of the flags that must be parsed before they go into ServerOptions.
struct ClusterFlags {
  std::string listen_client_urls = "http://127.0.0.1:2379";
  std::string advertise_client_urls;
  std::string listen_peer_urls = "http://127.0.0.1:2380";
  std::string initial_advertise_peer_urls;
  std::string listen_http_urls;
  std::string listen_client_http_urls;
  std::string advertise_http_urls;
  std::string listen_metrics_urls;
  std::string initial_cluster;
  std::string initial_cluster_state = "new";
};

// Adds the flags to `app`, which fills in the other two arguments when it parses.
void DefineClusterFlags(CLI::App* app, ServerOptions* o, ClusterFlags* raw);

// Sets the name, the URLs, the members and the ids.
Status ResolveClusterFlags(const ClusterFlags& raw, ServerOptions* o,
                           std::vector<std::string>* warnings);

}  // namespace raftkv::server
