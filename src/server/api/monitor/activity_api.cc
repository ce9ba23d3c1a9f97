#include "server/api/monitor/activity_api.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "server/activity/key_space.h"
#include "server/activity/lock_list.h"
#include "server/process/logging.h"

namespace raftkv::server {
namespace {

void AddEvent(const TimelineEvent& event, raftkvpb::RecentResponse* response) {
  raftkvpb::ClusterEvent* const added = response->add_events();
  added->set_time_ms(event.time_ms);
  added->set_kind(event.kind);
  added->set_level(event.level);
  added->set_text(event.text);
}

template <typename Row, typename Key>
void SortRows(google::protobuf::RepeatedPtrField<Row>* rows, Key key) {
  std::stable_sort(rows->pointer_begin(), rows->pointer_end(),
                   [&key](const Row* a, const Row* b) { return key(*a) < key(*b); });
}

}  // namespace

ActivityApi::ActivityApi(Parts parts) : parts_(std::move(parts)) {
  parts_.recorder->RestoreSlow(parts_.journal->SlowRequests());
}

void ActivityApi::Recent(raftkvpb::RecentRequest request, const RequestContext& context,
                         Done<raftkvpb::RecentResponse> done) {
  constexpr int kLeasesMax = 1000;
  if (!raftkvpb::RecentRequest::Subject_IsValid(request.subject()))
    return done(InvalidArgument("raftkv: this version does not know that subject"), {});
  if (request.leases_size() > kLeasesMax)
    return done(InvalidArgument("raftkv: ask for at most 1,000 leases at once"), {});
  Survey<raftkvpb::RecentResponse>(request.only_own(), context, std::move(done), [=, this] {
    return request.only_own() ? OwnPart(request) : AllParts(request, context);
  });
}

raftkvpb::RecentResponse ActivityApi::OwnPart(const raftkvpb::RecentRequest& request) {
  using Request = raftkvpb::RecentRequest;
  raftkvpb::RecentResponse response;
  parts_.path->FillCurrentHeader(response.mutable_header());
  response.set_time_ms(NowMs());
  if (request.subject() == Request::EVENTS) {
    for (const auto& event : parts_.journal->Since(request.since_ms())) AddEvent(event, &response);
  } else if (request.subject() == Request::LOG) {
    for (const LoggedLine& line : RecentLogLines()) {
      const int64_t time_ms = line.time.time_since_epoch() / std::chrono::milliseconds(1);
      AddEvent({time_ms, "log", line.level, EscapeControls(line.text)}, &response);
    }
  } else if (request.subject() == Request::TRENDS) {
    raftkvpb::Trend* const trend = response.add_trends();
    trend->set_member_id(response.header().member_id());
    parts_.journal->trends().CopyTo(trend);
  } else {
    parts_.recorder->Report(request, &response);
    for (raftkvpb::ClientLoad& load : *response.mutable_clients()) AddLimits(&load);
  }
  constexpr int64_t kHourMs = 3'600'000;
  const bool knows_earlier = parts_.journal->knows_earlier_requests();
  const bool has_forgotten = request.subject() == Request::TRAFFIC ||
                             (request.subject() == Request::SLOW && !knows_earlier);
  if (has_forgotten && start_ms_ > std::max(request.since_ms(), response.time_ms() - kHourMs)) {
    response.add_starts()->set_time_ms(start_ms_);
  }
  const auto sign = [name = EscapeControls(parts_.name)](auto* rows) {
    for (auto& row : *rows) row.set_member(name);
  };
  sign(response.mutable_starts());
  sign(response.mutable_slow());
  sign(response.mutable_clients());
  sign(response.mutable_trends());
  sign(response.mutable_lease_users());
  sign(response.mutable_events());
  return response;
}

void ActivityApi::AddLimits(raftkvpb::ClientLoad* load) const {
  const raftkvpb::ClientName& name = load->client();
  for (raftkvpb::ClientLimit& limit : parts_.path->admission()->LimitsOf(
           {.host = name.address(), .certificate = name.certificate(), .user = name.user()}))
    *load->add_limits() = std::move(limit);
}

raftkvpb::RecentResponse ActivityApi::AllParts(raftkvpb::RecentRequest request,
                                               const RequestContext& context) {
  request.set_only_own(true);
  auto parts = parts_.monitor->SurveyFor(context).Collect<raftkvpb::RecentResponse>(
      "/raftkvpb.Activity/Recent", request);
  raftkvpb::RecentResponse all = OwnPart(request);
  for (raftkvpb::RecentResponse& part : parts) {
    part.clear_header();
    part.clear_time_ms();
    all.MergeFrom(std::exchange(part, {}));
  }
  const auto by_time = [](const auto& row) { return row.time_ms(); };
  SortRows(all.mutable_slow(), by_time);
  SortRows(all.mutable_events(), by_time);
  SortRows(all.mutable_lease_users(), by_time);
  SortRows(all.mutable_clients(), [](const raftkvpb::ClientLoad& row) {
    return std::tuple(-row.calls_per_second(), -row.bytes_per_second(), ~row.connections());
  });
  return all;
}

void ActivityApi::Space(raftkvpb::SpaceRequest request, const RequestContext& context,
                        Done<Large<raftkvpb::SpaceResponse>> done) {
  const auto scan = [this, request = std::move(request)](const store::MayGoOn& may_go_on,
                                                         store::EncodedKeys*) {
    return MeasureSpace(*parts_.store, request, may_go_on);
  };
  // A full disk may have cost the cluster its leader.
  parts_.path->Read<Large<raftkvpb::SpaceResponse>>(
      /*serializable=*/true,
      {.scan = scan, .origin = ReadOrigin::Of(context), .is_large = true, .done = std::move(done)});
}

void ActivityApi::Locks(raftkvpb::LocksRequest request, const RequestContext& context,
                        Done<Large<raftkvpb::LocksResponse>> done) {
  const auto scan = [this, request = std::move(request)](const store::MayGoOn& may_go_on,
                                                         store::EncodedKeys*) {
    return ListLocks(*parts_.store, request.prefix(), may_go_on);
  };
  parts_.path->Read<Large<raftkvpb::LocksResponse>>(
      /*serializable=*/false,
      {.scan = scan, .origin = ReadOrigin::Of(context), .is_large = true, .done = std::move(done)});
}

bool ActivityApi::SaveSlowRequests() {
  std::vector<raftkvpb::SlowRequest> unsaved = parts_.recorder->TakeUnsavedSlow();
  for (raftkvpb::SlowRequest& slow : unsaved) parts_.journal->AddSlowRequest(std::move(slow));
  return !unsaved.empty();
}

void ActivityApi::Step(std::chrono::steady_clock::time_point now) {
  // The pause bounds what is written while every request is slow.
  if (now >= next_save_ && SaveSlowRequests()) next_save_ = now + std::chrono::seconds(1);
  if (now < next_step_) return;
  next_step_ = now + std::chrono::seconds(1);
  parts_.recorder->Step();
  // By the time of day, so that all members take their samples together.
  const int64_t interval = NowMs() / TrendHistory::kInterval.count();
  if (std::exchange(sampled_interval_, interval) == interval) return;
  parts_.journal->RetrySaving();
  if (sampler_.queue_depth() > 0) return;
  sampler_.Post([this] {
    if (!is_stopping_) parts_.journal->trends().Add(parts_.monitor->OwnFigures());
  });
}

void ActivityApi::Stop() {
  is_stopping_ = true;
  sampler_.Stop();
  surveys_.Stop();
  answers_.Stop();
  SaveSlowRequests();
}

}  // namespace raftkv::server
