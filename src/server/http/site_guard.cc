#include "server/http/site_guard.h"

#include <arpa/inet.h>

#include <algorithm>

#include "server/http/http_request.h"

namespace raftkv::server {
namespace {

// A name without its port, in lower case, and without the dot that ends a full name. An IPv6
// address comes without its brackets.
std::string NameOf(const std::string& host) {
  std::string name = Lower(host);
  if (name.starts_with('[')) {
    const size_t end = name.find(']');
    return end == std::string::npos ? name : name.substr(1, end - 1);
  }
  name.resize(std::min(name.find(':'), name.size()));
  if (name.ends_with('.')) name.pop_back();
  return name;
}

bool IsAddress(const std::string& name) {
  in6_addr buffer;  // large enough for both
  return inet_pton(AF_INET, name.c_str(), &buffer) == 1 ||
         inet_pton(AF_INET6, name.c_str(), &buffer) == 1;
}

}  // namespace

SiteGuard::SiteGuard(const std::vector<std::string>& names,
                     const std::vector<std::string>& origins) {
  for (const std::string& origin : origins) {
    if (origin == "*") any_origin_ = true;
    origins_.insert(Lower(origin));
  }
  for (const std::string& name : names) {
    if (name == "*") any_name_ = true;
    if (!IsAddress(name)) names_.insert(NameOf(name));
  }
}

SiteGuard::Verdict SiteGuard::Check(const Headers& headers) const {
  // Only programs of HTTP/1.0 send none, and no browser is one.
  if (headers.host != nullptr && !headers.is_name_proven && !IsOwnHost(*headers.host)) {
    return Verdict::kForeignHost;
  }
  // With --cors '*' even requests without an origin are allowed.
  if (any_origin_ || (headers.origin != nullptr && Invites(*headers.origin))) {
    return Verdict::kAllowed;
  }
  // "none" is a person who typed the address. "same-site" is not enough: a program on another port
  // of this machine is another site to us.
  if (headers.sec_fetch_site != nullptr && *headers.sec_fetch_site != "same-origin" &&
      *headers.sec_fetch_site != "none") {
    return Verdict::kForeignSite;
  }
  if (headers.origin != nullptr) {
    // "null" stands for a page that hides where it is from. Behind a proxy the scheme may differ.
    const std::string origin = Lower(*headers.origin);
    const size_t scheme = origin.find("://");
    if (headers.host == nullptr || scheme == std::string::npos ||
        origin.substr(scheme + 3) != Lower(*headers.host)) {
      return Verdict::kForeignSite;
    }
  }
  return Verdict::kAllowed;
}

bool SiteGuard::Invites(const std::string& origin) const {
  return any_origin_ || origins_.contains(Lower(origin));
}

bool SiteGuard::IsOwnHost(const std::string& host) const {
  const std::string name = NameOf(host);
  return any_name_ || name == "localhost" || IsAddress(name) || names_.contains(name);
}

}  // namespace raftkv::server
