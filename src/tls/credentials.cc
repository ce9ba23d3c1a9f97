#include "tls/credentials.h"

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <openssl/err.h>

#include <cstdlib>

#include "common/log.h"
#include "common/log_pause.h"
#include "common/percent.h"
#include "common/text.h"

namespace raftkv::tls {
namespace {

namespace grpc_tls = grpc::experimental;

// How often gRPC looks for changed files, in seconds.
constexpr int kProviderRefresh = 1;

// Returns the host of a target such as dns:///n1:2380, 127.0.0.1:2380 or [::1]:2380.
std::string HostOf(std::string target) {
  if (const size_t slash = target.rfind('/'); slash != std::string::npos) {
    target.erase(0, slash + 1);
  }
  if (target.starts_with('[')) return target.substr(1, target.find(']') - 1);
  const size_t colon = target.rfind(':');
  // More than one colon means an IPv6 address without a port.
  return colon == target.find(':') ? target.substr(0, colon) : target;
}

// Accepts or refuses certificates for gRPC, which itself only checks that the other side has the key.
class Verifier final : public grpc_tls::ExternalCertificateVerifier {
 public:
  explicit Verifier(const CertificateFiles* files) : files_(files) {}

  bool Verify(grpc_tls::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)> /*callback*/, grpc::Status* result) override {
    const auto text = [](grpc::string_ref bytes) {
      return std::string(bytes.data(), bytes.size());
    };
    // On a server, the chain does not include the client's own certificate.
    const StatusOr<std::vector<X509Ptr>> certificates =
        ParseCertificates(text(request->peer_cert()) + text(request->peer_cert_full_chain()));
    std::vector<X509*> shown;
    if (certificates.ok()) {
      for (const X509Ptr& certificate : *certificates) shown.push_back(certificate.get());
    }
    const Status status = files_->Check(shown, HostOf(text(request->target_name())));
    if (!status.ok()) {
      if (files_->side() == CertificateFiles::Side::kServer) {
        LogRefusal(/*address=*/"", shown.empty() ? "" : SubjectText(shown[0]), status.message());
      }
      *result = {grpc::StatusCode::UNAUTHENTICATED, status.message()};
    }
    return true;  // the result is set; the callback is not used
  }

  void Cancel(grpc_tls::TlsCustomVerificationCheckRequest* /*request*/) override {}

 private:
  const CertificateFiles* const files_;
};

// Replaces OpenSSL's verification of the other side's certificate.
int VerifyPeer(X509_STORE_CTX* context, void* files) {
  const auto* ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const handshake = static_cast<Handshake*>(SSL_get_app_data(ssl));
  std::vector<X509*> shown{X509_STORE_CTX_get0_cert(context)};
  const STACK_OF(X509)* others = X509_STORE_CTX_get0_untrusted(context);
  for (int i = 0; i < sk_X509_num(others); ++i) shown.push_back(sk_X509_value(others, i));
  handshake->refusal = static_cast<const CertificateFiles*>(files)->Check(shown, handshake->host);
  if (handshake->refusal.ok()) return 1;
  handshake->subject = SubjectText(shown.front());
  // This chooses the alert that the other side gets.
  const Code code = handshake->refusal.code();
  X509_STORE_CTX_set_error(context, code == Code::kNotFound ? X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT
                                    : code == Code::kOutOfRange ? X509_V_ERR_CERT_HAS_EXPIRED
                                                                : X509_V_ERR_CERT_REJECTED);
  return 0;
}

// Prefers HTTP/2, which carries gRPC and all other requests. Proxies offer both protocols.
int ChooseProtocol(SSL*, const unsigned char** chosen, unsigned char* size,
                   const unsigned char* offered, unsigned int offered_size, void*) {
  static constexpr unsigned char kOwn[] = "\x02h2\x08http/1.1";
  unsigned char* out = nullptr;
  if (SSL_select_next_proto(&out, size, kOwn, sizeof(kOwn) - 1, offered, offered_size) !=
      OPENSSL_NPN_NEGOTIATED) {
    return SSL_TLSEXT_ERR_NOACK;
  }
  *chosen = out;
  return SSL_TLSEXT_ERR_OK;
}

// The variable from which gRPC reads the cipher suites for TLS 1.2, by OpenSSL's names.
constexpr char kCipherSuitesVariable[] = "GRPC_SSL_CIPHER_SUITES";

// For TLS 1.2: those that HTTP/2 allows (RFC 9113, appendix A).
constexpr char kDefaultCipherSuites[] =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-RSA-AES128-GCM-SHA256:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";

std::string WithSecurityLevel(const std::string& suites) {
  return suites + ":@SECLEVEL=" + std::to_string(kSecurityLevel);
}

// Returns OpenSSL's name of a cipher suite, or "".
std::string OpensslName(std::string name) {
  if (name.ends_with("_CHACHA20_POLY1305")) name += "_SHA256";  // Go has these short names too
  const char* const known = OPENSSL_cipher_name(name.c_str());
  return known == nullptr || std::string(known) == "(NONE)" ? "" : known;
}

Status UseIdentity(const std::string& pem, SSL_CTX* context) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<X509Ptr> chain, ParseCertificates(pem));
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, ParseKey(pem));
  return UseIdentity(chain, key.get(), context);
}

