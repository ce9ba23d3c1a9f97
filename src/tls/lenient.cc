#include "tls/lenient.h"

#include <openssl/x509v3.h>

#include "common/log.h"
#include "tls/certificate.h"

namespace raftkv::tls {

bool HasIrregularNameFor(X509* certificate, const std::string& host) {
  // OpenSSL would take a leading dot for any name in that domain.
  if (host.empty() || host.starts_with('.')) return false;
  const bool is_address = X509_check_ip_asc(certificate, host.c_str(), 0) >= 0;
  const unsigned flags =
      X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | (is_address ? X509_CHECK_FLAG_NO_WILDCARDS : 0);
  return X509_check_host(certificate, host.data(), host.size(), flags, nullptr) == 1;
}

bool IsIrregularRoot(X509* certificate) {
  const uint32_t flags = X509_get_extension_flags(certificate);
  return (flags & (EXFLAG_BCONS | EXFLAG_V1)) == 0 && (flags & EXFLAG_SS) != 0 &&
         X509_check_ca(certificate) != 0;
}

void WarnOfIrregularNames(X509* certificate, const std::string& path) {
  for (const std::string& host : Hosts(certificate)) {
    const bool is_address = X509_check_ip_asc(certificate, host.c_str(), 0) == 0;
    const bool is_partial = host.contains('*') && !host.starts_with("*.");
    if (!is_address && !is_partial) continue;
    LogWarning(
        "{} has the {} {} as a DNS name. raftkv accepts that, but clients written in Go don't: "
        "replace the certificate",
        path, is_address ? "IP address" : "partial wildcard", host);
  }
}

void WarnOfIrregularRoot(X509* certificate, const std::string& path) {
  if (!IsIrregularRoot(certificate)) return;
  LogWarning(
      "the authority '{}' in {} lacks basicConstraints. raftkv accepts that, but clients written "
      "in Go don't: replace the certificate",
      CommonName(certificate), path);
}

}  // namespace raftkv::tls
