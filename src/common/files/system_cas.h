// Finds the system's trusted certificates for libraries that were not built for this system.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <initializer_list>

namespace raftkv {

// Returns the file to use in place of a library's `built_in` one. Returns null if that one exists,
// or no other does.
inline const char* CaFileInPlaceOf(const char* built_in) {
  if (built_in != nullptr && access(built_in, F_OK) == 0) return nullptr;
  if (const char* const chosen = std::getenv("SSL_CERT_FILE")) return chosen;
  for (const char* file : {"/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora
                           "/etc/ssl/ca-bundle.pem",                             // SUSE
                           "/etc/ssl/cert.pem"}) {
    if (access(file, R_OK) == 0) return file;
  }
  return nullptr;
}

}  // namespace raftkv
