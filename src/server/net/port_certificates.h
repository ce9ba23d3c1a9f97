// Holds the certificates of one port: those that its server uses, and those that this node uses to
// connect to the same port of other members.
#pragma once

#include <memory>
#include <string>

#include "common/status.h"
#include "server/net/dialer.h"
#include "tls/certificate_files.h"
#include "tls/tls_config.h"

namespace raftkv::server {

struct PortCertificates {
  std::unique_ptr<tls::CertificateFiles> own;      // for the server; null: no TLS
  std::unique_ptr<tls::CertificateFiles> to_show;  // for `dialer`; null: no TLS
  Dialer dialer;                                   // connects to other members

  // Reads the files in `config`, if any, and reloads them when they change. Returns
  // kInvalidArgument or kIoError if a file can't be used; the error names the file. If `config` has
  // no CAs, because clients need no certificate, `dialer` trusts the CAs in `members_ca_file`.
  static StatusOr<PortCertificates> Open(const tls::TlsConfig& config,
                                         const std::string& members_ca_file = "");
};

}  // namespace raftkv::server
