// Accepts some certificates that Go, and so etcd, refuses. OpenSSL accepts them, and so did version
// 0.2.0, whose clusters must keep working.
#pragma once

#include <openssl/x509.h>

#include <string>

namespace raftkv::tls {

// Returns whether a DNS name in the certificate is the IP address `host`, or has a partial wildcard that matches it.
bool HasIrregularNameFor(X509* certificate, const std::string& host);

// Returns whether a root's extensions allow it to sign, although it has no basicConstraints.
bool IsIrregularRoot(X509* certificate);

// Log a warning if a certificate from the file `path` depends on one of the two.
void WarnOfIrregularNames(X509* certificate, const std::string& path);
void WarnOfIrregularRoot(X509* certificate, const std::string& path);

}  // namespace raftkv::tls
