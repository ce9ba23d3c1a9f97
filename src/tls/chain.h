// Decides whether a certificate leads to a trusted one, by the rules of Go's crypto/x509, so that
// certificates which work with etcd work here.
//
// OpenSSL's own rules differ. It wants a self-signed root, tries only one issuer of each name,
// insists on key identifiers and on the key usage of the first certificate, and mistakes a
// certificate with its issuer's name for a self-signed one. So OpenSSL only parses, and checks
// signatures and name constraints.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <span>
#include <vector>

#include "common/status.h"
#include "tls/certificate.h"

namespace raftkv::tls {

// Holds the trusted certificates. Each one counts by itself, whoever has signed it.
using TrustStore = std::shared_ptr<X509_STORE>;
TrustStore TrustOnly(const std::vector<X509Ptr>& certificates);
// Returns the store with the system's CAs.
TrustStore SystemTrust();

// Says what the owner of a certificate is in a connection.
enum class Usage { kServer, kClient };

// Returns a valid chain from the first of `shown` to a certificate in `trusted`, followed by the
// trusted ones that have signed that, since they may be revoked. The rest of `shown` may be in any order, and may hold certificates that are not needed. If there is no such chain,
// returns why: kNotFound for an unknown authority, kOutOfRange for a certificate that is not valid
// now, and kFailedPrecondition for the rest. Thread-safe.
StatusOr<std::vector<X509Ptr>> FindChain(std::span<X509* const> shown, const TrustStore& trusted,
                                         Usage usage);

// Returns whether the certificate may sign others. If not, kIsNoAuthority says so after its name.
bool IsAuthority(X509* certificate, bool is_trusted);
inline constexpr char kIsNoAuthority[] =
    "is not that of an authority, so it can't sign others; an authority's needs basicConstraints "
    "with CA:TRUE, and keyCertSign if it has a key usage";

// Returns whether the certificate's extended key usage allows `usage`.
bool Allows(const X509* certificate, Usage usage);

}  // namespace raftkv::tls
