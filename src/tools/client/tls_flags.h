// Defines the TLS flags of client programs. They have etcdctl's names and meanings.
#pragma once

#include <string>

#include "common/status.h"
#include "tools/client/client.h"

namespace CLI {
class App;
}

namespace raftkv::tools::ctl {

struct TlsFlags {
  std::string cacert;
  std::string cert;
  std::string key;
  bool skip_verify = false;
  bool insecure_transport = true;
};

// Adds the flags to `app`, which fills in `flags` when it parses. Each flag can also be set by an
// environment variable whose name begins with RAFTKVCTL_.
void AddTlsOptions(CLI::App* app, TlsFlags* flags);

// Sets the endpoints and certificates in `options`. `endpoints` is the value of --endpoints. An
// endpoint without http:// or https:// uses TLS if a certificate flag is given, or
// --insecure-transport=false. Returns kInvalidArgument if a flag or file is wrong.
Status SetEndpoints(const std::string& endpoints, const TlsFlags& flags, ClientOptions* options);

}  // namespace raftkv::tools::ctl
