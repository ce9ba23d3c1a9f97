// Keeps web pages of other sites from using a node through a visitor's browser.
//
// A browser sends what a page asks for to every address that its machine reaches, so any page could
// write keys on a node in the visitor's network. And a page whose own name is made to point to the
// node's address (DNS rebinding) could read the answers too, because to the browser they come from
// the page's own site. The browser says where a request comes from and by which name the node was
// asked; this looks at both. It has nothing to do with HTTP libraries, sockets or threads.
#pragma once

#include <set>
#include <string>
#include <vector>

namespace raftkv::server {

class SiteGuard {
 public:
  // The headers of a request that say where it comes from; nullptr for one that was not sent.
  struct Headers {
    const std::string* host = nullptr;
    const std::string* origin = nullptr;
    const std::string* sec_fetch_site = nullptr;
  };

  enum class Verdict {
    kAllowed,
    kForeignHost,  // asked by a name that is not this node's
    kForeignSite,  // sent by a page of another site
  };

  // `names` are the host names by which clients may address this node, without ports; "*" allows
  // every name. IP addresses and "localhost" are always allowed, because no web page's own name
  // can be one of them. `origins` are the other sites whose pages may use this node, such as
  // https://ui.example:8443; "*" allows every site.
  explicit SiteGuard(const std::vector<std::string>& names,
                     const std::vector<std::string>& origins = {});

  // Any thread.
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
