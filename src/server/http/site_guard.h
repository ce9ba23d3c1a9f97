// Keeps web pages of other sites from using a node through a visitor's browser.
//
// A browser sends what a page asks for to every address that its machine reaches, so any page could
// write keys on a node in the visitor's network. And a page whose own name is made to point to the
// node's address (DNS rebinding) could read the answers too, because to the browser they come from
// the page's own site. The browser says where a request comes from and by which name it addressed
// the node, and this class checks both. It uses no HTTP library, sockets or threads.
#pragma once

#include <set>
#include <string>
#include <vector>

namespace raftkv::server {

class SiteGuard {
 public:
  // Points to the headers that say where a request comes from. A header that was not sent is null.
  struct Headers {
    const std::string* host = nullptr;
    const std::string* origin = nullptr;
    const std::string* sec_fetch_site = nullptr;
    // No browser can have been misled about the host: it has checked the certificate, or the
    // request came by a Unix socket.
    bool is_name_proven = false;
  };

  enum class Verdict {
    kAllowed,
    kForeignHost,  // asked by a name that is not this node's
    kForeignSite,  // sent by a page of another site
  };

  // Sets what is allowed. `names` are the host names by which clients may address this node,
  // without ports; "*" allows every name. IP addresses and "localhost" are always allowed, because
  // no web page's own name can be one of them. `origins` are the other sites whose pages may use
  // this node, such as https://ui.example:8443; "*" allows every site.
  explicit SiteGuard(const std::vector<std::string>& names,
                     const std::vector<std::string>& origins = {});

  // Returns whether a request with these headers is allowed, and if not, why. Thread-safe.
  Verdict Check(const Headers& headers) const;

  // Returns whether pages of this other site may use the node. Thread-safe.
  bool Invites(const std::string& origin) const;

 private:
  bool IsOwnHost(const std::string& host) const;

  std::set<std::string> names_;  // in lower case
  bool any_name_ = false;
  std::set<std::string> origins_;  // in lower case
  bool any_origin_ = false;
};

}  // namespace raftkv::server
