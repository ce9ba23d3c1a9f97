#include "tls/certificate_files.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <sys/stat.h>

#include <algorithm>
#include <sstream>
#include <vector>

#include "common/log.h"
#include "common/stop.h"
#include "common/text.h"
#include "tls/pem.h"

namespace raftkv::tls {
namespace {

constexpr auto kRefreshInterval = std::chrono::seconds(1);

std::string Der(const X509_NAME* name) {
  unsigned char* bytes = nullptr;
  const int size = i2d_X509_NAME(name, &bytes);
  if (size < 0) return "";
  std::string der(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  OPENSSL_free(bytes);
  return der;
}

std::string Bytes(const ASN1_INTEGER* number) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(number)),
          static_cast<size_t>(ASN1_STRING_length(number))};
}

using Revoked = decltype(Certificates::revoked);

// Adds the entries of one revocation list to `revoked`.
void AddRevoked(X509_CRL* list, Revoked* revoked) {
  const std::string issuer = Der(X509_CRL_get_issuer(list));
  const STACK_OF(X509_REVOKED)* all = X509_CRL_get_REVOKED(list);
  for (int i = 0; i < sk_X509_REVOKED_num(all); ++i) {
    revoked->emplace(issuer, Bytes(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(all, i))));
  }
}

// Reads one list in DER, or any number of them in PEM.
StatusOr<Revoked> ReadRevoked(const std::string& content) {
  Revoked revoked;
  const BioPtr input = ReadFrom(content);
  if (content.find("-----BEGIN") == std::string::npos) {
    const CrlPtr list(d2i_X509_CRL_bio(input.get(), nullptr));
    if (list == nullptr) {
      return InvalidArgument("it is no revocation list (" + LastOpensslError() + ")");
    }
    AddRevoked(list.get(), &revoked);
    return revoked;
  }
  int count = 0;
  while (X509_CRL* next = PEM_read_bio_X509_CRL(input.get(), nullptr, nullptr, nullptr)) {
    const CrlPtr list(next);
    AddRevoked(list.get(), &revoked);
    ++count;
  }
  // OpenSSL reports the end of the text as an error too.
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string error = LastOpensslError();
  if (count > 0 && at_end) return revoked;
  return InvalidArgument("it is no revocation list (" + error + ")");
}

}  // namespace

CertificateFiles::CertificateFiles(const TlsConfig& config, Side side)
    : config_(config),
      side_(side),
      cert_file_(side == Side::kClient && !config.client_cert_file.empty() ? config.client_cert_file
                                                                           : config.cert_file),
      key_file_(side == Side::kClient && !config.client_key_file.empty() ? config.client_key_file
                                                                         : config.key_file) {}

StatusOr<std::unique_ptr<CertificateFiles>> CertificateFiles::Open(const TlsConfig& config,
                                                                   Side side) {
  std::unique_ptr<CertificateFiles> files(new CertificateFiles(config, side));
  RAFTKV_RETURN_IF_ERROR(files->Refresh().status());
  return files;
}

const CertificateFiles* CertificateFiles::None() {
  // Never deleted, because gRPC may use it until the process ends.
  static const CertificateFiles* const none = Open({}, Side::kClient).value().release();
  return none;
}

std::shared_ptr<const Certificates> CertificateFiles::current() const {
  std::lock_guard lock(mutex_);
  return current_;
}

// Returns a text that changes when a file is replaced, written to, or gets other permissions.
std::string CertificateFiles::Stamp() const {
  std::ostringstream stamp;
  for (const std::string& path : {cert_file_, key_file_, config_.ca_file, config_.crl_file}) {
    struct stat file{};
    if (path.empty() || stat(path.c_str(), &file) != 0) file = {};
    stamp << file.st_dev << ' ' << file.st_ino << ' ' << file.st_size << ' ' << file.st_mtim.tv_sec
          << '.' << file.st_mtim.tv_nsec << ' ' << file.st_ctim.tv_sec << '.'
          << file.st_ctim.tv_nsec << '\n';
  }
  return stamp.str();
}

// Loads the certificate, its key and the CAs.
Status CertificateFiles::LoadIdentity(Certificates* certificates) const {
  Certificates loaded = *certificates;
  if (cert_file_.empty() != key_file_.empty()) {
    return InvalidArgument("a certificate needs its key, and a key its certificate; give both");
  }
  if (!cert_file_.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string cert_text, ReadPemFile(cert_file_));
    RAFTKV_ASSIGN_OR_RETURN(const std::string key_text, ReadPemFile(key_file_));
    const StatusOr<std::vector<X509Ptr>> chain = ParseCertificates(cert_text);
    if (!chain.ok()) return InFile(cert_file_, chain.status());
    const StatusOr<KeyPtr> key = ParseKey(key_text);
    if (!key.ok()) return InFile(key_file_, key.status());
    if (X509_check_private_key(chain->front().get(), key->get()) != 1) {
      LastOpensslError();
      return InvalidArgument(key_file_ + " is not the key to the certificate in " + cert_file_ +
                             "; give the two that belong together");
    }
    RAFTKV_ASSIGN_OR_RETURN(const std::string key_pem, ToPem(key->get()));
    RAFTKV_ASSIGN_OR_RETURN(const std::string chain_pem, ToPem(*chain));
    loaded.identity_pem = chain_pem + key_pem;
    loaded.has_weak_key = EVP_PKEY_get_security_bits(key->get()) < 112;
    loaded.expiry = Expiry(chain->front().get());
    if (loaded.expiry < std::chrono::system_clock::now()) {
      return InvalidArgument(cert_file_ + " has expired on " + UtcText(loaded.expiry) +
                             "; make a new certificate (raftkvctl certs renew)");
    }
    const SslContextPtr context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    const Status usable = UseIdentity(*chain, key->get(), context.get());
    if (!usable.ok()) return InFile(cert_file_, usable);
  }
  if (!config_.ca_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string text, ReadPemFile(config_.ca_file));
    const StatusOr<std::vector<X509Ptr>> authorities = ParseCertificates(text);
    if (!authorities.ok()) return InFile(config_.ca_file, authorities.status());
    RAFTKV_ASSIGN_OR_RETURN(loaded.ca_pem, ToPem(*authorities));
    if (loaded.ca_pem != certificates->ca_pem) loaded.authorities = TrustOnly(*authorities);
  }
  *certificates = std::move(loaded);
  return Status::Ok();
}

