#include "tls/chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>

#include "common/files/system_cas.h"
#include "common/text.h"

namespace raftkv::tls {
namespace {

// Refuses SHA-1 and MD5, and RSA keys of fewer than 1024 bits.
constexpr int kSecurityBitsMin = 80;
// Limits the work that a stranger's certificates can cause.
constexpr int kSignatureChecksMax = 100;

using StoreContextPtr = std::unique_ptr<X509_STORE_CTX, Freer<X509_STORE_CTX, X509_STORE_CTX_free>>;
using ConstraintsPtr =
    std::unique_ptr<NAME_CONSTRAINTS, Freer<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free>>;

Status Fault(const X509* certificate, const std::string& problem,
             Code code = Code::kFailedPrecondition) {
  return {code, "the certificate of '" + CommonName(certificate) + "' " + problem};
}

// Checks what holds for each certificate of a chain, the trusted one too.
Status CheckAlone(X509* certificate, Usage usage) {
  if ((X509_get_extension_flags(certificate) & (EXFLAG_INVALID | EXFLAG_CRITICAL)) != 0) {
    return Fault(certificate, "has an extension that is malformed, or critical and unknown");
  }
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0) {
    return Fault(certificate, "is not yet valid; check the clocks", Code::kOutOfRange);
  }
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
    return Fault(certificate, "has expired on " + UtcText(Expiry(certificate)), Code::kOutOfRange);
  }
  if (EVP_PKEY_get_security_bits(X509_get0_pubkey(certificate)) < kSecurityBitsMin) {
    return Fault(certificate, "has a key that is too weak");
  }
  if (Allows(certificate, usage)) return Status::Ok();
  return Fault(certificate, usage == Usage::kClient
                                ? "is not for clients: its extended key usage lacks clientAuth"
                                : "is not for servers: its extended key usage lacks serverAuth");
}

// Checks that `issuer` may sign the last of `below`, and through it the others.
Status CheckAuthority(X509* issuer, const std::vector<X509*>& below, bool is_trusted) {
  if (!IsAuthority(issuer, is_trusted)) return Fault(issuer, kIsNoAuthority);
  if (const auto length_max = X509_get_pathlen(issuer);
      length_max >= 0 && std::ssize(below) - 1 > length_max) {
    return Fault(issuer, "allows fewer authorities below it (path length)");
  }
  const ConstraintsPtr constraints(static_cast<NAME_CONSTRAINTS*>(
      X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)));
  for (X509* certificate : below) {
    if (constraints && NAME_CONSTRAINTS_check(certificate, constraints.get()) != X509_V_OK) {
      return Fault(certificate, "has a name that its authority may not sign (name constraints)");
    }
  }
  return Status::Ok();
}

// Tries all ways from a certificate to a trusted one, depth first.
class ChainSearch {
 public:
  ChainSearch(std::span<X509* const> shown, X509_STORE* trusted, Usage usage)
      : shown_(shown), usage_(usage), lookup_(X509_STORE_CTX_new()), chain_{shown.front()} {
    X509_STORE_CTX_init(lookup_.get(), trusted, nullptr, nullptr);
  }

  StatusOr<std::vector<X509Ptr>> Run() {
    X509* const first = shown_.front();
    RAFTKV_RETURN_IF_ERROR(CheckAlone(first, usage_));
    if (!Has(TrustedNamed(X509_get_subject_name(first)), first) && !Extend()) {
      if (!fault_.ok()) return fault_;
      return Fault(first,
                   "is signed by an unknown authority, '" + IssuerText(first) +
                       "'; trust that one, or send the certificates in between too",
                   Code::kNotFound);
    }
    AppendTrustedIssuers();
    std::vector<X509Ptr> chain;
    for (X509* certificate : chain_) {
      X509_up_ref(certificate);
      chain.emplace_back(certificate);
    }
    return chain;
  }

 private:
  static bool Has(const std::vector<X509*>& certificates, const X509* wanted) {
    return std::ranges::any_of(certificates,
                               [wanted](X509* each) { return X509_cmp(each, wanted) == 0; });
  }

  std::vector<X509*> TrustedNamed(const X509_NAME* name) {
    std::vector<X509*> named;
    STACK_OF(X509)* const found = X509_STORE_CTX_get1_certs(lookup_.get(), name);
    for (int i = 0; i < sk_X509_num(found); ++i) {
      named.push_back(owned_.emplace_back(sk_X509_value(found, i)).get());
    }
    sk_X509_free(found);
    return named;
  }

