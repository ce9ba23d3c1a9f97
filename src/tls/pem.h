// Reads and writes PEM, the text form of certificates and keys.
#pragma once

#include <openssl/bio.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "tls/certificate.h"

namespace raftkv::tls {

using CrlPtr = std::unique_ptr<X509_CRL, Freer<X509_CRL, X509_CRL_free>>;
using BioPtr = std::unique_ptr<BIO, Freer<BIO, BIO_free_all>>;

// Returns a source from which OpenSSL reads `text`, which must outlive it.
BioPtr ReadFrom(const std::string& text);

// Return the PEM text of certificates, a private key or a revocation list. Return kInternal if
// OpenSSL fails.
StatusOr<std::string> ToPem(const X509* certificate);
StatusOr<std::string> ToPem(const std::vector<X509Ptr>& certificates);
StatusOr<std::string> ToPem(const EVP_PKEY* key);
StatusOr<std::string> ToPem(const X509_CRL* list);

// Returns a file's content; PEM comes as NormalizeText returns it. Returns kIoError if it can't be
// read, and kInvalidArgument if it is far too large for certificates.
StatusOr<std::string> ReadPemFile(const std::string& path);

// Returns `status` with the file's path in front of the message.
Status InFile(const std::string& path, const Status& status);

// Returns the error for a call of OpenSSL that just failed: "can't WHAT: " and its reason.
Status OpensslFailed(const std::string& what);

}  // namespace raftkv::tls
