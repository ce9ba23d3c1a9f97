#include "tools/ctl/monitor/overview.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "common/errors/wire_texts.h"
#include "common/formats/moment.h"
#include "monitor.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// Returns how far a clock is ahead at least, if it showed `theirs_ms` at some moment of a call.
int64_t ClockAheadMs(int64_t theirs_ms, int64_t asked_ms, int64_t answered_ms) {
  return theirs_ms - std::clamp(theirs_ms, asked_ms, std::max(asked_ms, answered_ms));
}

// `ahead_ms` is how far the clock of the member that made the overview is ahead of this machine's.
void AskDirectly(const Client& usual, int64_t ahead_ms, raftkvpb::MemberOverview* member) {
  ClientOptions options = usual.options();
  options.explain_problems = false;
  options.dial_timeout = options.command_timeout = std::chrono::seconds(1);
  const bool needs_tls = options.endpoints.front().starts_with("https:");
  for (const std::string& url : member->member().clienturls()) {
    const StatusOr<std::vector<std::string>> endpoints = ParseEndpoints(url);
    if (!endpoints.ok() || (needs_tls && !url.starts_with("https:"))) continue;
    const raftkvpb::ReportRequest request;
    raftkvpb::ReportResponse report;
    const int64_t asked_ms = NowMs() + ahead_ms;
    const CallResult result =
        Client(options, usual.clock())
            .Probe(endpoints->front(),
                   Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Report, request, &report));
    if (ReasonOfText(result.error) == Reason::kWaits) member->set_error(result.error);
    if (result.verdict != Verdict::kDone ||
        report.status().header().member_id() != member->member().id())
      return;
    member->set_clock_offset_ms(ClockAheadMs(report.time_ms(), asked_ms, NowMs() + ahead_ms));
    *member->mutable_report() = std::move(report);
    return;
  }
}

}  // namespace

CallResult FetchOverview(Client* client, raftkvpb::OverviewResponse* overview) {
  const raftkvpb::OverviewRequest request;
  CallResult result =
      client->Read(Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Overview, request, overview));
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
    result.error = result.endpoint + " is etcd; use 'raftkvctl status --cluster'";
  }
  return result;
}

CallResult FetchWholeOverview(Client* client, raftkvpb::OverviewResponse* overview) {
  const int64_t asked_ms = NowMs();
  CallResult result = FetchOverview(client, overview);
  if (result.verdict != Verdict::kDone) return result;
  int64_t ahead_ms = 0;
  for (const raftkvpb::MemberOverview& member : overview->members()) {
    if (member.member().id() != overview->header().member_id()) continue;
    ahead_ms = ClockAheadMs(member.report().time_ms(), asked_ms, NowMs());
  }
  std::vector<std::jthread> questions;
  for (raftkvpb::MemberOverview& member : *overview->mutable_members()) {
    if (!member.has_report())
      questions.emplace_back(AskDirectly, std::cref(*client), ahead_ms, &member);
  }
  return result;
}

std::string NameOf(const raftkvpb::MemberOverview& member) {
  const std::string& name = member.member().name();
  return name.empty() ? IdText(member.member().id()) : EscapeText(name);
}

bool Leads(const raftkvpb::MemberOverview& member) {
  return member.report().status().leader() == member.member().id();
}

bool HoldsUpgrade(const raftkvpb::MemberOverview& member) {
  return MetricOf(member, "raftkv_upgrade_held") != 0;
}

uint64_t EntriesBehind(const raftkvpb::OverviewResponse& overview,
                       const raftkvpb::MemberOverview& member) {
  const uint64_t applied = member.report().status().raftappliedindex();
  uint64_t committed = applied;
  for (const raftkvpb::MemberOverview& each : overview.members()) {
    if (Leads(member) && &each != &member) continue;  // the others may have answered later
    committed = std::max(committed, each.report().status().raftindex());
  }
  return committed - applied;
}

double MetricOf(const raftkvpb::MemberOverview& member, const std::string& name) {
  const auto found = member.report().metrics().find(name);
  return found == member.report().metrics().end() ? 0 : found->second;
}

std::optional<double> P99Ms(const raftkvpb::Durations& now, const raftkvpb::Durations& before) {
  if (now.total() <= before.total()) return std::nullopt;
  const double rank = 0.99 * static_cast<double>(now.total() - before.total());
  double from = 0;
  double below = 0;
  for (int i = 0; i < std::min(now.counts_size(), now.seconds_size()); ++i) {
    const auto count =
        static_cast<double>(now.counts(i) - (i < before.counts_size() ? before.counts(i) : 0));
    // Like Prometheus, assume that the samples are spread evenly within a bucket.
    if (count >= rank)
      return 1000 * (from + (now.seconds(i) - from) * (rank - below) / (count - below));
    from = now.seconds(i);
    below = count;
  }
  return 1000 * from;
}

}  // namespace raftkv::tools::ctl
