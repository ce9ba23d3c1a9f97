#include "tools/ctl/undo/moments.h"

#include "revisions.grpc.pb.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {
namespace {

// Asks for the newest revision, whatever this machine's clock says.
constexpr int64_t kEndOfTimeMs = int64_t{1} << 50;

Status ErrorAboutTimes(const CallResult& result, const std::string& advice) {
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) {
    return {Code::kUnimplemented, result.endpoint +
                                      " is etcd, and does not know when "
                                      "revisions were made; " +
                                      advice};
  }
  const bool is_out_of_range = result.code == grpc::StatusCode::OUT_OF_RANGE;
  return {is_out_of_range ? Code::kOutOfRange : Code::kUnavailable, result.error};
}

}  // namespace

StatusOr<int64_t> AskRevisionAt(Client* client, int64_t time_ms) {
  raftkvpb::AtRequest request;
  request.set_time_ms(time_ms);
  raftkvpb::AtResponse response;
  const CallResult result =
      client->Read(Bind<raftkvpb::Revisions>(&raftkvpb::Revisions::Stub::At, request, &response));
  if (result.verdict != Verdict::kDone) {
    return ErrorAboutTimes(result, "give a revision instead of --at");
  }
  if (response.is_estimate()) {
    const std::string revision = std::to_string(response.revision());
    return Status(Code::kFailedPrecondition,
                  "the cluster's clocks were wrong around " + FormatMoment(time_ms) +
                      ", so revision " + revision +
                      " is only an estimate. To use it, give --at revision:" + revision);
  }
  return response.revision();
}

int WithRevisionAt(Client* client, const Output& output, const char* command, const PastPoint& at,
                   const std::function<int(int64_t revision)>& run) {
  if (at.revision) return run(*at.revision);
  const StatusOr<int64_t> revision = AskRevisionAt(client, at.time_ms.value_or(kEndOfTimeMs));
  if (!revision.ok()) return Fail(output, command, revision.status().message());
  return run(*revision);
}

StatusOr<std::map<int64_t, int64_t>> AskTimesOfEvents(Client* client,
                                                      const etcdserverpb::WatchResponse& response) {
  constexpr int kRevisionsMax = 1000;  // the server's limit
  std::map<int64_t, int64_t> times;
  auto event = response.events().begin();
  do {
    raftkvpb::TimesRequest request;
    int64_t last = 0;
    for (; event != response.events().end() && request.revisions_size() < kRevisionsMax; ++event) {
      if (event->kv().mod_revision() == last) continue;
      last = event->kv().mod_revision();
      request.add_revisions(last);
    }
    raftkvpb::TimesResponse answer;
    const CallResult result = client->Read(
        Bind<raftkvpb::Revisions>(&raftkvpb::Revisions::Stub::Times, request, &answer));
    if (result.verdict != Verdict::kDone) return ErrorAboutTimes(result, "leave out --times");
    for (int i = 0; i < request.revisions_size() && i < answer.times_ms_size(); ++i) {
      if (answer.times_ms(i) != 0) times[request.revisions(i)] = answer.times_ms(i);
    }
  } while (event != response.events().end());
  return times;
}

}  // namespace raftkv::tools::ctl
