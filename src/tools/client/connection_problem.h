// Finds out why a connection to a server failed. gRPC's own errors don't distinguish causes that
// need different action.
#pragma once

#include <chrono>
#include <string>

#include "tls/certificate_files.h"

namespace raftkv::tools::ctl {

// Connects to `endpoint` (see ClientOptions) once more, and returns the problem, worded to follow
// a colon, or "" if it finds none. Blocks for up to `timeout` in each step: connecting, the TLS
// handshake, and the server's first answer. Advice names the flags cacert, cert and key with
// `flag_prefix` before them.
std::string FindConnectionProblem(const std::string& endpoint, const tls::CertificateFiles& files,
                                  std::chrono::milliseconds timeout,
                                  const std::string& flag_prefix);

}  // namespace raftkv::tools::ctl
