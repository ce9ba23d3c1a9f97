#include "server/net/peer_metadata.h"

#include <absl/strings/escaping.h>

#include "common/errors/wire_texts.h"
#include "common/log.h"
#include "datadir/start_record.h"
#include "store/records/command.h"

namespace raftkv::server {

RaftStreamMark ReadRaftStreamMark(std::string_view start) {
  // The preface, and the header of a SETTINGS frame, which begins with its length (RFC 9113, 3.4).
  constexpr size_t kLengthAt = 24;
  constexpr size_t kSettingsAt = kLengthAt + 9;
  constexpr size_t kSettingBytes = 6;
  const auto byte = [start](size_t at) { return static_cast<unsigned char>(start[at]); };
  if (start.size() < kLengthAt + 3) return {.bytes_needed = kLengthAt + 3};
  const size_t length = byte(kLengthAt) << 16 | byte(kLengthAt + 1) << 8 | byte(kLengthAt + 2);
  if (length < kSettingBytes) return {};
  if (start.size() < kSettingsAt + 2) return {.bytes_needed = kSettingsAt + 2};
  return {.is_there = (byte(kSettingsAt) << 8 | byte(kSettingsAt + 1)) == kRaftStreamSetting};
}

rpc::Fields PeerMetadata(const PeerCluster& cluster, NodeId from, NodeId to,
                         const std::string& advertise_url) {
  rpc::Fields metadata = {{kPeerMetaVersion, kPeerProtocolVersion},
                          {kPeerMetaLevel, std::to_string(store::kFeatureLevel)},
                          {kPeerMetaCluster, std::to_string(cluster.id.value())},
                          {kPeerMetaFrom, std::to_string(from.value())},
                          {kPeerMetaTo, std::to_string(to.value())}};
  if (!advertise_url.empty()) metadata.emplace_back(kPeerMetaFromUrl, advertise_url);
  if (cluster.history) {
    metadata.emplace_back(kPeerMetaHistory,
                          absl::BytesToHexString(EncodeClusterHistory(cluster.history->Get())));
  }
  return metadata;
}

void AddPeerMetadata(grpc::ClientContext* context, const PeerCluster& cluster, NodeId from,
                     NodeId to, const std::string& advertise_url) {
  for (const auto& [name, value] : PeerMetadata(cluster, from, to, advertise_url)) {
    context->AddMetadata(name, value);
  }
}

grpc::Status RemovedRefusal(NodeId id) {
  return {grpc::StatusCode::PERMISSION_DENIED,
          fmt::format("{}: member {:x}; to bring this machine back, run raftkvctl member add and "
                      "start it with an empty data directory",
                      kRemovedMessage, id.value())};
}

grpc::Status LeftOutRefusal() {
  return {grpc::StatusCode::PERMISSION_DENIED,
          fmt::format("{}: {}", kRemovedMessage, datadir::kLeftOutNote)};
}

Status FromPeerStatus(const grpc::Status& status, const std::string& what) {
  if (status.ok()) return Status::Ok();
  const std::string message = (what.empty() ? "" : what + ": ") + status.error_message();
  switch (status.error_code()) {
    case grpc::StatusCode::OUT_OF_RANGE:
      return {Code::kOutOfRange, message};
    case grpc::StatusCode::FAILED_PRECONDITION:
    case grpc::StatusCode::PERMISSION_DENIED:
      return {Code::kFailedPrecondition, message, ReasonOfText(status.error_message())};
    case grpc::StatusCode::UNIMPLEMENTED:
      return {Code::kUnimplemented, message};
    case grpc::StatusCode::DATA_LOSS:
      return {Code::kCorruption, message};
    case grpc::StatusCode::INTERNAL:
      return {Code::kInternal, message};
    default:
      return {Code::kUnavailable, message};
  }
}

}  // namespace raftkv::server