// gRPC takes the security level only with the cipher suites. Child processes inherit the variable,
// and other TLS libraries can't read it, so it is set only where it is needed.
void AllowWeakKeyInGrpc(const CertificateFiles& files) {
  if (!files.current()->has_weak_key) return;
  setenv(kCipherSuitesVariable, WithSecurityLevel(kDefaultCipherSuites).c_str(), /*replace=*/0);
}

// Lets OpenSSL complete the own chain from the CAs, and names them to clients.
Status AddAuthorities(const std::string& ca_pem, SSL_CTX* context) {
  if (ca_pem.empty()) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<X509Ptr> authorities, ParseCertificates(ca_pem));
  for (const X509Ptr& authority : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
    SSL_CTX_add_client_CA(context, authority.get());
  }
  return Status::Ok();
}

// OpenSSL would complete a lone certificate's chain anew for each handshake, and send the root too, which
// the other side would parse in vain.
void CompleteChainOnce(SSL_CTX* context) {
  STACK_OF(X509)* given = nullptr;
  SSL_CTX_get0_chain_certs(context, &given);
  if (given == nullptr) {
    SSL_CTX_build_cert_chain(context,
                             SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
    ERR_clear_error();
  }
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
}

// Returns a context with what servers and clients have in common.
StatusOr<SslContextPtr> MakeContext(const SSL_METHOD* method, const CertificateFiles* files) {
  const SslContextPtr context(SSL_CTX_new(method), SSL_CTX_free);
  if (context == nullptr) return Status(Code::kInternal, "OpenSSL: " + LastOpensslError());
  const TlsConfig& config = files->config();
  SSL_CTX_set_security_level(context.get(), kSecurityLevel);
  SSL_CTX_set_min_proto_version(context.get(),
                                config.needs_tls_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
  if (config.needs_tls_1_2) SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  const std::shared_ptr<const Certificates> certificates = files->current();
  if (!certificates->identity_pem.empty()) {
    RAFTKV_RETURN_IF_ERROR(UseIdentity(certificates->identity_pem, context.get()));
  }
  RAFTKV_RETURN_IF_ERROR(AddAuthorities(certificates->ca_pem, context.get()));
  CompleteChainOnce(context.get());
  if (!config.skip_verification || files->side() == CertificateFiles::Side::kServer) {
    SSL_CTX_set_cert_verify_callback(context.get(), VerifyPeer,
                                     const_cast<CertificateFiles*>(files));
  }
  // Resumed sessions are off, because they skip the check of the other side's certificate, which
  // may have been revoked meanwhile.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  const char* const chosen = std::getenv(kCipherSuitesVariable);
  const char* const suites = chosen == nullptr ? kDefaultCipherSuites : chosen;
  if (SSL_CTX_set_cipher_list(context.get(), suites) != 1) {
    return InvalidArgument("no cipher suite can be used (" + LastOpensslError() + ")");
  }
  return context;
}

}  // namespace

// New versions of gRPC deprecate these ways to set a provider, and Debian's has no other.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files) {
  AllowWeakKeyInGrpc(*files);
  const auto provider = std::make_shared<grpc_tls::FileWatcherCertificateProvider>(
      files->identity_path(), files->identity_path(), files->ca_path(), kProviderRefresh);
  grpc_tls::TlsServerCredentialsOptions options(provider);
  options.watch_identity_key_cert_pairs();
  if (files->config().demands_certificates()) {
    if (!files->ca_path().empty()) options.watch_root_certs();
    options.set_cert_request_type(GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_BUT_DONT_VERIFY);
    options.set_certificate_verifier(
        grpc_tls::ExternalCertificateVerifier::Create<Verifier>(files));
  }
  return grpc_tls::TlsServerCredentials(options);
}

