// Manages the directory that holds the certificates of one cluster.
//
//   ca.crt, ca.key          the authority; whoever has its key can let anybody into the cluster
//   ca.crl                  the revocation list
//   ca.issued               all certificates it issued, one a line: serial number, expiry, name
//   NAME.crt, .key          a member
//   client-NAME.crt, .key   a client
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "tls/issue.h"

namespace raftkv::tools::ctl {

// Describes a certificate in the directory.
struct HeldCertificate {
  std::string name;  // the common name
  tls::Role role = tls::Role::kClient;
  std::vector<std::string> hosts;
  std::chrono::system_clock::time_point expiry;
  bool revoked = false;
};

// Returns the name of a certificate's files, without .crt and .key.
std::string FileNameOf(tls::Role role, const std::string& name);

// Holds a lock on the directory, so that two commands never change it at once. Replaces files
// atomically and durably. Errors name the file and say what to do. Not thread-safe.
class CertificateDirectory {
 public:
  // Opens a directory. Waits for its lock. Returns kNotFound if it has no authority.
  static StatusOr<std::unique_ptr<CertificateDirectory>> Open(const std::string& path);
  // Works like Open, but creates the directory and the authority if they don't exist. A new
  // authority is valid for ten years, or for `days` if that is longer.
  static StatusOr<std::unique_ptr<CertificateDirectory>> OpenOrMake(const std::string& path,
                                                                    std::chrono::days days);
  ~CertificateDirectory();
  CertificateDirectory(const CertificateDirectory&) = delete;
  CertificateDirectory& operator=(const CertificateDirectory&) = delete;

  const std::string& path() const { return path_; }
  bool is_new() const { return is_new_; }  // whether OpenOrMake created the authority
  std::chrono::system_clock::time_point authority_expiry() const;

  // Returns all certificates, in the order in which they were first issued.
  StatusOr<std::vector<HeldCertificate>> List() const;

  // Issues a certificate with a new key, unless the directory has one for the same hosts that was
  // not revoked. If only the hosts differ, the new certificate keeps the old key. Returns whether
  // it issued one. The request's hosts must be in the form that ParseHost returns.
  StatusOr<bool> Provide(const tls::CertificateRequest& request);
  // Replaces a certificate by a new one for the same key.
  Status Renew(const HeldCertificate& held, std::chrono::days valid_for);
  // Renews the authority's certificate if it expires within `days` and is self-signed. Returns
  // whether it did.
  StatusOr<bool> RenewAuthority(std::chrono::days days);
  // Revokes all certificates that were ever issued under this name.
  Status Revoke(const HeldCertificate& held);

 private:
  struct Issued {
    std::string serial;
    std::string expiry;
    std::string file_name;
  };

  CertificateDirectory(std::string path, int lock) : path_(std::move(path)), lock_(lock) {}

  static StatusOr<std::unique_ptr<CertificateDirectory>> Lock(const std::string& path);
  Status Load();
  Status MakeAuthority(std::chrono::days days);
  StatusOr<tls::Authority> LoadAuthority() const;
  StatusOr<std::vector<Issued>> ReadIssued() const;
  // Records the certificate in ca.issued, then writes its key, if that is new, and the certificate.
  // This order ensures that every certificate file can be revoked, and that no file is mistaken for
  // somebody else's.
  Status Keep(const std::string& file_name, const std::string& certificate,
              const std::string& new_key = "");
  // Adds serial numbers to ca.crl, and creates the file if it does not exist.
  Status ExtendList(const std::vector<std::string>& serials);
  std::string In(const std::string& file) const { return path_ + "/" + file; }

  const std::string path_;
  const int lock_;
  bool is_new_ = false;
  tls::X509Ptr authority_;
};

}  // namespace raftkv::tools::ctl
