// Defines and checks the TLS flags of raftkvd. They have etcd's names and meanings.
#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "server/config/options.h"

namespace CLI {
class App;
}

namespace raftkv::server {

// Holds the values of the flags that must be parsed or checked before they go into ServerOptions.
struct TlsFlags {
  bool client_cert_auth = false;
  bool peer_client_cert_auth = false;
  std::string client_allowed_hostnames;
  std::string peer_allowed_hostnames;
  std::string client_allowed_common_names;
  std::string peer_allowed_common_names;
  std::string version_min = "TLS1.2";
  std::string version_max;
  std::string cipher_suites;
};

// Adds the flags to `app`, which fills in `options` and `flags` when it parses. Both must live
// until then.
void DefineTlsFlags(CLI::App* app, ServerOptions* options, TlsFlags* flags);

// Checks the flags against each other and against the listen URLs in `options`, which must be set
// already. Then sets the remaining TLS options. Returns kInvalidArgument if something is wrong,
// with a message that says what to do.
Status ResolveTlsFlags(const TlsFlags& flags, ServerOptions* options,
                       std::vector<std::string>* warnings);

}  // namespace raftkv::server
