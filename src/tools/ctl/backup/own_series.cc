#include "tools/ctl/backup/own_series.h"

#include "backup/histories.h"
#include "monitor.grpc.pb.h"
#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {
namespace {

// etcd tells no history.
StatusOr<backup::Label> AskLabel(Client* client) {
  const etcdserverpb::MemberListRequest list;
  etcdserverpb::MemberListResponse members;
  CallResult result = client->Read(
      Bind<etcdserverpb::Cluster>(&etcdserverpb::Cluster::Stub::MemberList, list, &members));
  if (result.verdict != Verdict::kDone) return Status(Code::kUnavailable, result.error);
  const raftkvpb::ReportRequest request;
  raftkvpb::ReportResponse report;
  result =
      client->Read(Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Report, request, &report));
  if (result.verdict != Verdict::kDone && result.code != grpc::StatusCode::UNIMPLEMENTED) {
    return Status(Code::kUnavailable, result.error);
  }
  backup::Label label;
  if (!report.history().empty()) {
    RAFTKV_ASSIGN_OR_RETURN(label.history, DecodeClusterHistory(report.history()));
  }
  label.history.cluster = ClusterId(members.header().cluster_id());
  for (const etcdserverpb::Member& member : members.members()) {
    label.peer_urls.insert(member.peerurls().begin(), member.peerurls().end());
  }
  return label;
}

// Without ids, the addresses decide: two clusters that run can't share one.
bool MayBeWrittenBy(const backup::Series& series, const backup::Series& cluster) {
  if (series.cluster != cluster.cluster) return false;
  if (!series.id().none() && !cluster.id().none()) return series.id() == cluster.id();
  const ClusterHistory& history = cluster.label.history;
  const bool began_alike = history.origin == HistoryOrigin::kAdopted ||
                           (history.origin == series.label.history.origin &&
                            history.ancestors == series.label.history.ancestors);
  return began_alike && backup::SharePeerUrl(series, cluster);
}

}  // namespace

StatusOr<OwnSeries> OwnSeries::Ask(Client* client, const std::vector<backup::Series>& catalog) {
  backup::Series cluster;
  RAFTKV_ASSIGN_OR_RETURN(cluster.label, AskLabel(client));
  cluster.cluster = cluster.label.history.cluster;
  const backup::Series* newest = &cluster;
  bool is_proved = false;
  for (const backup::Series& series : catalog) {
    if (!MayBeWrittenBy(series, cluster) || (is_proved && series.id().none())) continue;
    newest = &series;
    is_proved = !series.id().none() && series.id() == cluster.id();
  }
  OwnSeries own;
  own.newest_ = *newest;
  return own;
}

bool OwnSeries::IsOwn(const backup::Series& series) const {
  return backup::AreOfOneHistory(series, newest_);
}

bool OwnSeries::IsAncestor(const backup::Series& series) const {
  return backup::IsAncestor(series, newest_);
}

}  // namespace raftkv::tools::ctl
