#include "server/process/exposure.h"

#include <sys/resource.h>

#include <algorithm>
#include <functional>
#include <mutex>
#include <vector>

#include "common/log.h"
#include "common/text.h"

namespace raftkv::server {
namespace {

// Returns the first URL to which other machines can connect and for which `is_open` is true, or
// null.
const Url* FindReachable(const std::vector<Url>& urls,
                         const std::function<bool(const Url&)>& is_open) {
  const auto it =
      std::ranges::find_if(urls, [&](const Url& url) { return !url.IsLoopback() && is_open(url); });
  return it == urls.end() ? nullptr : &*it;
}

}  // namespace

std::string DescribeExposure(const ServerOptions& options, bool needs_login) {
  std::vector<Url> client_urls = options.listen_client_urls;
  client_urls.insert(client_urls.end(), options.listen_http_urls.begin(),
                     options.listen_http_urls.end());
  const auto admits_all = [](const tls::TlsConfig& tls) {
    return [&tls](const Url& url) { return !url.is_https || !tls.demands_certificates(); };
  };
  std::vector<std::string> dangers;
  const Url* const client = FindReachable(client_urls, admits_all(options.client_tls));
  if (client != nullptr && !needs_login) {
    dangers.push_back("anyone who can connect to " + client->ToString() +
                      " can read and change every key (to prevent it: raftkvctl auth enable, or "
                      "https:// and --trusted-ca-file)");
  }
  const Url* const plain = FindReachable(client_urls, [](const Url& url) { return !url.is_https; });
  if (plain != nullptr) {
    dangers.push_back("keys, values and passwords are sent unencrypted to " + plain->ToString() +
                      " (to prevent it: --cert-file, and https://)");
  }
  const Url* const peer = FindReachable(options.listen_peer_urls, admits_all(options.peer_tls));
  if (peer != nullptr) {
    dangers.push_back("anyone who can connect to " + peer->ToString() +
                      " can act as a member, and change everything (to prevent it: "
                      "--peer-cert-file and --peer-trusted-ca-file, and https://)");
  }
  if (dangers.empty()) return "";
  return "this node is open to others: " + Join(dangers, "; ") + "; see docs/operate/security.md";
}

// A limit of 1 also keeps the kernel from piping a core to a program (core(5)); 0 would not.
void ForbidCoreFiles() {
  static std::once_flag once;
  std::call_once(once, [] {
    rlimit limit{};
    if (getrlimit(RLIMIT_CORE, &limit) != 0) return;
    limit.rlim_cur = std::min<rlim_t>(1, limit.rlim_max);
    if (setrlimit(RLIMIT_CORE, &limit) != 0) {
      LogWarning(
          "{}",
          SystemError("keep core files, which contain passwords, from being written").message());
    }
  });
}

}  // namespace raftkv::server
