#include "server/config/default_urls.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {
namespace {

Url WithHost(const std::string& flag, Url url, const std::string& host,
             std::vector<std::string>* warnings) {
  if (!url.IsUnspecified()) return url;
  const std::string given = url.ToString();
  url.host = host;
  warnings->push_back("other machines can't connect to " + given + ", so " + url.ToString() +
                      " is advertised instead; give an address of the node in " + flag);
  return url;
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

}  // namespace raftkv::server
