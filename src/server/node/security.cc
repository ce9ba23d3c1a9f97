#include "server/node/security.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/log.h"
#include "server/metrics/part_metrics.h"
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

}  // namespace

StatusOr<NodeCertificates> OpenCertificates(const ServerOptions& options, Metrics* metrics) {
  if (!options.cipher_suites.empty()) {
    const Status set = tls::SetCipherSuites(options.cipher_suites);
    if (!set.ok()) return Status(set.code(), "--cipher-suites: " + set.message());
  }
  WarnOfPlainUrls(options);
  NodeCertificates certificates;
  RAFTKV_ASSIGN_OR_RETURN(certificates.client,
                          PortCertificates::Open(options.client_tls, options.peer_tls.ca_file));
  RAFTKV_ASSIGN_OR_RETURN(certificates.peer, PortCertificates::Open(options.peer_tls));
  certificates.peer_tls = {certificates.peer.own.get(), options.needs_tls_1_3,
                           /*at_http_urls=*/true};
  AddMetrics(metrics, "client", certificates.client.own.get());
  AddMetrics(metrics, "peer", certificates.peer.own.get());
  return certificates;
}

StatusOr<Authentication> OpenAuthentication(const ServerOptions& options, Metrics* metrics) {
  const AuthOptions& auth = options.auth;
  Authentication opened;
  if (!auth.audit_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(opened.audit,
                            AuditLog::Open(auth.audit_file, auth.audit_level, options.id));
  }
  std::unique_ptr<Jwt> jwt;
  if (auth.jwt) {
    RAFTKV_ASSIGN_OR_RETURN(jwt, Jwt::Open(*auth.jwt));
  }
  opened.logins = std::make_unique<Logins>(auth, std::move(jwt));
  AddMetrics(metrics, opened.logins.get());
  if (opened.audit) AddMetrics(metrics, opened.audit.get());
  return opened;
}

}  // namespace raftkv::server
