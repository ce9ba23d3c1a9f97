#include "tls/issue.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "tls/chain.h"
#include "tls/pem.h"

namespace raftkv::tls {
namespace {

// Certificates are valid from a little earlier, because other machines' clocks may be behind.
constexpr long kStartsBeforeSeconds = 10 * 60;
constexpr size_t kCommonNameBytesMax = 64;  // RFC 5280, ub-common-name

using BignumPtr = std::unique_ptr<BIGNUM, Freer<BIGNUM, BN_free>>;
using IntegerPtr = std::unique_ptr<ASN1_INTEGER, Freer<ASN1_INTEGER, ASN1_INTEGER_free>>;
using TimePtr = std::unique_ptr<ASN1_TIME, Freer<ASN1_TIME, ASN1_TIME_free>>;
using ExtensionPtr = std::unique_ptr<X509_EXTENSION, Freer<X509_EXTENSION, X509_EXTENSION_free>>;
using NamesPtr = std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES, GENERAL_NAMES_free>>;
using NamePtr = std::unique_ptr<GENERAL_NAME, Freer<GENERAL_NAME, GENERAL_NAME_free>>;
using RevokedPtr = std::unique_ptr<X509_REVOKED, Freer<X509_REVOKED, X509_REVOKED_free>>;

StatusOr<KeyPtr> NewKey() {
  KeyPtr key(EVP_EC_gen("P-256"));
  if (key == nullptr) return OpensslFailed("make a key");
  return key;
}

std::string ToHex(const ASN1_INTEGER* number) {
  const BignumPtr value(ASN1_INTEGER_to_BN(number, nullptr));
  char* const digits = BN_bn2hex(value.get());
  std::string out = digits;
  OPENSSL_free(digits);
  return out;
}

bool SetRandomSerial(X509* certificate) {
  const BignumPtr number(BN_new());
  return BN_rand(number.get(), 128, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool SetCommonName(X509* certificate, const std::string& name) {
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                    MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(name.data()),
                                    static_cast<int>(name.size()), -1, 0) == 1;
}

// Adds an extension, whose value has the syntax of OpenSSL's configuration files. Use it only for
// constant values: text from outside could add more than one.
bool AddExtension(X509* certificate, X509* issuer, int nid, const char* value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const ExtensionPtr extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

// Returns the canonical form of an IP address, or "" if the text is not one.
std::string ParseAddress(const std::string& text) {
  in6_addr address;
  for (const int family : {AF_INET, AF_INET6}) {
    char canonical[INET6_ADDRSTRLEN];
    if (inet_pton(family, text.c_str(), &address) != 1) continue;
    return inet_ntop(family, &address, canonical, sizeof(canonical));
  }
  return "";
}

bool IsDnsName(std::string name) {
  if (name.starts_with("*.")) name.erase(0, 2);
  if (name.empty() || name.size() > 253) return false;
  // A name that ends in a number is a mistyped address (RFC 3696, section 2).
  const std::string last = name.substr(name.rfind('.') + 1);
  if (last.find_first_not_of("0123456789") == std::string::npos) return false;
  const std::vector<std::string> labels = absl::StrSplit(name, '.');
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  return std::ranges::all_of(labels, [&](const std::string& label) {
    return !label.empty() && label.size() <= 63 && label.front() != '-' && label.back() != '-' &&
           std::ranges::all_of(label, is_plain);
  });
}

NamePtr ToGeneralName(const std::string& host) {
  NamePtr name(GENERAL_NAME_new());
  if (!ParseAddress(host).empty()) {
    ASN1_OCTET_STRING* const address = a2i_IPADDRESS(host.c_str());
    if (address == nullptr) return nullptr;
    GENERAL_NAME_set0_value(name.get(), GEN_IPADD, address);
  } else {
    ASN1_IA5STRING* const text = ASN1_IA5STRING_new();
    ASN1_STRING_set(text, host.data(), static_cast<int>(host.size()));
    GENERAL_NAME_set0_value(name.get(), GEN_DNS, text);
  }
  return name;
}

bool AddHosts(X509* certificate, const std::vector<std::string>& hosts) {
  if (hosts.empty()) return true;
  const NamesPtr names(GENERAL_NAMES_new());
  for (const std::string& host : hosts) {
    NamePtr name = ToGeneralName(host);
    if (name == nullptr || sk_GENERAL_NAME_push(names.get(), name.get()) == 0) return false;
    name.release();  // `names` owns it now
  }
  return X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) ==
         1;
}

// Sets the fields that all certificates have.
bool SetBasics(X509* certificate, EVP_PKEY* key, const std::string& name,
               std::chrono::days valid_for) {
  return X509_set_version(certificate, X509_VERSION_3) == 1 && SetRandomSerial(certificate) &&
         SetCommonName(certificate, name) && X509_set_pubkey(certificate, key) == 1 &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -kStartsBeforeSeconds) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), static_cast<int>(valid_for.count()), 0,
                          nullptr) != nullptr;
}

