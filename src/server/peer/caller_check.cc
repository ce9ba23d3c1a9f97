#include "server/peer/caller_check.h"

#include <absl/strings/escaping.h>

#include <string_view>
#include <utility>

#include "common/formats/integer.h"
#include "common/log.h"
#include "common/log_pause.h"
#include "common/percent.h"
#include "common/url.h"
#include "server/net/peer_metadata.h"
#include "start/rules.h"

namespace raftkv::server {
namespace {

// Reads a number, or returns 0.
uint64_t ParseId(std::string_view text) { return ParseInteger<uint64_t>(text).value_or(0); }

// `find` returns the metadata of a name, or "".
template <typename Find>
PeerCaller ReadMetadata(const Find& find) {
  PeerCaller caller;
  caller.version = find(kPeerMetaVersion);
  caller.tells_level = !find(kPeerMetaLevel).empty();
  caller.cluster = ParseId(find(kPeerMetaCluster));
  caller.from = NodeId(ParseId(find(kPeerMetaFrom)));
  caller.to = NodeId(ParseId(find(kPeerMetaTo)));
  caller.from_url = find(kPeerMetaFromUrl);
  // Debian 13's Abseil prefers an overload that Debian 12's lacks. Bad digits fail the later decoding.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  caller.history = absl::HexStringToBytes(find(kPeerMetaHistory));
#pragma GCC diagnostic pop
  return caller;
}

grpc::Status Refusal(const std::string& why) {
  return {grpc::StatusCode::FAILED_PRECONDITION, why};
}

std::string IpAddressOf(const PeerCaller& caller) {
  std::string address = AddressOf(caller);
  address = address.substr(0, address.rfind(':'));
  if (address.starts_with('[')) address = address.substr(1, address.size() - 2);
  return address.starts_with("::ffff:") ? address.substr(address.rfind(':') + 1) : address;
}

grpc::Status Logged(const PeerCaller& caller, grpc::Status verdict) {
  static auto* const pauses = new LogPauses;
  const bool is_refused = !verdict.ok() && verdict.error_code() != grpc::StatusCode::UNAVAILABLE;
  if (is_refused && pauses->Over(IpAddressOf(caller) + verdict.error_message())) {
    LogWarning("refused a peer call from={} reason=\"{}\"", caller.address,
               verdict.error_message());
  }
  return verdict;
}

}  // namespace

grpc::Status TooOldRefusal(const std::string& what) {
  return Refusal(what + ", which is too old for this cluster. Upgrade it to the others' version");
}

// gRPC writes "ipv6:%5B::1%5D:2380".
std::string AddressOf(const PeerCaller& caller) {
  std::string address = PercentDecode(caller.address).value_or(caller.address);
  if (address.starts_with("ipv")) address.erase(0, std::string_view("ipv4:").size());
  return address;
}

PeerCaller ReadPeerCaller(const grpc::ServerContextBase& context) {
  PeerCaller caller = ReadMetadata([&](const char* name) {
    const auto it = context.client_metadata().find(name);
    return it == context.client_metadata().end()
               ? std::string()
               : std::string(it->second.data(), it->second.size());
  });
  caller.address = context.peer();
  const auto shown = context.auth_context()->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  caller.has_certificate = !shown.empty();
  if (caller.has_certificate) {
    auto chain = tls::ParseCertificates(std::string(shown.front().data(), shown.front().size()));
    if (chain.ok()) caller.certificate = std::move(chain->front());
  }
  return caller;
}

PeerCaller ReadPeerCaller(const rpc::Fields& metadata, const rpc::Caller& connection) {
  PeerCaller caller = ReadMetadata([&](std::string_view name) {
    for (const auto& [key, value] : metadata) {
      if (key == name) return value;
    }
    return std::string();
  });
  caller.address = connection.address;
  caller.has_certificate = connection.certificate != nullptr;
  if (caller.has_certificate) {
    X509_up_ref(connection.certificate.get());
    caller.certificate.reset(connection.certificate.get());
  }
  return caller;
}

void CallerCheck::SetRemoved(std::set<NodeId> removed) {
  std::lock_guard lock(mutex_);
  removed_ = std::move(removed);
}

bool CallerCheck::IsRemoved(NodeId member) const {
  std::lock_guard lock(mutex_);
  return removed_.contains(member);
}

grpc::Status CallerCheck::CheckVersion(const PeerCaller& caller) {
  if (caller.version == kPeerProtocolVersion) return grpc::Status::OK;
  return Refusal("peer protocol version is not " + std::string(kPeerProtocolVersion) +
                 "; run the same raftkv version on all members");
}

grpc::Status CallerCheck::CheckAge(NodeId member) const {
  if (!rules_.old_members) return grpc::Status::OK;
  const datadir::OldMembers old = rules_.old_members();
  const auto found = old.find(member);
  // This node serves a 0.5.0 that holds an upgrade. It could not recognize such a cluster before it joined,
  // and the cluster may need its vote by now.
  if (found == old.end() || found->second.version.empty()) return grpc::Status::OK;
  return TooOldRefusal(found->second.name + " last ran version " + found->second.version);
}

grpc::Status CallerCheck::CheckNewcomer(const PeerCaller& caller,
                                        const std::vector<std::string>& peer_urls) const {
  const grpc::Status version = CheckVersion(caller);
  return Logged(caller, version.ok() ? CheckCertificate(caller, peer_urls) : version);
}

grpc::Status CallerCheck::CheckHistory(const PeerCaller& caller) const {
  if (!cluster_.history) return grpc::Status::OK;
  const start::Standing own{.member = self_, .history = cluster_.history->Get()};
  start::Standing other{.member = caller.from, .knows_histories = !caller.history.empty()};
  if (other.knows_histories) {
    const StatusOr<ClusterHistory> history = DecodeClusterHistory(caller.history);
    if (!history.ok()) return Refusal(history.status().message());
    other.history = *history;
  }
  other.history.cluster = ClusterId(caller.cluster);
  const start::Admission admission = start::AdmitCaller(own, other);
  if (admission == start::Admission::kAdmitted) return grpc::Status::OK;
  if (other.knows_histories && rules_.on_other_history) rules_.on_other_history();
  if (admission == start::Admission::kLeftOut) return LeftOutRefusal();
  if (caller.cluster != cluster_.id.value()) return grpc::Status::OK;  // has its own message
  return Refusal(fmt::format(
      "history mismatch: the caller holds {}, and the called member {}; run raftkvctl doctor",
      DescribeHistory(other.history), DescribeHistory(own.history)));
}

grpc::Status CallerCheck::CheckSender(const PeerCaller& caller) const {
  if (const grpc::Status version = CheckVersion(caller); !version.ok()) return version;
  // Before the removal: ids mean nothing in another history.
  if (grpc::Status history = CheckHistory(caller); !history.ok()) return history;
  if (caller.cluster != cluster_.id.value()) {
    return Refusal("cluster id mismatch; check --initial-cluster and --initial-cluster-token");
  }
  if (IsRemoved(caller.from)) return RemovedRefusal(caller.from);
  if (grpc::Status shown = CheckCertificate(caller); !shown.ok()) return shown;
  return caller.tells_level ? grpc::Status::OK : CheckAge(caller.from);
}

grpc::Status CallerCheck::CheckCertificate(const PeerCaller& caller,
                                           std::vector<std::string> urls) const {
  if (!caller.has_certificate || rules_.admits_any_host) return grpc::Status::OK;
  const X509* const certificate = caller.certificate.get();
  if (certificate == nullptr) return Refusal("the certificate can't be read");
  const std::vector<std::string> hosts = tls::Hosts(certificate);
  if (hosts.empty() && rules_.admits_no_host) return grpc::Status::OK;
  if (urls.empty() && peer_urls_) urls = peer_urls_(caller.from);
  // The sender may be a new leader that this node does not know yet.
  if (urls.empty() && tls::IsForServers(certificate)) return grpc::Status::OK;
  for (const std::string& text : urls) {
    const StatusOr<Url> url = ParseUrl(text);
    if (url.ok() && tls::IsValidFor(certificate, url->host)) return grpc::Status::OK;
  }
  const std::string address = IpAddressOf(caller);
  if (tls::IsValidFor(certificate, address)) return grpc::Status::OK;
  if (rules_.looks_up_names && !hosts.empty()) {
    const std::optional<bool> is_named = names_->IsNameOf(hosts, address);
    if (!is_named) return {grpc::StatusCode::UNAVAILABLE, "the caller's name is being looked up"};
    if (*is_named) return grpc::Status::OK;
  }
  if (urls.empty() || hosts.empty()) {
    return Refusal(
        fmt::format("the certificate of '{}' is a client's: members need one with the hosts in "
                    "their peer URLs. "
                    "To admit it anyway, add --peer-skip-client-san-verification",
                    tls::CommonName(certificate)));
  }
  return Refusal(fmt::format(
      "the certificate of '{}' is not valid for the host in the peer URL {}, which this "
      "node knows of member {:x}; give that member a certificate for it (while its URL "
      "changes, for the old host and the new one), or correct the URL with raftkvctl "
      "member update. It is for {}",
      tls::CommonName(certificate), urls.front(), caller.from.value(),
      tls::HostsText(certificate)));
}

grpc::Status CallerCheck::FindFault(const PeerCaller& caller) const {
  // Before the addressee: a removed member's idea of who is where may be old.
  if (grpc::Status fault = CheckSender(caller); !fault.ok()) return fault;
  if (caller.to != self_) {
    return Refusal("this is another node; check the peer URLs in --initial-cluster");
  }
  if (caller.from == self_ || caller.from.none()) {
    return Refusal("the sender does not say who it is");
  }
  return grpc::Status::OK;
}

grpc::Status CallerCheck::Check(const PeerCaller& caller) const {
  return Logged(caller, FindFault(caller));
}

}  // namespace raftkv::server
