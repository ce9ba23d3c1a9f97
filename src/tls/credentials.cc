#include "tls/credentials.h"

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <openssl/err.h>

#include <cstdlib>

#include "common/log.h"
#include "common/log_pause.h"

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

// Logs why a client is refused. It may come back as often as it likes, so not every time.
void LogRefusal(const Status& status) {
  static LogPause log_pause;
  if (log_pause.Over()) LogWarning("refused a TLS connection reason=\"{}\"", status.message());
}

Status NotValidFor(const std::string& host) {
  return {Code::kFailedPrecondition,
          "the server's certificate is not valid for the host '" + host + "'"};
}

// Accepts or refuses certificates whose signatures gRPC has verified.
class Verifier final : public grpc_tls::ExternalCertificateVerifier {
 public:
  explicit Verifier(const CertificateFiles* files) : files_(files) {}

  bool Verify(grpc_tls::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)> /*callback*/, grpc::Status* result) override {
    const Status status = Decide(*request);
    if (!status.ok()) {
      if (files_->side() == CertificateFiles::Side::kServer) LogRefusal(status);
      *result = {grpc::StatusCode::UNAUTHENTICATED, status.message()};
    }
    return true;  // the result is set; the callback is not used
  }

  void Cancel(grpc_tls::TlsCustomVerificationCheckRequest* /*request*/) override {}

 private:
  Status Decide(const grpc_tls::TlsCustomVerificationCheckRequest& request) const {
    const auto text = [](grpc::string_ref bytes) {
      return std::string(bytes.data(), bytes.size());
    };
    // On a server, the chain does not include the client's own certificate.
    RAFTKV_ASSIGN_OR_RETURN(
        const std::vector<X509Ptr> certificates,
        ParseCertificates(text(request.peer_cert()) + text(request.peer_cert_full_chain())));
    std::vector<const X509*> chain;
    for (const X509Ptr& certificate : certificates) chain.push_back(certificate.get());
    RAFTKV_RETURN_IF_ERROR(files_->Check(chain));
    if (files_->side() == CertificateFiles::Side::kServer) return Status::Ok();
    const std::string host = HostOf(text(request.target_name()));
    if (IsValidFor(chain.front(), host)) return Status::Ok();
    return NotValidFor(host);
  }

  const CertificateFiles* const files_;
};

// Replaces OpenSSL's verification of the other side's certificate.
int VerifyPeer(X509_STORE_CTX* context, void* certificate_files) {
  if (X509_verify_cert(context) != 1) return 0;
  std::vector<const X509*> chain;
  const STACK_OF(X509)* verified = X509_STORE_CTX_get0_chain(context);
  for (int i = 0; i < sk_X509_num(verified); ++i) chain.push_back(sk_X509_value(verified, i));
  const auto* files = static_cast<const CertificateFiles*>(certificate_files);
  Status status = files == nullptr ? Status::Ok() : files->Check(chain);
  const auto* ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const auto* host = static_cast<const std::string*>(SSL_get_app_data(ssl));
  if (status.ok() && host != nullptr && !IsValidFor(chain.front(), *host)) {
    status = NotValidFor(*host);
  }
  if (status.ok()) return 1;
  LogRefusal(status);
  X509_STORE_CTX_set_error(context, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

// Chooses the server's protocol for clients that offer it, and nothing for the others. `protocol`
// is its name behind its length.
int ChooseProtocol(SSL*, const unsigned char** chosen, unsigned char* size,
                   const unsigned char* offered, unsigned int offered_size, void* protocol) {
  const auto* name = static_cast<const unsigned char*>(protocol);
  unsigned char* out = nullptr;
  if (SSL_select_next_proto(&out, size, name, name[0] + 1U, offered, offered_size) !=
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

Status UseIdentity(const std::string& pem, SSL_CTX* context) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<X509Ptr> chain, ParseCertificates(pem));
  RAFTKV_ASSIGN_OR_RETURN(const KeyPtr key, ParseKey(pem));
  return UseIdentity(chain, key.get(), context);
}

StatusOr<std::vector<X509Ptr>> TrustAuthorities(const std::string& ca_pem, SSL_CTX* context) {
  RAFTKV_ASSIGN_OR_RETURN(std::vector<X509Ptr> authorities, ParseCertificates(ca_pem));
  for (const X509Ptr& authority : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
  }
  return authorities;
}

Status DemandCertificates(const std::string& ca_pem, const CertificateFiles* files,
                          SSL_CTX* context) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<X509Ptr> authorities,
                          TrustAuthorities(ca_pem, context));
  for (const X509Ptr& authority : authorities) SSL_CTX_add_client_CA(context, authority.get());
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_cert_verify_callback(context, VerifyPeer, const_cast<CertificateFiles*>(files));
  return Status::Ok();
}