Status CheckName(const std::string& name, std::chrono::days valid_for) {
  if (name.empty() || name.size() > kCommonNameBytesMax) {
    return InvalidArgument("the name '" + name + "' must have 1 to 64 bytes");
  }
  if (valid_for < std::chrono::days(1) || valid_for > std::chrono::days(36'500)) {
    return InvalidArgument("a certificate is valid for 1 to 36500 days");
  }
  return Status::Ok();
}

StatusOr<CrlPtr> ParseList(const std::string& pem) {
  CrlPtr list(PEM_read_bio_X509_CRL(ReadFrom(pem).get(), nullptr, nullptr, nullptr));
  if (list == nullptr) return InvalidArgument("no revocation list in PEM: " + LastOpensslError());
  return list;
}

bool AddSerial(X509_CRL* list, const std::string& serial, const ASN1_TIME* now) {
  BIGNUM* number = nullptr;
  if (serial.empty() || BN_hex2bn(&number, serial.c_str()) != static_cast<int>(serial.size())) {
    BN_free(number);
    return false;
  }
  const BignumPtr owned(number);
  const IntegerPtr value(BN_to_ASN1_INTEGER(number, nullptr));
  X509_REVOKED* found = nullptr;
  if (X509_CRL_get0_by_serial(list, &found, value.get()) != 0) return true;
  RevokedPtr revoked(X509_REVOKED_new());
  if (X509_REVOKED_set_serialNumber(revoked.get(), value.get()) != 1 ||
      X509_REVOKED_set_revocationDate(revoked.get(), const_cast<ASN1_TIME*>(now)) != 1 ||
      X509_CRL_add0_revoked(list, revoked.get()) != 1) {
    return false;
  }
  revoked.release();  // `list` owns it now
  return true;
}

// Increments the list's number, by which readers find the newest list.
bool CountUp(X509_CRL* list) {
  const IntegerPtr before(
      static_cast<ASN1_INTEGER*>(X509_CRL_get_ext_d2i(list, NID_crl_number, nullptr, nullptr)));
  const IntegerPtr number(ASN1_INTEGER_new());
  const int64_t last = before == nullptr ? 0 : ASN1_INTEGER_get(before.get());
  return ASN1_INTEGER_set_int64(number.get(), last + 1) == 1 &&
         X509_CRL_add1_ext_i2d(list, NID_crl_number, number.get(), 0, X509V3_ADD_REPLACE) == 1;
}

// Returns a new self-signed certificate for an authority.
StatusOr<std::string> SignItself(EVP_PKEY* key, const std::string& name,
                                 std::chrono::days valid_for) {
  const X509Ptr certificate(X509_new());
  X509* const c = certificate.get();
  // "pathlen:0" means that it can't sign other authorities.
  if (!SetBasics(c, key, name, valid_for) ||
      X509_set_issuer_name(c, X509_get_subject_name(c)) != 1 ||
      !AddExtension(c, c, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") ||
      !AddExtension(c, c, NID_key_usage, "critical,keyCertSign,cRLSign") ||
      !AddExtension(c, c, NID_subject_key_identifier, "hash") ||
      X509_sign(c, key, EVP_sha256()) == 0) {
    return OpensslFailed("make a certificate authority");
  }
  return ToPem(c);
}

}  // namespace

std::optional<std::string> ParseHost(const std::string& text) {
  if (std::string address = ParseAddress(text); !address.empty()) return address;
  if (!IsDnsName(text)) return std::nullopt;
  return absl::AsciiStrToLower(text);
}

StatusOr<PemPair> MakeSelfSigned(const std::vector<std::string>& hosts,
                                 std::chrono::days valid_for) {
  constexpr char kName[] = "raftkv self-signed";
  RAFTKV_RETURN_IF_ERROR(CheckName(kName, valid_for));
  std::vector<std::string> valid = hosts;
  std::erase_if(valid, [](const std::string& host) { return !ParseHost(host); });
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, NewKey());
  const X509Ptr certificate(X509_new());
  X509* const c = certificate.get();
  if (!SetBasics(c, key.get(), kName, valid_for) ||
      X509_set_issuer_name(c, X509_get_subject_name(c)) != 1 ||
      !AddExtension(c, c, NID_basic_constraints, "critical,CA:FALSE") ||
      !AddExtension(c, c, NID_ext_key_usage, "serverAuth,clientAuth") || !AddHosts(c, valid) ||
      X509_sign(c, key.get(), EVP_sha256()) == 0) {
    return OpensslFailed("make a self-signed certificate");
  }
  PemPair pair;
  RAFTKV_ASSIGN_OR_RETURN(pair.certificate, ToPem(c));
  RAFTKV_ASSIGN_OR_RETURN(pair.key, ToPem(key.get()));
  return pair;
}

StatusOr<PemPair> Authority::Make(const std::string& common_name, std::chrono::days valid_for) {
  RAFTKV_RETURN_IF_ERROR(CheckName(common_name, valid_for));
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, NewKey());
  PemPair pair;
  RAFTKV_ASSIGN_OR_RETURN(pair.certificate, SignItself(key.get(), common_name, valid_for));
  RAFTKV_ASSIGN_OR_RETURN(pair.key, ToPem(key.get()));
  return pair;
}

