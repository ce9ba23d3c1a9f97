#include "server/config/default_urls.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace raftkv::server {
namespace {

constexpr uint16_t kDefaultHttpPort = 2381;

Url WithHost(const std::string& flag, Url url, const std::string& host,
             std::vector<std::string>* warnings) {
  if (!url.IsUnspecified()) return url;
  const std::string given = url.ToString();
  url.host = host;
  warnings->push_back("other machines can't connect to " + given + ", so " + url.ToString() +
                      " is advertised instead; give an address of the node in " + flag);
  return url;
}

// Members on one machine often take their client and peer ports in pairs: 2379 and 2380, then 2381
// and 2382. Such a member must find its ports free, however late it starts.
bool MayNeedDefaultHttpPort(const MemberOptions& member) {
  return member.peer_url.port == kDefaultHttpPort || member.peer_url.port == kDefaultHttpPort + 1;
}

}  // namespace

Url WithLoopback(const std::string& flag, Url url, std::vector<std::string>* warnings) {
  const bool is_ipv6 = url.host.contains(':');
  return WithHost(flag, std::move(url), is_ipv6 ? "::1" : "127.0.0.1", warnings);
}

void ReplaceUnspecifiedHosts(ServerOptions* options, std::vector<std::string>* warnings) {
  const auto self = std::ranges::find(options->given_members, options->name, &MemberOptions::name);
  const std::string& host = self->peer_url.host;
  for (Url& url : options->advertise_client_urls) {
    url = WithHost("--advertise-client-urls", url, host, warnings);
  }
  for (Url& url : options->initial_advertise_peer_urls) {
    url = WithHost("--initial-advertise-peer-urls", url, host, warnings);
  }
}

std::optional<Url> DefaultHttpUrl(const ServerOptions& options) {
  // Who has certificates does not expect a port without them.
  if (options.client_tls.has_certificate() || options.peer_tls.has_certificate()) {
    return std::nullopt;
  }
  if (!options.listen_metrics_urls.empty() || !options.listen_client_http_urls.empty() ||
      !options.discovery_srv.empty()) {
    return std::nullopt;
  }
  // Nor does somebody who keeps clients to a Unix socket expect any port.
  if (std::ranges::all_of(options.listen_client_urls, &Url::is_unix)) return std::nullopt;
  for (const auto* urls : {&options.listen_client_urls, &options.listen_peer_urls}) {
    if (std::ranges::count(*urls, kDefaultHttpPort, &Url::port) > 0) return std::nullopt;
  }
  if (std::ranges::any_of(options.given_members, MayNeedDefaultHttpPort)) return std::nullopt;
  return Url{.host = "127.0.0.1", .port = kDefaultHttpPort};
}

}  // namespace raftkv::server
