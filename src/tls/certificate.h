// Reads X.509 certificates and their keys.
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::tls {

// Frees an object of OpenSSL's when its std::unique_ptr is destroyed.
template <typename T, void (*Free)(T*)>
struct Freer {
  void operator()(T* object) const { Free(object); }
};
using X509Ptr = std::unique_ptr<X509, Freer<X509, X509_free>>;
using SslContextPtr = std::shared_ptr<SSL_CTX>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Freer<EVP_PKEY, EVP_PKEY_free>>;

// OpenSSL's security level. Unlike Debian's default, it takes RSA keys of 1024 bits, as Go does.
inline constexpr int kSecurityLevel = 1;

// Returns all certificates in a PEM text, in order. Returns kInvalidArgument if there is none, or
// if one is damaged.
StatusOr<std::vector<X509Ptr>> ParseCertificates(const std::string& pem);

// Returns the private key in a PEM text. Returns kInvalidArgument if there is none, or if it has a
// password.
StatusOr<KeyPtr> ParseKey(const std::string& pem);

// Returns whether the certificate is valid for `host`, a DNS name or an IP address. The
// name may end with a dot. As in Go, only subject alternative names count, and a wildcard stands
// for the whole first label.
bool IsValidFor(const X509* certificate, const std::string& host);

// Return the whole name of the certificate's owner and of its issuer, such as "CN=n1,O=Example".
std::string SubjectText(const X509* certificate);
std::string IssuerText(const X509* certificate);

// Returns the DNS names and IP addresses for which the certificate is valid, in the certificate's
// order.
std::vector<std::string> Hosts(const X509* certificate);

// Lists them for an error message, and says of each that can never match why.
std::string HostsText(const X509* certificate);

// Returns the subject's common name, or "" if it has none. Of several, the last one counts, as in
// etcd: it is the most specific, such as alice in /DC=example/CN=Users/CN=alice.
std::string CommonName(const X509* certificate);

// Returns when the certificate expires, but no time after the year 2223.
std::chrono::system_clock::time_point Expiry(const X509* certificate);

// Returns whether a server may use the certificate: it names at least one host, and its extended
// key usage does not exclude servers.
bool IsForServers(const X509* certificate);

// Makes new connections of `context` present the certificate chain, whose first certificate
// belongs to `key`. Returns kInvalidArgument if OpenSSL refuses it, for example because the key is
// too short.
Status UseIdentity(const std::vector<X509Ptr>& chain, EVP_PKEY* key, SSL_CTX* context);

// Returns the text of OpenSSL's last error on this thread, and clears the thread's errors.
std::string LastOpensslError();

}  // namespace raftkv::tls
