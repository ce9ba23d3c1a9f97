// Holds the TLS settings of a server or a client. The fields hold the values of flags.
#pragma once

#include <string>
#include <vector>

namespace raftkv::tls {

struct TlsConfig {
  // The certificate chain in PEM, and the key to its first certificate. Set both or neither.
  std::string cert_file;
  std::string key_file;
  // The certificate that a server presents when it connects to other members. If empty, it
  // presents cert_file.
  std::string client_cert_file;
  std::string client_key_file;
  // The trusted CAs, in PEM; they need not be roots. A server that has this file demands a
  // certificate from every client. A client without it trusts the system's CAs.
  std::string ca_file;
  // Makes a server without ca_file demand certificates from the system's CAs.
  bool demands_system_cas = false;
  // A revocation list, in PEM or DER. Its certificates are refused.
  std::string crl_file;
  // If one of these is not empty, a server accepts only clients whose certificate is valid for one
  // of these host names or has one of these common names.
  std::vector<std::string> allowed_hostnames;
  std::vector<std::string> allowed_common_names;
  // Makes a client accept any server. Its traffic is then encrypted, but somebody in between can
  // pretend to be the server.
  bool skip_verification = false;
  // If not empty, a client also accepts servers whose certificate is valid for this name.
  std::string server_name;
  // These refuse TLS 1.2 and TLS 1.3.
  bool needs_tls_1_3 = false;
  bool needs_tls_1_2 = false;

  bool has_certificate() const { return !cert_file.empty(); }
  bool demands_certificates() const { return !ca_file.empty() || demands_system_cas; }
};

}  // namespace raftkv::tls
