#include "tls/certificate.h"

#include <absl/strings/ascii.h>
#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>

#include "common/text.h"
#include "tls/chain.h"
#include "tls/pem.h"

namespace raftkv::tls {
namespace {

// Keeps OpenSSL from asking for a password on the terminal.
int NoPassword(char*, int, int, void*) { return 0; }

std::string NameText(const X509_NAME* name) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  char* text = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(out.get(), &text));
  return size == 0 ? "" : std::string(text, size);
}

}  // namespace

std::string LastOpensslError() {
  std::string text;
  if (const unsigned long code = ERR_peek_last_error(); code != 0) {  // NOLINT: OpenSSL's type
    const char* reason = ERR_reason_error_string(code);
    text = reason != nullptr ? reason : "error " + std::to_string(code);
  }
  ERR_clear_error();
  return text.empty() ? "unknown error" : text;
}

StatusOr<std::vector<X509Ptr>> ParseCertificates(const std::string& pem) {
  const BioPtr input = ReadFrom(pem);
  std::vector<X509Ptr> certificates;
  ERR_clear_error();
  while (X509* certificate = PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(certificate);
  }
  // OpenSSL reports the end of the text as an error too.
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string error = LastOpensslError();
  if (!at_end) return InvalidArgument("a certificate is damaged (" + error + ")");
  if (certificates.empty()) return InvalidArgument("there is no certificate in PEM format");
  return certificates;
}

StatusOr<KeyPtr> ParseKey(const std::string& pem) {
  const BioPtr input = ReadFrom(pem);
  KeyPtr key(PEM_read_bio_PrivateKey(input.get(), nullptr, NoPassword, nullptr));
  if (key == nullptr) {
    return InvalidArgument("there is no usable private key in PEM format (" + LastOpensslError() +
                           "); a key with a password can't be used");
  }
  return key;
}

bool IsValidFor(const X509* certificate, const std::string& host) {
  constexpr int kNoAddress = -2;
  X509* const leaf = const_cast<X509*>(certificate);  // NOLINT: OpenSSL's functions only read it
  if (const int found = X509_check_ip_asc(leaf, host.c_str(), 0); found != kNoAddress) {
    return found == 1;
  }
  const std::string as_given = absl::AsciiStrToLower(host);
  const std::string name = as_given.substr(0, as_given.size() - (host.ends_with('.') ? 1 : 0));
  const size_t dot = name.find('.');
  const std::string wildcard = dot == 0 || dot == std::string::npos ? name : "*" + name.substr(dot);
  return !name.empty() && std::ranges::any_of(Hosts(certificate), [&](std::string pattern) {
    absl::AsciiStrToLower(&pattern);
    return pattern == name || pattern == wildcard || pattern == as_given;
  });
}

std::string SubjectText(const X509* certificate) {
  return NameText(X509_get_subject_name(certificate));
}

std::string IssuerText(const X509* certificate) {
  return NameText(X509_get_issuer_name(certificate));
}

std::string CommonName(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  int at = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) {
    at = next;
  }
  if (at < 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) return "";
  std::string name(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return name;
}

std::chrono::system_clock::time_point Expiry(const X509* certificate) {
  std::tm end{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return {};
  // The clock ends in the year 2262, but 9999 is the usual way to say "never" (RFC 5280, 4.1.2.5).
  constexpr std::time_t kYear2223 = 8'000'000'000;
  return std::chrono::system_clock::from_time_t(
      std::clamp<std::time_t>(timegm(&end), 0, kYear2223));
}

std::vector<std::string> Hosts(const X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES, GENERAL_NAMES_free>> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> out;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    int type = 0;
    const auto* const value = static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(name, &type));
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const unsigned char* const data = ASN1_STRING_get0_data(value);
    const int size = ASN1_STRING_length(value);
    if (type == GEN_DNS) {
      out.emplace_back(reinterpret_cast<const char*>(data), static_cast<size_t>(size));
    } else if (size == 4 || size == 16) {
      char text[INET6_ADDRSTRLEN];
      out.emplace_back(inet_ntop(size == 4 ? AF_INET : AF_INET6, data, text, sizeof(text)));
    }
  }
  return out;
}

std::string HostsText(const X509* certificate) {
  std::vector<std::string> hosts = Hosts(certificate);
  for (std::string& host : hosts) {
    if (!IsValidFor(certificate, host)) {
      host += " (as a DNS name, which matches no address; reissue it with IP:" + host + ")";
    } else if (host.contains('*') && !host.starts_with("*.")) {
      host += " (a partial wildcard, which matches no host; reissue it with whole names)";
    }
  }
  return hosts.empty() ? "no host" : Join(hosts, ", ");
}

bool IsForServers(const X509* certificate) {
  return !Hosts(certificate).empty() && Allows(certificate, Usage::kServer);
}

Status UseIdentity(const std::vector<X509Ptr>& chain, EVP_PKEY* key, SSL_CTX* context) {
  SSL_CTX_set_security_level(context, kSecurityLevel);
  bool ok = SSL_CTX_use_certificate(context, chain.front().get()) == 1 &&
            SSL_CTX_use_PrivateKey(context, key) == 1;
  for (size_t i = 1; i < chain.size() && ok; ++i) {
    ok = SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  }
  if (ok) return Status::Ok();
  return InvalidArgument("OpenSSL does not take the certificate (" + LastOpensslError() + ")");
}

}  // namespace raftkv::tls
