#include "server/api/monitor/monitor_api.h"

#include <algorithm>
#include <utility>

#include "common/formats/moment.h"
#include "server/config/options.h"
#include "server/process/logging.h"
#include "server/space/growth.h"

namespace raftkv::server {
namespace {

// Adds the samples of a histogram. All that are added to one `sum` must have the same buckets.
void AddSamples(const prometheus::ClientMetric::Histogram& histogram, raftkvpb::Durations* sum) {
  const int bounded = static_cast<int>(histogram.bucket.size()) - 1;
  sum->mutable_seconds()->Resize(bounded, 0);
  sum->mutable_counts()->Resize(bounded, 0);
  for (int i = 0; i < bounded; ++i) {
    sum->set_seconds(i, histogram.bucket[i].upper_bound);
    sum->set_counts(i, sum->counts(i) + histogram.bucket[i].cumulative_count);
  }
  sum->set_total(sum->total() + histogram.sample_count);
}

void AddToReport(const prometheus::MetricFamily& family, raftkvpb::ReportResponse* report) {
  const auto is_kv = [](const auto& label) { return label.value == "etcdserverpb.KV"; };
  for (const prometheus::ClientMetric& series : family.metric) {
    if (family.name == "raftkv_log_sync_duration_seconds") {
      AddSamples(series.histogram, report->mutable_syncs());
    } else if (family.name == "grpc_server_handling_seconds") {
      if (std::ranges::any_of(series.label, is_kv)) {
        AddSamples(series.histogram, report->mutable_requests());
      }
    } else if (series.label.empty() && family.type != prometheus::MetricType::Histogram) {
      const bool is_gauge = family.type == prometheus::MetricType::Gauge;
      (*report->mutable_metrics())[family.name] =
          is_gauge ? series.gauge.value : series.counter.value;
    }
  }
}

raftkvpb::MemberHealth HealthReport(Health health, const std::vector<NodeId>& unheard) {
  raftkvpb::MemberHealth report;
  report.set_state(std::string(NameOf(health.state)));
  report.set_cause(std::string(NameOf(health.cause)));
  report.set_reason(std::string(Explain(health.cause)));
  report.set_advice(AdviceFor(health));
  for (const NodeId id : unheard) report.add_unheard_members(id.value());
  return report;
}

void AddStandbys(const std::vector<StandbyStatus>& standbys, raftkvpb::ReportResponse* report) {
  for (const StandbyStatus& standby : standbys) {
    raftkvpb::StandbyLag* const lag = report->add_standbys();
    lag->set_id(standby.id.value());
    lag->set_entries(standby.entries_behind);
    lag->set_lag_ms(standby.lag.count());
    lag->set_is_heard(standby.is_heard);
    lag->set_is_ready(standby.is_ready);
  }
}

void AskForReport(const MemberSurvey& survey, size_t index, raftkvpb::MemberOverview* overview) {
  raftkvpb::ReportResponse report;
  const int64_t asked_ms = NowMs();
  overview->set_error(survey.Ask(index, "/raftkvpb.Monitor/Report", raftkvpb::ReportRequest(),
                                 &report,
                                 [&report] { return report.status().header().member_id(); }));
  if (!overview->error().empty()) return;
  // The member read its clock at some moment of the call.
  const int64_t nearest_ms = std::clamp(report.time_ms(), asked_ms, std::max(asked_ms, NowMs()));
  overview->set_clock_offset_ms(report.time_ms() - nearest_ms);
  *overview->mutable_report() = std::move(report);
}

}  // namespace

raftkvpb::ReportResponse MonitorApi::OwnFigures() const {
  raftkvpb::ReportResponse report;
  for (const prometheus::MetricFamily& family : parts_.metrics()) AddToReport(family, &report);
  report.set_time_ms(NowMs());
  return report;
}

raftkvpb::ReportResponse MonitorApi::OwnReport() const {
  raftkvpb::ReportResponse report = OwnFigures();
  *report.mutable_status() = parts_.maintenance->NodeStatus();
  report.set_version(Version());
  const RaftStatus raft = parts_.raft_loop->status();
  *report.mutable_health() = HealthReport(parts_.maintenance->health(), raft.unheard_members);
  if (raft.standbys != nullptr) AddStandbys(*raft.standbys, &report);
  parts_.complete_report(&report);
  return report;
}

void MonitorApi::Report(raftkvpb::ReportRequest /*request*/, const RequestContext& /*context*/,
                        Done<raftkvpb::ReportResponse> done) {
  parts_.maintenance->StatusThreads()->Post(
      [this, done = std::move(done)] { done(Status::Ok(), OwnReport()); });
}

MemberSurvey MonitorApi::SurveyFor(const RequestContext& context) const {
  const auto token_for = [gate = parts_.gate, user = ContextOnBehalfOf(context)](
                             std::string_view scope) { return gate->TokenFor(user, scope); };
  MemberSurvey survey{parts_.members, token_for, parts_.self.value()};
  if (const auto membership = parts_.raft_loop->status().membership)
    survey.members = parts_.cluster->Describe(*membership);
  std::ranges::stable_sort(survey.members, {}, &etcdserverpb::Member::name);
  return survey;
}

raftkvpb::OverviewResponse MonitorApi::AskAll(const MemberSurvey& survey) const {
  raftkvpb::OverviewResponse response;
  const raftkvpb::ReportResponse own = OwnReport();
  *response.mutable_header() = own.status().header();
  for (const auto& alarm : parts_.store->Alarms()) *response.add_alarms() = alarm;
  for (const etcdserverpb::Member& member : survey.members) {
    raftkvpb::MemberOverview* overview = response.add_members();
    *overview->mutable_member() = member;
    if (member.id() == survey.self) *overview->mutable_report() = own;
  }
  survey.ForOthers([&survey, members = response.mutable_members()](size_t index) {
    AskForReport(survey, index, members->Mutable(static_cast<int>(index)));
  });
  return response;
}

void MonitorApi::Overview(raftkvpb::OverviewRequest /*request*/, const RequestContext& context,
                          Done<raftkvpb::OverviewResponse> done) {
  // An overview that began before the disk was known to hang may be waiting for it.
  auto* const sharers = parts_.maintenance->health().hangs() ? &waiting_in_hang_ : &waiting_;
  {
    std::lock_guard lock(mutex_);
    sharers->push_back(std::move(done));
    if (sharers->size() > 1) return;
  }
  parts_.admin->Post([this, context, sharers] {
    const raftkvpb::OverviewResponse response = AskAll(SurveyFor(context));
    std::unique_lock lock(mutex_);
    const auto waiting = std::exchange(*sharers, {});
    lock.unlock();
    for (const auto& each : waiting) each(Status::Ok(), raftkvpb::OverviewResponse(response));
  });
}

void MonitorApi::Log(raftkvpb::LogRequest /*request*/, const RequestContext& /*context*/,
                     Done<raftkvpb::LogResponse> done) {
  parts_.maintenance->StatusThreads()->Post([done = std::move(done)] {
    raftkvpb::LogResponse response;
    for (const LoggedLine& logged : RecentLogLines()) {
      raftkvpb::LogResponse::Line* line = response.add_lines();
      line->set_time_ms(logged.time.time_since_epoch() / std::chrono::milliseconds(1));
      line->set_level(logged.level);
      line->set_text(logged.text);
    }
    done(Status::Ok(), std::move(response));
  });
}

void MonitorApi::Growth(raftkvpb::GrowthRequest /*request*/, const RequestContext& context,
                        Done<Large<raftkvpb::GrowthResponse>> done) {
  const auto scan = [this](const store::MayGoOn& may_go_on,
                           store::EncodedKeys*) -> StatusOr<raftkvpb::GrowthResponse> {
    const store::ClusterClock clock = parts_.raft_loop->status().clock;
    if (!clock.known()) return raftkvpb::GrowthResponse();
    return MeasureGrowth(parts_.engine, *parts_.store, clock.Read(std::chrono::steady_clock::now()),
                         may_go_on);
  };
  parts_.path->Read<Large<raftkvpb::GrowthResponse>>(
      /*serializable=*/true,
      {.scan = scan, .origin = ReadOrigin::Of(context), .done = std::move(done)});
}

}  // namespace raftkv::server
