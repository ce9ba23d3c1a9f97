// Serves raftkv's own Monitor service (proto/monitor.proto).
#pragma once

#include <prometheus/metric_family.h>

#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "common/worker_pool.h"
#include "monitor.pb.h"
#include "server/api/cluster_api.h"
#include "server/api/gate.h"
#include "server/api/maintenance_api.h"
#include "server/api/monitor/member_survey.h"
#include "server/api/request_path.h"
#include "server/loop/raft_loop.h"

namespace raftkv::server {

// Returns the node's current metrics. May wait for the disk.
using CollectMetrics = std::function<std::vector<prometheus::MetricFamily>()>;
// Fills in what other parts of the node have to report.
using CompleteReport = std::function<void(raftkvpb::ReportResponse*)>;

// All functions are thread-safe. They don't block unless their comment says so.
class MonitorApi {
 public:
  struct Parts {
    const Gate* gate = nullptr;
    const ClusterApi* cluster = nullptr;
    const MaintenanceApi* maintenance = nullptr;
    const store::KvStore* store = nullptr;
    RaftLoop* raft_loop = nullptr;
    WorkerPool* admin = nullptr;  // waits for the other members
    MemberClient members;
    CollectMetrics metrics;
    CompleteReport complete_report;
    NodeId self;
    store::Engine* engine = nullptr;
    RequestPath* path = nullptr;
  };
  // Keeps the parts, which must outlive this object.
  explicit MonitorApi(Parts parts) : parts_(std::move(parts)) {}

  void Report(raftkvpb::ReportRequest request, const RequestContext& context,
              Done<raftkvpb::ReportResponse> done);
  // Collects the reports of all members. Calls that overlap share one answer, so that any number of
  // viewers keep only one thread busy.
  void Overview(raftkvpb::OverviewRequest request, const RequestContext& context,
                Done<raftkvpb::OverviewResponse> done);
  void Log(raftkvpb::LogRequest request, const RequestContext& context,
           Done<raftkvpb::LogResponse> done);
  void Growth(raftkvpb::GrowthRequest request, const RequestContext& context,
              Done<Large<raftkvpb::GrowthResponse>> done);

  // Returns a report with only the time and the metrics. May wait for the disk.
  raftkvpb::ReportResponse OwnFigures() const;
  MemberSurvey SurveyFor(const RequestContext& context) const;

 private:
  raftkvpb::ReportResponse OwnReport() const;
  raftkvpb::OverviewResponse AskAll(const MemberSurvey& survey) const;  // blocks

  const Parts parts_;
  std::mutex mutex_;
  std::vector<Done<raftkvpb::OverviewResponse>> waiting_;
  std::vector<Done<raftkvpb::OverviewResponse>> waiting_in_hang_;
};

}  // namespace raftkv::server
