// Reads the certificate files of a server or a client, and reloads them when they change.
//
// A new certificate, its key and the CAs take effect only when all of them can be used together.
// While an operator replaces the certificate and then its key, the old pair stays in force. A new
// revocation list takes effect at once, whatever state the other files are in.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <utility>

#include "common/status.h"
#include "tls/certificate.h"
#include "tls/chain.h"
#include "tls/memory_file.h"
#include "tls/tls_config.h"

namespace raftkv::tls {

// Holds the content of the files at one moment. Immutable.
struct Certificates {
  std::string identity_pem;  // the certificate chain and its key
  std::string ca_pem;
  // The revoked certificates: the issuer's name in DER, and the serial number.
  std::set<std::pair<std::string, std::string>> revoked;
  std::chrono::system_clock::time_point expiry;  // when the certificate in identity_pem expires
  bool has_weak_key = false;                     // such as RSA with 1024 bits
  TrustStore authorities;                        // those in ca_pem; null if that is empty

  bool operator==(const Certificates&) const = default;
};

class CertificateFiles {
 public:
  // Selects which certificate of the config is used: a server's own, or the one that it presents
  // as a client of others.
  enum class Side { kServer, kClient };

  // Reads all files. If one can't be used, returns an error that names it and says why.
  static StatusOr<std::unique_ptr<CertificateFiles>> Open(const TlsConfig& config, Side side);
  // Returns the files of a client that has none, and so trusts the system's CAs.
  static const CertificateFiles* None();

  CertificateFiles(const CertificateFiles&) = delete;
  CertificateFiles& operator=(const CertificateFiles&) = delete;

  const TlsConfig& config() const { return config_; }
  Side side() const { return side_; }
  // Returns what is in force now. Thread-safe.
  std::shared_ptr<const Certificates> current() const;

  // Reads the files again if one of them has changed. Returns true if they were read and all are
  // in force now, and false if nothing has changed. An error names the file that can't be used;
  // its old content stays in force. Not thread-safe.
  StatusOr<bool> Refresh();
  // Starts a thread that calls Refresh every second and logs changes and errors.
  void KeepFresh();

  // Returns OK if the other side may connect, or why not (see FindChain). `shown` is what it has
  // sent, with its own certificate first. A server must be valid for `host`; for a client, `host` is
  // not used. Thread-safe.
  Status Check(std::span<X509* const> shown, const std::string& host) const;

  // Return the paths at which gRPC reads the identity and the CAs that are in force, or "" if
  // there are none. These are files in this process's memory.
  std::string identity_path() const { return identity_file_.path(); }
  std::string ca_path() const { return ca_file_.path(); }

 private:
  CertificateFiles(const TlsConfig& config, Side side);

  std::string Stamp() const;
  Status CheckNames(const X509* leaf, const std::string& server) const;
  // Set their part of `certificates`, or leave that part unchanged if a file can't be used.
  Status LoadIdentity(Certificates* certificates) const;
  Status LoadRevoked(Certificates* certificates) const;

  const TlsConfig config_;
  const Side side_;
  const std::string cert_file_;
  const std::string key_file_;
  std::string stamp_;  // identifies the versions of the files that were read last
  MemoryFile identity_file_;
  MemoryFile ca_file_;
  mutable std::mutex mutex_;
  std::shared_ptr<const Certificates> current_;
  std::jthread thread_;  // of KeepFresh; it comes last, so that it ends first
};

}  // namespace raftkv::tls
