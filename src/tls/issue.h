// Creates certificate authorities, issues certificates and writes revocation lists. All keys are
// ECDSA P-256, because a TLS handshake with such a key costs a server a twentieth of what it costs
// with RSA.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "tls/certificate.h"

namespace raftkv::tls {

// Holds a certificate and its key in PEM.
struct PemPair {
  std::string certificate;
  std::string key;  // secret
};

// Says what the owner of a certificate may do.
enum class Role {
  kMember,  // accept connections, and connect to other members
  kClient,  // only connect
};

struct CertificateRequest {
  std::string common_name;         // at most 64 bytes
  std::vector<std::string> hosts;  // DNS names and IP addresses at which its owner is reached
  Role role = Role::kClient;
  std::chrono::days valid_for{365};  // cut to the end of the authority's own certificate
};

// Returns a host in the form that certificates use: an IP address in its canonical form, or a DNS
// name in lower case, which may begin with "*.". Returns std::nullopt if the text is neither.
std::optional<std::string> ParseHost(const std::string& text);

// Returns a self-signed certificate for a member, with a new key. Leaves out what is no host.
StatusOr<PemPair> MakeSelfSigned(const std::vector<std::string>& hosts,
                                 std::chrono::days valid_for);

// Acts as a certificate authority: issues and revokes certificates. Not thread-safe.
class Authority {
 public:
  // Creates an authority, and returns its self-signed certificate and its key.
  static StatusOr<PemPair> Make(const std::string& common_name, std::chrono::days valid_for);
  // Loads an authority. Returns kInvalidArgument if the texts are damaged, if the key does not
  // match the certificate, or if the certificate is not an authority's.
  static StatusOr<Authority> Load(const PemPair& pair);

  const X509* certificate() const { return certificate_.get(); }
  // Returns a new certificate for the authority itself, in PEM. Certificates that it issued
  // earlier are valid with the new one too. Call it only for an authority that Make created.
  StatusOr<std::string> Renew(std::chrono::days valid_for) const;

  // Issues a certificate with a new key. Returns kInvalidArgument if the request is wrong.
  StatusOr<PemPair> Issue(const CertificateRequest& request) const;
  // Issues a certificate for an existing key. The key and the result are in PEM.
  StatusOr<std::string> IssueFor(const std::string& key, const CertificateRequest& request) const;

  // Returns a revocation list in PEM that contains the entries of `list` and the `serials`, in the
  // form that SerialNumber returns. `list` is "" or an earlier result for this authority. The new
  // list is valid for as long as the authority.
  StatusOr<std::string> Revoke(const std::string& list,
                               const std::vector<std::string>& serials) const;

 private:
  Authority(X509Ptr certificate, KeyPtr key)
      : certificate_(std::move(certificate)), key_(std::move(key)) {}

  X509Ptr certificate_;
  KeyPtr key_;
};

// Returns the certificate's serial number in upper-case hex digits.
std::string SerialNumber(const X509* certificate);

// Returns the serial numbers in a revocation list in PEM, in the form that SerialNumber returns.
// Returns kInvalidArgument if the list is damaged.
StatusOr<std::vector<std::string>> RevokedSerials(const std::string& list);

}  // namespace raftkv::tls
