#include "server/peer/caller_check.h"

#include <charconv>
#include <string_view>
#include <utility>

#include "common/log.h"
#include "common/url.h"
#include "server/net/peer_metadata.h"

namespace raftkv::server {
namespace {

// Reads a number, or returns 0.
uint64_t ParseId(std::string_view text) {
  uint64_t value = 0;
  const char* last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, value);
  return error == std::errc() && end == last ? value : 0;
}

// `find` returns the metadata of a name, or "".
template <typename Find>
PeerCaller ReadMetadata(const Find& find) {
  PeerCaller caller;
  caller.version = find(kPeerMetaVersion);
  caller.cluster = ParseId(find(kPeerMetaCluster));
  caller.from = NodeId(ParseId(find(kPeerMetaFrom)));
  caller.to = NodeId(ParseId(find(kPeerMetaTo)));
  caller.from_url = find(kPeerMetaFromUrl);
  return caller;
}

grpc::Status Refusal(const std::string& why) {
  return {grpc::StatusCode::FAILED_PRECONDITION, why};
}

}  // namespace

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

grpc::Status CallerCheck::CheckNewcomer(const PeerCaller& caller) const {
  const grpc::Status version = CheckVersion(caller);
  return version.ok() ? CheckCertificate(caller) : version;
}

grpc::Status CallerCheck::CheckSender(const PeerCaller& caller) const {
  if (const grpc::Status version = CheckVersion(caller); !version.ok()) return version;
  if (caller.cluster != cluster_.value()) {
    return Refusal("cluster id mismatch; check --initial-cluster and --initial-cluster-token");
  }
  if (IsRemoved(caller.from)) return RemovedRefusal(caller.from);
  return CheckCertificate(caller);
}

grpc::Status CallerCheck::CheckCertificate(const PeerCaller& caller) const {
  if (!caller.has_certificate) return grpc::Status::OK;
  const X509* const certificate = caller.certificate.get();
  if (certificate == nullptr) return Refusal("the certificate can't be read");
  const auto urls = peer_urls_ ? peer_urls_(caller.from) : std::vector<std::string>();
  if (urls.empty()) {
    // The sender may be a new leader that this node does not know yet. But clients' certificates
    // are often signed by the same authority, so a client could pretend to be one: refuse those.
    if (tls::IsForServers(certificate)) return grpc::Status::OK;
    return Refusal(
        fmt::format("the certificate of '{}' is a client's: members need one for servers, "
                    "with the hosts in their peer URLs",
                    tls::CommonName(certificate)));
  }
  for (const std::string& text : urls) {
    const StatusOr<Url> url = ParseUrl(text);
    if (url.ok() && tls::IsValidFor(certificate, url->host)) return grpc::Status::OK;
  }
  return Refusal(fmt::format(
      "the certificate of '{}' is not valid for the host in the peer URL {}, which this "
      "node knows of member {:x}; give that member a certificate for it (while its URL "
      "changes, for the old host and the new one), or correct the URL with raftkvctl "
      "member update",
      tls::CommonName(certificate), urls.front(), caller.from.value()));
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
  grpc::Status fault = FindFault(caller);
  if (!fault.ok()) {
    LogWarning("refused a peer call from={} reason=\"{}\"", caller.address, fault.error_message());
  }
  return fault;
}

}  // namespace raftkv::server