std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const CertificateFiles* files) {
  AllowWeakKeyInGrpc(*files);
  grpc_tls::TlsChannelCredentialsOptions options;
  const bool has_identity = !files->identity_path().empty();
  const bool has_ca = !files->ca_path().empty();
  if (has_identity || has_ca) {
    options.set_certificate_provider(std::make_shared<grpc_tls::FileWatcherCertificateProvider>(
        files->identity_path(), files->identity_path(), files->ca_path(), kProviderRefresh));
  }
  if (has_identity) options.watch_identity_key_cert_pairs();
  if (has_ca) options.watch_root_certs();
  // The verifier checks the host that the channel connects to, and all calls are for that host.
  options.set_check_call_host(false);
  options.set_verify_server_certs(false);  // the verifier does that
  if (files->config().skip_verification) {
    options.set_certificate_verifier(std::make_shared<grpc_tls::NoOpCertificateVerifier>());
  } else {
    options.set_certificate_verifier(
        grpc_tls::ExternalCertificateVerifier::Create<Verifier>(files));
  }
  return grpc_tls::TlsCredentials(options);
}

#pragma GCC diagnostic pop

std::string ChannelTarget(const Url& url, grpc::ChannelArguments* arguments) {
  if (!url.is_unix()) return url.HostPort();
  if (url.is_https) arguments->SetSslTargetNameOverride(url.host);
  return "unix:" + PercentEncode(url.socket_path);
}

StatusOr<SslContextPtr> MakeServerContext(const CertificateFiles* files) {
  RAFTKV_ASSIGN_OR_RETURN(const SslContextPtr context, MakeContext(TLS_server_method(), files));
  SSL_CTX_set_alpn_select_cb(context.get(), ChooseProtocol, nullptr);
  if (files->config().demands_certificates()) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  }
  return context;
}

StatusOr<SslContextPtr> MakeClientContext(const CertificateFiles* files,
                                          const std::vector<std::string>& protocols) {
  if (files == nullptr) files = CertificateFiles::None();
  RAFTKV_ASSIGN_OR_RETURN(const SslContextPtr context, MakeContext(TLS_client_method(), files));
  std::string offered;
  for (const std::string& protocol : protocols) {
    offered += static_cast<char>(protocol.size());
    offered += protocol;
  }
  SSL_CTX_set_alpn_protos(context.get(), reinterpret_cast<const unsigned char*>(offered.data()),
                          static_cast<unsigned>(offered.size()));
  if (!files->config().skip_verification) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  }
  return context;
}

void SetHandshake(SSL* ssl, Handshake* handshake) {
  SSL_set_app_data(ssl, handshake);
  // Servers with several names choose their certificate by it. Addresses must not be sent.
  std::string name = handshake->host;
  if (name.ends_with('.')) name.pop_back();
  const bool is_address = name.find_first_not_of("0123456789.") == std::string::npos ||
                          name.find(':') != std::string::npos;
  if (!is_address) SSL_set_tlsext_host_name(ssl, name.c_str());
}

void LogRefusal(const std::string& address, const std::string& subject, const std::string& reason) {
  constexpr size_t kTextMax = 400;  // a stranger chooses the names
  static auto* const pauses = new LogPauses;
  const std::string what =
      (subject.empty() ? "" : "subject=\"" + subject.substr(0, kTextMax) + "\" ") + "reason=\"" +
      reason.substr(0, kTextMax) + "\"";
  if (!pauses->Over(address.substr(0, address.rfind(':')) + what)) return;
  LogWarning("refused a TLS connection {}{}", address.empty() ? "" : "address=" + address + " ",
             what);
}

StatusOr<bool> SetCipherSuites(const std::vector<std::string>& names) {
  std::vector<std::string> for_tls_1_2;
  bool has_tls_1_3 = false;
  for (const std::string& name : names) {
    const std::string known = OpensslName(name);
    if (known.starts_with("TLS_")) {
      has_tls_1_3 = true;  // as in Go, these can't be restricted
    } else if (!known.empty()) {
      for_tls_1_2.push_back(known);
    } else if (name.ends_with("_WITH_RC4_128_SHA") || name.ends_with("_WITH_3DES_EDE_CBC_SHA")) {
      LogWarning("the cipher suite {} is left out: it is insecure, and OpenSSL lacks it", name);
    } else {
      return InvalidArgument("'" + name +
                             "' is no cipher suite known here; use IANA's names, such as "
                             "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    }
  }
  if (for_tls_1_2.empty() && has_tls_1_3) return false;
  // Try the list first: gRPC would end the process if it can't use it.
  const std::string list = WithSecurityLevel(Join(for_tls_1_2, ":"));
  const SslContextPtr context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (for_tls_1_2.empty() || SSL_CTX_set_cipher_list(context.get(), list.c_str()) != 1) {
    LastOpensslError();
    return InvalidArgument("none of these cipher suites can be used: " + Join(names, ","));
  }
  setenv(kCipherSuitesVariable, list.c_str(), 1);
  return true;
}

}  // namespace raftkv::tls
