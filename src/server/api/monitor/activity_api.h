// Serves raftkv's own Activity service (proto/activity.proto).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "activity.pb.h"
#include "common/etcd_errors.h"
#include "common/formats/moment.h"
#include "common/worker_pool.h"
#include "server/activity/activity_recorder.h"
#include "server/activity/event_journal.h"
#include "server/activity/trend_history.h"
#include "server/admission/rooms/places.h"
#include "server/api/monitor/monitor_api.h"
#include "server/api/request_path.h"

namespace raftkv::server {

// All functions are thread-safe, and only Stop blocks.
class ActivityApi {
 public:
  struct Parts {
    std::string name;  // of this member
    RequestPath* path = nullptr;
    const store::KvStore* store = nullptr;
    const MonitorApi* monitor = nullptr;
    ActivityRecorder* recorder = nullptr;
    EventJournal* journal = nullptr;
  };
  // Keeps the parts, which must outlive this object.
  explicit ActivityApi(Parts parts);

  void Recent(raftkvpb::RecentRequest request, const RequestContext& context,
              Done<raftkvpb::RecentResponse> done);
  void Space(raftkvpb::SpaceRequest request, const RequestContext& context,
             Done<Large<raftkvpb::SpaceResponse>> done);
  void Locks(raftkvpb::LocksRequest request, const RequestContext& context,
             Done<Large<raftkvpb::LocksResponse>> done);
  // These two are in client_control.cc.
  void Disconnect(raftkvpb::DisconnectRequest request, const RequestContext& context,
                  Done<raftkvpb::DisconnectResponse> done);
  StatusOr<raftkvpb::LimitsResponse> Limits(const raftkvpb::LimitsRequest& request) const;

  // Takes due samples, and saves slow requests. One thread calls it, several times a second.
  void Step(std::chrono::steady_clock::time_point now);
  void Stop();

 private:
  // Runs `answer` on a worker thread. Questions about this member alone have a thread of their own.
  template <typename Response>
  void Survey(bool only_own, const RequestContext& context, Done<Response> done,
              std::function<Response()> answer) {
    Places* const places = only_own ? &answer_places_ : &survey_places_;
    if (const Status room = places->Enter(context.holder()); !room.ok()) return done(room, {});
    (only_own ? answers_ : surveys_)
        .Post([this, places, origin = ReadOrigin::Of(context), done = std::move(done),
               answer = std::move(answer)] {
          const bool is_wanted = !is_stopping_ && !origin.has_left();
          Response response = is_wanted ? answer() : Response();
          places->Leave(origin.holder);
          done(is_wanted ? Status::Ok() : ErrStopped(), std::move(response));
        });
  }
  raftkvpb::RecentResponse OwnPart(const raftkvpb::RecentRequest& request);
  raftkvpb::RecentResponse AllParts(raftkvpb::RecentRequest request, const RequestContext& context);
  void AddLimits(raftkvpb::ClientLoad* load) const;
  raftkvpb::DisconnectResponse DisconnectHere(const raftkvpb::DisconnectRequest& request,
                                              const RequestContext& context);
  void DisconnectAtOthers(raftkvpb::DisconnectRequest request, const RequestContext& context,
                          raftkvpb::DisconnectResponse* response);
  // Returns whether there were new ones.
  bool SaveSlowRequests();

  const Parts parts_;
  const int64_t start_ms_ = NowMs();
  std::chrono::steady_clock::time_point next_step_;
  std::chrono::steady_clock::time_point next_save_;
  int64_t sampled_interval_ = 0;
  std::atomic<bool> is_stopping_{false};
  Places survey_places_{Places::kSurveys, &parts_.path->admission()->refusals()};
  Places answer_places_{Places::kSurveys, &parts_.path->admission()->refusals()};
  // Apart, because a sample may wait for the disk, and a survey for the other members' answers.
  WorkerPool sampler_{1, "sampler", 2 * TrendHistory::kInterval};
  WorkerPool surveys_{4, "activity"};
  WorkerPool answers_{1, "activity"};
};

}  // namespace raftkv::server
