#include "server/peer/srv_discovery.h"

#include <absl/strings/ascii.h>
#include <arpa/nameser.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>

#include "common/identity.h"
#include "common/text.h"
#include "rpc/connect.h"

namespace raftkv::server {
namespace {

std::string ServiceName(const ServerOptions& options, bool is_https) {
  const std::string& suffix = options.discovery_srv_name;
  return std::string(is_https ? "_etcd-server-ssl" : "_etcd-server") +
         (suffix.empty() ? "" : "-" + suffix) + "._tcp." + options.discovery_srv;
}

void AddSrvRecords(const std::string& service, bool is_https, std::vector<Url>* urls) {
  constexpr int kTargetAt = 6;  // behind priority, weight and port
  std::vector<unsigned char> answer(NS_MAXMSG);
  const int size = res_search(service.c_str(), ns_c_in, ns_t_srv, answer.data(), NS_MAXMSG);
  ns_msg message;
  if (size < 0 || ns_initparse(answer.data(), std::min(size, NS_MAXMSG), &message) != 0) return;
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr record;
    std::array<char, NS_MAXDNAME> target{};
    if (ns_parserr(&message, ns_s_an, i, &record) != 0 || ns_rr_type(record) != ns_t_srv ||
        ns_rr_rdlen(record) <= kTargetAt ||
        dn_expand(ns_msg_base(message), ns_msg_end(message), ns_rr_rdata(record) + kTargetAt,
                  target.data(), target.size()) < 0) {
      continue;
    }
    // Name servers may change the case, but all members must come to the same ids.
    const Url found{.host = absl::AsciiStrToLower(target.data()),
                    .port = static_cast<uint16_t>(ns_get16(ns_rr_rdata(record) + kTargetAt - 2)),
                    .is_https = is_https};
    if (ParseUrl(found.ToString()).ok()) urls->push_back(found);
  }
}

bool IsSameAddress(const Url& one, const Url& other) {
  if (one.port != other.port) return false;
  if (one.host == absl::AsciiStrToLower(other.host)) return true;
  std::set<std::string> addresses;
  for (const rpc::Address& address : rpc::LookUp(one)) addresses.insert(rpc::ToString(address));
  return std::ranges::any_of(rpc::LookUp(other), [&addresses](const rpc::Address& address) {
    return addresses.contains(rpc::ToString(address));
  });
}

}  // namespace

StatusOr<std::vector<Url>> LookUpMembers(const ServerOptions& options) {
  std::vector<Url> urls;
  for (const bool is_https : {true, false}) {
    AddSrvRecords(ServiceName(options, is_https), is_https, &urls);
  }
  if (!urls.empty()) return urls;
  return Status(Code::kUnavailable, "--discovery-srv: DNS gave no SRV record for " +
                                        ServiceName(options, true) + " or " +
                                        ServiceName(options, false) +
                                        "; add one for each member, or use --initial-cluster");
}

Status SetDiscoveredMembers(const ServerOptions& options, const std::vector<Url>& urls,
                            MemberIdentity* identity) {
  std::map<std::string, Url> sorted;
  for (const Url& url : urls) sorted[url.ToString()] = url;
  std::set<std::string> texts;
  std::vector<std::string> own;
  identity->initial_cluster.clear();
  for (const auto& [text, url] : sorted) {
    MemberOptions member{url.HostPort(), DeriveNodeId(options.initial_cluster_token, text), url};
    for (const Url& advertised : options.initial_advertise_peer_urls) {
      if (!IsSameAddress(url, advertised) || member.name == options.name) continue;
      if (url.is_https != advertised.is_https) {
        return InvalidArgument("--discovery-srv: DNS has " + text + ", but this node advertises " +
                               advertised.ToString() + "; use the same scheme in both");
      }
      member.name = options.name;
      identity->id = member.id;
      own.push_back(text);
    }
    texts.insert(text);
    identity->initial_cluster.push_back(member);
  }
  if (own.size() != 1) {
    return InvalidArgument("--discovery-srv: exactly one of the members in DNS (" +
                           Join({texts.begin(), texts.end()}, ", ") +
                           ") must have the address of --initial-advertise-peer-urls, but " +
                           std::to_string(own.size()) + " do");
  }
  identity->cluster_id = DeriveClusterId(options.initial_cluster_token, texts);
  return Status::Ok();
}

}  // namespace raftkv::server