StatusOr<std::string> Authority::Renew(std::chrono::days valid_for) const {
  const std::string name = CommonName(certificate_.get());
  RAFTKV_RETURN_IF_ERROR(CheckName(name, valid_for));
  return SignItself(key_.get(), name, valid_for);
}

StatusOr<Authority> Authority::Load(const PemPair& pair) {
  RAFTKV_ASSIGN_OR_RETURN(std::vector<X509Ptr> certificates, ParseCertificates(pair.certificate));
  RAFTKV_ASSIGN_OR_RETURN(KeyPtr key, ParseKey(pair.key));
  if (X509_check_private_key(certificates.front().get(), key.get()) != 1) {
    LastOpensslError();
    return InvalidArgument("the key belongs to another certificate");
  }
  if (!IsAuthority(certificates.front().get(), /*is_trusted=*/true)) {
    return InvalidArgument(std::string("the certificate ") + kIsNoAuthority);
  }
  return Authority(std::move(certificates.front()), std::move(key));
}

StatusOr<PemPair> Authority::Issue(const CertificateRequest& request) const {
  PemPair pair;
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, NewKey());
  RAFTKV_ASSIGN_OR_RETURN(pair.key, ToPem(key.get()));
  RAFTKV_ASSIGN_OR_RETURN(pair.certificate, IssueFor(pair.key, request));
  return pair;
}

StatusOr<std::string> Authority::IssueFor(const std::string& key_pem,
                                          const CertificateRequest& request) const {
  RAFTKV_RETURN_IF_ERROR(CheckName(request.common_name, request.valid_for));
  for (const std::string& host : request.hosts) {
    if (!ParseHost(host))
      return InvalidArgument("'" + host + "' is no host name and no IP address");
  }
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, ParseKey(key_pem));
  const X509Ptr certificate(X509_new());
  X509* const c = certificate.get();
  X509* const issuer = certificate_.get();
  const char* const usage = request.role == Role::kMember ? "serverAuth,clientAuth" : "clientAuth";
  bool made = SetBasics(c, key.get(), request.common_name, request.valid_for) &&
              X509_set_issuer_name(c, X509_get_subject_name(issuer)) == 1;
  // A certificate is useless after its authority's has expired, so it must not show a later date.
  const ASN1_TIME* const end = X509_get0_notAfter(issuer);
  if (made && ASN1_TIME_compare(X509_get0_notAfter(c), end) > 0) {
    made = X509_set1_notAfter(c, end) == 1;
  }
  if (!made || !AddExtension(c, issuer, NID_basic_constraints, "critical,CA:FALSE") ||
      !AddExtension(c, issuer, NID_key_usage, "critical,digitalSignature") ||
      !AddExtension(c, issuer, NID_ext_key_usage, usage) ||
      !AddExtension(c, issuer, NID_subject_key_identifier, "hash") ||
      !AddExtension(c, issuer, NID_authority_key_identifier, "keyid") ||
      !AddHosts(c, request.hosts) || X509_sign(c, key_.get(), EVP_sha256()) == 0) {
    return OpensslFailed("make a certificate for " + request.common_name);
  }
  return ToPem(c);
}

StatusOr<std::string> Authority::Revoke(const std::string& before,
                                        const std::vector<std::string>& serials) const {
  CrlPtr list;
  if (before.empty()) {
    list.reset(X509_CRL_new());
  } else {
    RAFTKV_ASSIGN_OR_RETURN(list, ParseList(before));
    if (X509_CRL_verify(list.get(), key_.get()) != 1) {
      LastOpensslError();
      return InvalidArgument("the revocation list was signed by another authority");
    }
  }
  const TimePtr now(ASN1_TIME_adj(nullptr, time(nullptr), 0, 0));
  for (const std::string& serial : serials) {
    if (!AddSerial(list.get(), serial, now.get())) {
      return InvalidArgument("'" + serial + "' is no serial number");
    }
  }
  const TimePtr start(ASN1_TIME_adj(nullptr, time(nullptr), 0, -kStartsBeforeSeconds));
  if (X509_CRL_set_version(list.get(), X509_CRL_VERSION_2) != 1 ||
      X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(certificate_.get())) != 1 ||
      X509_CRL_set1_lastUpdate(list.get(), start.get()) != 1 ||
      X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(certificate_.get())) != 1 ||
      !CountUp(list.get()) || X509_CRL_sort(list.get()) != 1 ||
      X509_CRL_sign(list.get(), key_.get(), EVP_sha256()) == 0) {
    return OpensslFailed("make a revocation list");
  }
  return ToPem(list.get());
}

std::string SerialNumber(const X509* certificate) {
  return ToHex(X509_get0_serialNumber(certificate));
}

StatusOr<std::vector<std::string>> RevokedSerials(const std::string& pem) {
  RAFTKV_ASSIGN_OR_RETURN(const CrlPtr list, ParseList(pem));
  std::vector<std::string> out;
  const auto* const revoked = X509_CRL_get_REVOKED(list.get());
  for (int i = 0; i < sk_X509_REVOKED_num(revoked); ++i) {
    out.push_back(ToHex(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(revoked, i))));
  }
  return out;
}

}  // namespace raftkv::tls
