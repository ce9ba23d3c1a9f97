// Makes the certificates of --auto-tls and --peer-auto-tls, in the data directory.
#pragma once

#include "common/status.h"
#include "server/config/options.h"

namespace raftkv::server {

// Writes the files that `options` name for them, unless those can be used for another 30 days.
Status MakeSelfSignedCertificates(const ServerOptions& options);

}  // namespace raftkv::server