  // Completes chain_ and returns true, or leaves it as it is.
  bool Extend() {
    const X509_NAME* const name = X509_get_issuer_name(chain_.back());
    for (X509* issuer : TrustedNamed(name)) {
      if (Append(issuer, /*is_trusted=*/true)) return true;
    }
    for (X509* issuer : shown_.subspan(1)) {
      if (X509_NAME_cmp(X509_get_subject_name(issuer), name) != 0) continue;
      if (!Append(issuer, /*is_trusted=*/false)) continue;
      if (Extend()) return true;
      chain_.pop_back();
    }
    return false;
  }

  void AppendTrustedIssuers() {
    for (size_t i = chain_.size() - 1; i < chain_.size(); ++i) {
      for (X509* issuer : TrustedNamed(X509_get_issuer_name(chain_[i]))) {
        if (Has(chain_, issuer) || X509_verify(chain_[i], X509_get0_pubkey(issuer)) != 1) continue;
        chain_.push_back(issuer);
        break;
      }
    }
  }

  bool Append(X509* issuer, bool is_trusted) {
    X509* const last = chain_.back();
    if (Has(chain_, issuer) || ++signature_checks_ > kSignatureChecksMax ||
        X509_verify(last, X509_get0_pubkey(issuer)) != 1) {
      return false;
    }
    int bits = 0;
    X509_get_signature_info(last, nullptr, nullptr, &bits, nullptr);
    Status status = bits >= kSecurityBitsMin
                        ? CheckAlone(issuer, usage_)
                        : Fault(last, "has a signature that is too weak, such as one with SHA-1");
    if (status.ok()) status = CheckAuthority(issuer, chain_, is_trusted);
    if (status.ok()) {
      chain_.push_back(issuer);
    } else if (fault_.ok()) {
      fault_ = status;
    }
    return status.ok();
  }

  const std::span<X509* const> shown_;
  const Usage usage_;
  const StoreContextPtr lookup_;
  std::vector<X509*> chain_;
  std::vector<X509Ptr> owned_;  // the trusted certificates that were looked up
  int signature_checks_ = 0;
  Status fault_;  // of the first real issuer that could not be used
};

}  // namespace

TrustStore TrustOnly(const std::vector<X509Ptr>& certificates) {
  TrustStore store(X509_STORE_new(), X509_STORE_free);
  for (const X509Ptr& certificate : certificates) {
    X509_STORE_add_cert(store.get(), certificate.get());
  }
  return store;
}

TrustStore SystemTrust() {
  // Never deleted, because gRPC's threads may use it until the process ends.
  static const auto* const system = [] {
    auto* store = new TrustStore(TrustOnly({}));
    X509_STORE_set_default_paths(store->get());
    if (const char* const file = CaFileInPlaceOf(X509_get_default_cert_file())) {
      X509_STORE_load_file(store->get(), file);
    }
    // Programs that use gRPC are given their CAs this way.
    if (const char* const file = std::getenv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH")) {
      X509_STORE_load_file(store->get(), file);
    }
    return store;
  }();
  return *system;
}

StatusOr<std::vector<X509Ptr>> FindChain(std::span<X509* const> shown, const TrustStore& trusted,
                                         Usage usage) {
  if (shown.empty()) return Status(Code::kFailedPrecondition, "there is no certificate");
  // The errors of a way that was tried in vain must not make a handshake fail.
  ERR_set_mark();
  StatusOr<std::vector<X509Ptr>> chain = ChainSearch(shown, trusted.get(), usage).Run();
  ERR_pop_to_mark();
  return chain;
}

bool IsAuthority(X509* certificate, bool is_trusted) {
  const uint32_t flags = X509_get_extension_flags(certificate);
  // Version 1 has no extensions that could say so.
  const bool is_marked = (flags & EXFLAG_CA) != 0 || (is_trusted && (flags & EXFLAG_V1) != 0);
  return is_marked && (X509_get_key_usage(certificate) & KU_KEY_CERT_SIGN) != 0;
}

bool Allows(const X509* certificate, Usage usage) {
  // Without the extension, all bits are set.
  const uint32_t usages = X509_get_extended_key_usage(const_cast<X509*>(certificate));
  return (usages & (XKU_ANYEKU | (usage == Usage::kServer ? XKU_SSL_SERVER : XKU_SSL_CLIENT))) != 0;
}

}  // namespace raftkv::tls
