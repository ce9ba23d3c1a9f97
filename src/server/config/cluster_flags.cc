#include "server/config/cluster_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "common/utf8.h"
#include "server/config/default_urls.h"

namespace raftkv::server {
namespace {

Status ParseUrls(const std::string& flag, const std::string& text, std::vector<Url>* urls) {
  for (const std::string& part : SplitCommas(text)) {
    StatusOr<Url> url = ParseListenUrl(part);
    if (!url.ok()) return {Code::kInvalidArgument, "--" + flag + ": " + url.status().message()};
    if (std::ranges::count(*urls, *url) == 0) urls->push_back(*std::move(url));
  }
  if (urls->empty()) return {Code::kInvalidArgument, "--" + flag + ": give at least one URL"};
  return Status::Ok();
}

// What others are told: `text`, or what this node listens on where nothing is given.
Status ParseAdvertised(const std::string& flag, const std::string& text,
                       const std::vector<Url>& listen, std::vector<Url>* urls) {
  if (!text.empty()) return ParseUrls(flag, text, urls);
  *urls = listen;
  return Status::Ok();
}

// Whoever starts raftkvd with etcd's flags expects to find etcd's data.
std::string DefaultDataDirectory(const std::string& name, std::vector<std::string>* warnings) {
  const std::string own = name + ".raftkv";
  const std::string of_etcd = name + ".etcd";
  std::error_code error;
  if (!std::filesystem::exists(of_etcd + "/member", error) &&
      !std::filesystem::exists(of_etcd + "/raftkv", error)) {
    return own;
  }
  if (!std::filesystem::exists(own, error)) return of_etcd;
  warnings->push_back("using " + own + ", and not etcd's data in " + of_etcd +
                      "; choose one with --data-dir");
  return own;
}

Status ResolveMembers(const ClusterFlags& raw, ServerOptions* o,
                      std::vector<std::string>* warnings) {
  // etcd takes its own default for "not given".
  const bool is_given =
      !raw.initial_cluster.empty() && (raw.initial_cluster != "default=http://localhost:2380" ||
                                       (o->name == "default" && o->discovery_srv.empty()));
  std::string cluster = is_given ? raw.initial_cluster : "";
  if (!cluster.empty() && !o->discovery_srv.empty()) {
    return InvalidArgument("--discovery-srv and --initial-cluster both name the members; give one");
  }
  for (const Url& url : o->initial_advertise_peer_urls) {
    if (!is_given) cluster += o->name + "=" + url.ToString() + ",";
  }
  std::set<std::string> names;
  std::set<NodeId> ids;
  std::map<std::string, std::string> names_by_url;
  for (const std::string& part : SplitCommas(cluster)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return {Code::kInvalidArgument,
              "--initial-cluster: '" + part +
                  "' is not name=http://host:port or name=https://host:port"};
    }
    MemberOptions member;
    member.name = part.substr(0, equals);
    StatusOr<Url> url = ParseListenUrl(part.substr(equals + 1));
    if (!url.ok()) {
      return {Code::kInvalidArgument, "--initial-cluster: " + url.status().message()};
    }
    member.peer_url = WithLoopback("--initial-cluster", *url, warnings);
    member.id = DeriveNodeId(o->initial_cluster_token, member.name);
    const auto [other, is_own] = names_by_url.emplace(member.peer_url.ToString(), member.name);
    if (!is_own && other->second == member.name) continue;
    if (!is_own) {
      return {Code::kInvalidArgument, "--initial-cluster gives '" + other->second + "' and '" +
                                          member.name + "' the same URL, " + other->first +
                                          "; every member needs its own"};
    }
    // A member with several URLs is named once for each.
    if (!names.insert(member.name).second) {
      std::ranges::find(o->given_members, member.name, &MemberOptions::name)
          ->more_peer_urls.push_back(member.peer_url);
      continue;
    }
    if (!ids.insert(member.id).second) {
      return {Code::kInvalidArgument, "--initial-cluster: the id of '" + member.name +
                                          "' collides with another's; choose another name"};
    }
    o->given_members.push_back(std::move(member));
  }
  if (!names.contains(o->name)) {
    return {Code::kInvalidArgument, "--initial-cluster does not name this node ('" + o->name +
                                        "'); add " + o->name + "=<its peer URL> or set --name"};
  }
  ReplaceUnspecifiedHosts(o, warnings);
  o->join_existing = raw.initial_cluster_state != "new";
  o->may_found_cluster = raw.initial_cluster_state == "auto";
  o->derived_id = DeriveNodeId(o->initial_cluster_token, o->name);
  o->derived_cluster_id = DeriveClusterId(o->initial_cluster_token, names);
  return Status::Ok();
}

}  // namespace