Status CertificateFiles::LoadRevoked(Certificates* certificates) const {
  if (config_.crl_file.empty()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const std::string text, ReadPemFile(config_.crl_file));
  StatusOr<Revoked> revoked = ReadRevoked(text);
  if (!revoked.ok()) return InFile(config_.crl_file, revoked.status());
  certificates->revoked = *std::move(revoked);
  return Status::Ok();
}

StatusOr<bool> CertificateFiles::Refresh() {
  // Take the stamp before reading, so that a file that changes meanwhile is read again.
  const std::string stamp = Stamp();
  if (stamp == stamp_) return false;
  const std::shared_ptr<const Certificates> before = current();
  Certificates now = before == nullptr ? Certificates() : *before;
  const Status revoked = LoadRevoked(&now);
  const Status identity = LoadIdentity(&now);
  const Status status = identity.ok() ? revoked : identity;
  // Wrong content is not read again until a file changes. But a file that can't be read may be
  // readable a moment later.
  if (status.code() != Code::kIoError) stamp_ = stamp;
  if (!status.ok() && before == nullptr) return status;
  if (before == nullptr || now != *before) {
    std::lock_guard lock(mutex_);
    current_ = std::make_shared<const Certificates>(now);
  }
  // Set these after the revocation list, so that no revoked certificate is accepted in between.
  for (const auto& [file, content] :
       {std::pair(&ca_file_, &now.ca_pem), {&identity_file_, &now.identity_pem}}) {
    if (content->empty()) continue;
    const Status kept = file->Set(*content);
    if (kept.ok()) continue;
    stamp_.clear();  // to try again
    return kept;
  }
  if (!status.ok()) return status;
  return true;
}

void CertificateFiles::KeepFresh() {
  thread_ = std::jthread([this](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "certificates");
    std::string last_problem;
    while (!WaitForStop(stop, kRefreshInterval)) {
      const std::shared_ptr<const Certificates> before = current();
      const StatusOr<bool> changed = Refresh();
      if (const auto now = current(); now != before) {
        LogInfo("new certificate files are in force certificate={} expires={} revoked={}",
                cert_file_.empty() ? "none" : cert_file_,
                cert_file_.empty() ? "never" : UtcText(now->expiry), now->revoked.size());
      }
      if (changed.ok() && *changed) last_problem.clear();
      if (!changed.ok() && changed.status().message() != last_problem) {
        last_problem = changed.status().message();
        LogWarning("a changed certificate file can't be used yet, the old one stays in force: {}",
                   last_problem);
      }
    }
  });
}

Status CertificateFiles::Check(std::span<X509* const> shown, const std::string& host) const {
  const std::shared_ptr<const Certificates> now = current();
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<X509Ptr> chain,
                          FindChain(shown, now->authorities ? now->authorities : SystemTrust(),
                                    side_ == Side::kServer ? Usage::kClient : Usage::kServer));
  // As in etcd, all that is shown counts, even above a trusted certificate.
  std::vector<X509*> all(shown.begin(), shown.end());
  for (const X509Ptr& each : chain) all.push_back(each.get());
  for (X509* each : all) {
    if (now->revoked.contains(
            {Der(X509_get_issuer_name(each)), Bytes(X509_get0_serialNumber(each))})) {
      return {Code::kFailedPrecondition,
              "the certificate of '" + CommonName(each) + "' is revoked"};
    }
  }
  return CheckNames(chain.front().get(), host);
}

Status CertificateFiles::CheckNames(const X509* leaf, const std::string& server) const {
  if (side_ == Side::kClient) {
    const std::string& name = config_.server_name.empty() ? server : config_.server_name;
    if (IsValidFor(leaf, name)) return Status::Ok();
    return {Code::kFailedPrecondition,
            "its certificate is not valid for " + name + ", but for " + HostsText(leaf)};
  }
  const auto& names = config_.allowed_common_names;
  const auto& hosts = config_.allowed_hostnames;
  if (names.empty() && hosts.empty()) return Status::Ok();
  const std::string common_name = CommonName(leaf);
  const auto has_host = [leaf](const std::string& host) { return IsValidFor(leaf, host); };
  if (std::ranges::contains(names, common_name) || std::ranges::any_of(hosts, has_host))
    return Status::Ok();
  return {Code::kFailedPrecondition,
          "the certificate of '" + common_name + "' has none of the allowed names"};
}

}  // namespace raftkv::tls
