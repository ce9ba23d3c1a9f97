#include "server/node/security.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/log.h"
#include "server/node/self_signed.h"
#include "tls/credentials.h"

namespace raftkv::server {
namespace {

void WarnOfPlainUrls(const ServerOptions& options) {
  std::vector<Url> urls = options.listen_client_urls;
  urls.insert(urls.end(), options.listen_http_urls.begin(), options.listen_http_urls.end());
  const auto plain = std::ranges::find_if_not(urls, &Url::is_https);
  if (plain != urls.end() && options.client_tls.has_certificate()) {
    LogWarning(
        "clients are served without TLS at {}, although there is a --cert-file; for TLS, make "
        "it an https:// URL",
        plain->ToString());
  }
  const auto plain_peers = std::ranges::find_if_not(options.listen_peer_urls, &Url::is_https);
  if (plain_peers != options.listen_peer_urls.end() && options.peer_tls.has_certificate()) {
    LogWarning(
        "other members may connect to {} without TLS, and so may anybody who reaches it; once all "
        "members have certificates, make it an https:// URL",
        plain_peers->ToString());
  }
}

// Asks no more of other members' certificates than this member's own would fulfil.
CallerRules RulesForCallers(const ServerOptions& options, const PortCertificates& peer) {
  CallerRules rules{.admits_any_host = options.skips_peer_hosts,
                    .admits_no_host = !options.peer_tls.allowed_common_names.empty(),
                    .looks_up_names = !options.peer_tls.client_cert_file.empty()};
  if (peer.to_show == nullptr) return rules;
  const auto own = tls::ParseCertificates(peer.to_show->current()->identity_pem);
  if (own.ok() && tls::Hosts(own->front().get()).empty()) rules.admits_no_host = true;
  return rules;
}

}  // namespace

StatusOr<NodeCertificates> OpenCertificates(const ServerOptions& options) {
  tls::TlsConfig client = options.client_tls;
  tls::TlsConfig peer = options.peer_tls;
  if (!options.cipher_suites.empty()) {
    const StatusOr<bool> allows_tls_1_2 = tls::SetCipherSuites(options.cipher_suites);
    if (!allows_tls_1_2.ok()) {
      return InvalidArgument("--cipher-suites: " + allows_tls_1_2.status().message());
    }
    if (!*allows_tls_1_2 && client.needs_tls_1_2) {
      return InvalidArgument("--cipher-suites has none for TLS 1.2, the --tls-max-version");
    }
    if (!*allows_tls_1_2) client.needs_tls_1_3 = peer.needs_tls_1_3 = true;
  }
  // Nobody can verify what the other members have signed themselves.
  client.skip_verification = options.client_auto_tls;
  peer.skip_verification = options.peer_auto_tls;
  WarnOfPlainUrls(options);
  RAFTKV_RETURN_IF_ERROR(MakeSelfSignedCertificates(options));
  NodeCertificates certificates;
  RAFTKV_ASSIGN_OR_RETURN(certificates.client, PortCertificates::Open(client, peer.ca_file));
  RAFTKV_ASSIGN_OR_RETURN(certificates.peer, PortCertificates::Open(peer));
  certificates.peer_tls = {certificates.peer.own.get(), /*at_http_urls=*/true};
  certificates.caller_rules = RulesForCallers(options, certificates.peer);
  return certificates;
}

StatusOr<Authentication> OpenAuthentication(const ServerOptions& options, NodeId self,
                                            Refusals* refusals) {
  const AuthOptions& auth = options.auth;
  Authentication opened;
  if (!auth.audit_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(opened.audit, AuditLog::Open(auth.audit_file, auth.audit_level, self));
  }
  std::unique_ptr<Jwt> jwt;
  if (auth.jwt) {
    RAFTKV_ASSIGN_OR_RETURN(jwt, Jwt::Open(*auth.jwt));
  }
  opened.logins = std::make_unique<Logins>(auth, std::move(jwt), refusals);
  return opened;
}

}  // namespace raftkv::server
