#include "server/api/monitor_api.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "server/config/options.h"
#include "server/net/member_client.h"
#include "server/process/logging.h"

namespace raftkv::server {
namespace {

// A stopping node waits for this, and has less than two seconds.
constexpr std::chrono::milliseconds kReportTimeout{1000};

int64_t UnixMs(std::chrono::system_clock::time_point time = std::chrono::system_clock::now()) {
  return time.time_since_epoch() / std::chrono::milliseconds(1);
}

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

}  // namespace

raftkvpb::ReportResponse MonitorApi::OwnReport() const {
  raftkvpb::ReportResponse report;
  *report.mutable_status() = parts_.maintenance->NodeStatus();
  report.set_version(Version());
  report.set_time_ms(UnixMs());
  *report.mutable_health() =
      HealthReport(parts_.maintenance->health(), parts_.raft_loop->status().unheard_members);
  if (parts_.metrics) {
    for (const prometheus::MetricFamily& family : parts_.metrics()) AddToReport(family, &report);
  }
  if (parts_.complete_report) parts_.complete_report(&report);
  return report;
}

void MonitorApi::Report(raftkvpb::ReportRequest /*request*/, const RequestContext& /*context*/,
                        Done<raftkvpb::ReportResponse> done) {
  parts_.maintenance->StatusThreads()->Post(
      [this, done = std::move(done)] { done(Status::Ok(), OwnReport()); });
}

void MonitorApi::AskOne(const std::string& token, raftkvpb::MemberOverview* overview) const {
  const etcdserverpb::Member& member = overview->member();
  const std::string url = ClientUrlOf(member);
  if (url.empty()) {
    overview->set_error("it has never started");
    return;
  }
  raftkvpb::ReportResponse report;
  const int64_t asked_ms = UnixMs();
  const Status status = AskMember(parts_.dialer, url, "/raftkvpb.Monitor/Report", token,
                                  raftkvpb::ReportRequest(), &report, kReportTimeout);
  if (!status.ok()) {
    // gRPC's errors are long chains that end with the cause.
    const std::string chain = ": " + status.message();
    overview->set_error("no report from " + url + chain.substr(chain.rfind(": ")));
  } else if (report.status().header().member_id() != member.id()) {
    overview->set_error("another member answers at " + url + "; check --advertise-client-urls");
  } else {
    // The member read its clock at some moment of the call.
    const int64_t nearest_ms = std::clamp(report.time_ms(), asked_ms, std::max(asked_ms, UnixMs()));
    overview->set_clock_offset_ms(report.time_ms() - nearest_ms);
    *overview->mutable_report() = std::move(report);
  }
}

raftkvpb::OverviewResponse MonitorApi::AskAll(const std::string& token) const {
  raftkvpb::OverviewResponse response;
  const raftkvpb::ReportResponse own = OwnReport();
  *response.mutable_header() = own.status().header();
  for (const auto& alarm : parts_.store->Alarms()) *response.add_alarms() = alarm;
  const std::shared_ptr<const Membership> membership = parts_.raft_loop->status().membership;
  if (membership == nullptr) return response;
  std::vector<etcdserverpb::Member> members = parts_.cluster->Describe(*membership);
  std::ranges::stable_sort(members, {}, &etcdserverpb::Member::name);
  const bool has_tls = std::ranges::any_of(members, [&](const etcdserverpb::Member& member) {
    return member.id() == response.header().member_id() &&
           ClientUrlOf(member).starts_with("https:");
  });
  std::vector<std::thread> questions;
  for (const etcdserverpb::Member& member : members) {
    raftkvpb::MemberOverview* overview = response.add_members();
    *overview->mutable_member() = member;
    if (member.id() == response.header().member_id()) {
      *overview->mutable_report() = own;
    } else if (has_tls && !token.empty() && ClientUrlOf(member).starts_with("http:")) {
      overview->set_error(
          "it was not asked, because it has no https:// client URL to protect your login");
    } else {
      questions.emplace_back([this, &token, overview] { AskOne(token, overview); });
    }
  }
  for (std::thread& question : questions) question.join();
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
    const raftkvpb::OverviewResponse response = AskAll(parts_.gate->TokenFor(context));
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
      line->set_time_ms(UnixMs(logged.time));
      line->set_level(logged.level);
      line->set_text(logged.text);
    }
    done(Status::Ok(), std::move(response));
  });
}

}  // namespace raftkv::server