// Returns a context with what servers and clients have in common.
StatusOr<SslContextPtr> MakeContext(const SSL_METHOD* method) {
  const SslContextPtr context(SSL_CTX_new(method), SSL_CTX_free);
  if (context == nullptr) return Status(Code::kInternal, "OpenSSL: " + LastOpensslError());
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  // Resumed sessions are off, because they skip the check of the other side's certificate, which
  // may have been revoked meanwhile.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  const char* const chosen = std::getenv(kCipherSuitesVariable);
  const char* const suites = chosen == nullptr ? kDefaultCipherSuites : chosen;
  if (SSL_CTX_set_cipher_list(context.get(), suites) != 1) {
    return InvalidArgument("no cipher suite can be used (" + LastOpensslError() + ")");
  }
  return context;
}

}  // namespace

std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files) {
  const auto provider = std::make_shared<grpc_tls::FileWatcherCertificateProvider>(
      files->identity_path(), files->identity_path(), files->ca_path(), kProviderRefresh);
  grpc_tls::TlsServerCredentialsOptions options(provider);
  options.watch_identity_key_cert_pairs();
  if (files->config().demands_certificates()) {
    options.watch_root_certs();
    options.set_cert_request_type(GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
    options.set_certificate_verifier(
        grpc_tls::ExternalCertificateVerifier::Create<Verifier>(files));
  }
  return grpc_tls::TlsServerCredentials(options);
}

std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const CertificateFiles* files) {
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
  if (files->config().skip_verification) {
    options.set_verify_server_certs(false);
    options.set_certificate_verifier(std::make_shared<grpc_tls::NoOpCertificateVerifier>());
  } else {
    options.set_certificate_verifier(
        grpc_tls::ExternalCertificateVerifier::Create<Verifier>(files));
  }
  return grpc_tls::TlsCredentials(options);
}

StatusOr<SslContextPtr> MakeServerContext(const CertificateFiles* files, Protocol protocol) {
  static unsigned char http1[] = "\x08http/1.1";
  static unsigned char http2[] = "\x02h2";
  const std::shared_ptr<const Certificates> certificates = files->current();
  RAFTKV_ASSIGN_OR_RETURN(const SslContextPtr context, MakeContext(TLS_server_method()));
  SSL_CTX_set_alpn_select_cb(context.get(), ChooseProtocol,
                             protocol == Protocol::kHttp1 ? http1 : http2);
  RAFTKV_RETURN_IF_ERROR(UseIdentity(certificates->identity_pem, context.get()));
  if (files->config().demands_certificates()) {
    RAFTKV_RETURN_IF_ERROR(DemandCertificates(certificates->ca_pem, files, context.get()));
  }
  return context;
}

StatusOr<SslContextPtr> MakeClientContext(const CertificateFiles* files,
                                          const std::vector<std::string>& protocols) {
  RAFTKV_ASSIGN_OR_RETURN(const SslContextPtr context, MakeContext(TLS_client_method()));
  std::string offered;
  for (const std::string& protocol : protocols) {
    offered += static_cast<char>(protocol.size());
    offered += protocol;
  }
  SSL_CTX_set_alpn_protos(context.get(), reinterpret_cast<const unsigned char*>(offered.data()),
                          static_cast<unsigned>(offered.size()));
  const std::shared_ptr<const Certificates> certificates =
      files == nullptr ? std::make_shared<const Certificates>() : files->current();
  if (!certificates->identity_pem.empty()) {
    RAFTKV_RETURN_IF_ERROR(UseIdentity(certificates->identity_pem, context.get()));
  }
  if (files != nullptr && files->config().skip_verification) return context;
  if (certificates->ca_pem.empty()) {
    SSL_CTX_set_default_verify_paths(context.get());
  } else {
    RAFTKV_RETURN_IF_ERROR(TrustAuthorities(certificates->ca_pem, context.get()).status());
  }
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_cert_verify_callback(context.get(), VerifyPeer, const_cast<CertificateFiles*>(files));
  return context;
}

void SetServerHost(SSL* ssl, const std::string* host) {
  SSL_set_app_data(ssl, const_cast<std::string*>(host));
  // Servers with several names choose their certificate by it. Addresses must not be sent.
  const bool is_address = host->find_first_not_of("0123456789.") == std::string::npos ||
                          host->find(':') != std::string::npos;
  if (!is_address) SSL_set_tlsext_host_name(ssl, host->c_str());
}

Status SetCipherSuites(const std::vector<std::string>& names) {
  std::string list;
  for (const std::string& name : names) {
    const char* known = OPENSSL_cipher_name(name.c_str());
    if (known == nullptr || std::string(known) == "(NONE)") {
      return InvalidArgument("'" + name +
                             "' is no cipher suite known here; use IANA's names, such as "
                             "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    }
    list += (list.empty() ? "" : ":") + std::string(known);
  }
  // Try the list first: gRPC would end the process if it can't use it.
  const SslContextPtr context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (SSL_CTX_set_cipher_list(context.get(), list.c_str()) != 1) {
    LastOpensslError();
    return InvalidArgument("none of these cipher suites is one for TLS 1.2: " + list);
  }
  setenv(kCipherSuitesVariable, list.c_str(), 1);
  return Status::Ok();
}

}  // namespace raftkv::tls