void DefineClusterFlags(CLI::App* app, ServerOptions* o, ClusterFlags* raw) {
  app->add_option("--name", o->name, "This member's name; must be in --initial-cluster");
  app->add_option("--data-dir", o->given_data_dir,
                  "This node's data directory, or that of a stopped etcd to migrate from (default: "
                  "<name>.raftkv, or <name>.etcd if only that exists)");
  app->add_option("--wal-dir", o->etcd_wal_dir,
                  "When migrating from etcd: the directory of etcd's write-ahead log. raftkv "
                  "always keeps its own log in --data-dir");
  app->add_option("--listen-client-urls", raw->listen_client_urls,
                  "Where clients are served: gRPC (etcd v3), JSON, REST, health, metrics");
  app->add_option(
      "--advertise-client-urls", raw->advertise_client_urls,
      "Client URLs to advertise to clients and other members (default: --listen-client-urls)");
  app->add_option("--listen-peer-urls", raw->listen_peer_urls,
                  "Where to listen for connections from other members");
  app->add_option("--initial-advertise-peer-urls", raw->initial_advertise_peer_urls,
                  "Peer URLs to advertise to the other members (default: --listen-peer-urls)");
  app->add_option("--listen-http-urls", raw->listen_http_urls,
                  "Additional URLs that serve HTTP but not gRPC (default: none)");
  // Not an alias, because a node may be given both.
  app->add_option("--listen-client-http-urls", raw->listen_client_http_urls,
                  "The same as --listen-http-urls, under etcd's name for the flag");
  app->add_option(
      "--advertise-http-urls", raw->advertise_http_urls,
      "URLs whose hosts are accepted in HTTP requests, as those in --host-whitelist are");
  app->add_option("--listen-metrics-urls", raw->listen_metrics_urls,
                  "Also serve /metrics, /health, /livez and /readyz here, and nothing else");
  app->add_option("--initial-cluster", raw->initial_cluster,
                  "All members: name=peer-url,... (default: this node alone)");
  app->add_option("--initial-cluster-state", raw->initial_cluster_state,
                  "'new' to form a new cluster; 'existing' to join a running cluster that has "
                  "added this member; or 'auto' to ask the other members which applies, and wait "
                  "to be added if necessary")
      ->check(CLI::IsMember({"new", "existing", "auto"}));
  app->add_option("--initial-cluster-token", o->initial_cluster_token,
                  "Tells clusters apart: nodes with different tokens refuse each other");
  app->add_flag("--hold-upgrades", o->holds_upgrades,
                "Keep a downgrade possible: after an upgrade, write only what the previous version "
                "can read, until you run 'raftkvctl upgrade finalize'. Safe to leave on");
  app->add_option("--discovery-srv", o->discovery_srv,
                  "Find the members of a new cluster in this domain's DNS SRV records, in place of "
                  "--initial-cluster");
  app->add_option("--discovery-srv-name", o->discovery_srv_name,
                  "Suffix of those records' service name, for several clusters in one domain");
}

Status ResolveClusterFlags(const ClusterFlags& raw, ServerOptions* o,
                           std::vector<std::string>* warnings) {
  // Names are protobuf's strings in the log and in messages: one that is not would be refused by
  // whoever reads it, every replica among them.
  if (!IsUtf8(o->name)) return {Code::kInvalidArgument, "--name must be valid UTF-8"};
  if (!IsUtf8(raw.initial_cluster)) {
    return {Code::kInvalidArgument, "--initial-cluster must be valid UTF-8"};
  }
  if (o->given_data_dir.empty()) o->given_data_dir = DefaultDataDirectory(o->name, warnings);
  RAFTKV_RETURN_IF_ERROR(
      ParseUrls("listen-client-urls", raw.listen_client_urls, &o->listen_client_urls));
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("advertise-client-urls", raw.advertise_client_urls,
                                         o->listen_client_urls, &o->advertise_client_urls));
  RAFTKV_RETURN_IF_ERROR(ParseUrls("listen-peer-urls", raw.listen_peer_urls, &o->listen_peer_urls));
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("initial-advertise-peer-urls",
                                         raw.initial_advertise_peer_urls, o->listen_peer_urls,
                                         &o->initial_advertise_peer_urls));
  if (!raw.listen_http_urls.empty() && raw.listen_http_urls != "none") {
    RAFTKV_RETURN_IF_ERROR(
        ParseUrls("listen-http-urls", raw.listen_http_urls, &o->listen_http_urls));
  }
  RAFTKV_RETURN_IF_ERROR(ParseAdvertised("advertise-http-urls", raw.advertise_http_urls,
                                         o->listen_http_urls, &o->advertise_http_urls));
  if (!raw.listen_metrics_urls.empty()) {
    RAFTKV_RETURN_IF_ERROR(
        ParseUrls("listen-metrics-urls", raw.listen_metrics_urls, &o->listen_metrics_urls));
  }
  if (!raw.listen_client_http_urls.empty()) {
    RAFTKV_RETURN_IF_ERROR(
        ParseUrls("listen-client-http-urls", raw.listen_client_http_urls, &o->listen_http_urls));
  }
  return ResolveMembers(raw, o, warnings);
}

}  // namespace raftkv::server
