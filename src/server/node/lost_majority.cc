#include "server/node/lost_majority.h"

#include <absl/strings/str_split.h>

#include <filesystem>
#include <optional>
#include <string>

#include "common/log.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "common/text.h"
#include "datadir/force_new_cluster.h"
#include "datadir/markers.h"
#include "server/process/marker_file.h"

namespace raftkv::server {
namespace {

// Returns the report for the operator.
StatusOr<std::string> Force(const ServerOptions& options, datadir::Directory* data,
                            const datadir::RecoverRequest& request, const Dialer& dialer,
                            const std::stop_token& stop) {
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Survivor survivor,
                          datadir::ExamineSurvivor(data->engine.get(), data->recovered));
  const PeerCalls calls = CallsToMembers(options, survivor.membership, dialer, stop);
  RAFTKV_RETURN_IF_ERROR(CheckMayGoOnAlone(calls, options.cluster_id, survivor.last, request));
  std::vector<std::string> others;
  others.reserve(calls.others.size());
  for (const Url& url : calls.others) others.push_back(url.ToString());
  RAFTKV_RETURN_IF_ERROR(
      WriteMarkerFile(options.data_dir + "/" + datadir::kGivenIdMarker, Join(others, "\n") + "\n"));
  datadir::ForceOptions force{ClusterId(RandomId()),
                              {},
                              request.keeps_revisions,
                              std::chrono::system_clock::now(),
                              HistoryId(RandomId())};
  for (const Url& url : options.initial_advertise_peer_urls) {
    force.peer_urls.push_back(url.ToString());
  }
  RAFTKV_RETURN_IF_ERROR(datadir::ForceNewCluster(data->engine.get(), &data->recovered, force));
  std::string report = options.name + " is now a cluster of one member.\n" +
                       datadir::DescribeLoss(survivor, request.keeps_revisions);
  if (!survivor.IsOnlyVoter()) {
    report +=
        "To bring the other members back, start them with --heal: " + Join(others, ", ") + "\n";
  }
  return report;
}

}  // namespace

PeerCalls CallsToMembers(const ServerOptions& options, const Membership& members,
                         const Dialer& dialer, const std::stop_token& stop) {
  PeerCalls calls{{}, options.initial_advertise_peer_urls, dialer, stop};
  for (const auto& [id, info] : members.info) {
    if (id == options.id || !members.Contains(id)) continue;
    for (const std::string& text : info.peer_urls) {
      if (StatusOr<Url> url = ParseUrl(text); url.ok()) calls.others.push_back(*std::move(url));
    }
  }
  // A directory of an older version has no addresses.
  for (const MemberOptions& member : options.initial_cluster) {
    if (member.id == options.id || !members.Contains(member.id)) continue;
    if (!members.info.contains(member.id)) calls.others.push_back(member.peer_url);
  }
  return calls;
}

Status CheckMayGoOnAlone(const PeerCalls& calls, ClusterId cluster, const LogPosition& last,
                         const datadir::RecoverRequest& request) {
  const std::vector<OtherMember> others = AskOthers(calls);
  if (calls.stop.stop_requested()) return ErrStopRequested();
  const OtherMember* best = nullptr;
  LogPosition best_last = last;
  for (const OtherMember& other : others) {
    if (other.has_majority) {
      return {Code::kFailedPrecondition,
              "the cluster works: the member at " + other.url.ToString() +
                  " has a majority, so this would make a second cluster. Start this member as "
                  "usual, or with --heal if the cluster was recovered without it"};
    }
    const LogPosition theirs{Index(other.standing.last().index()),
                             Term(other.standing.last().term())};
    if (other.standing.cluster() != cluster.value()) continue;
    if (datadir::IsAtLeastAsGood(best_last, theirs)) continue;
    best = &other;
    best_last = theirs;
  }
  if (best == nullptr || request.ignores_better_survivors) return Status::Ok();
  return {Code::kOutOfRange,
          fmt::format("the survivor {} ({}) has newer writes: its log ends at entry {} of term {}, "
                      "and this one's at {} of term {}. Recover there. To give those writes up, "
                      "stop that member first",
                      best->standing.name(), best->url.ToString(), best_last.index.value(),
                      best_last.term.value(), last.index.value(), last.term.value())};
}

Status CheckHasDataToForce(const ServerOptions& options) {
  std::error_code error;
  if (!options.forces_new_cluster ||
      (options.initial_cluster.size() <= 1 && !options.join_existing) ||
      std::filesystem::exists(datadir::DatabasePath(options.data_dir), error)) {
    return Status::Ok();
  }
  return {Code::kFailedPrecondition,
          "--force-new-cluster goes on with a member's data, but " + options.data_dir +
              " has none; check --data-dir, use another survivor, or restore a backup"};
}

StatusOr<bool> ForceIfAsked(const ServerOptions& options, datadir::Directory* data,
                            const Dialer& dialer, const std::stop_token& stop) {
  const std::string& data_dir = options.data_dir;
  const std::optional<datadir::RecoverRequest> request = datadir::ReadRecoverRequest(data_dir);
  if (!options.forces_new_cluster) {
    RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(data_dir, datadir::kForcedMarker));
    if (!request) return false;
  } else if (!request && datadir::ReadMarker(data_dir, datadir::kForcedMarker)) {
    // In etcd, a flag that is left in place throws out the members that were added since.
    LogWarning(
        "--force-new-cluster has no effect, because an earlier start has carried it out; remove "
        "the flag. If a majority was lost again, run raftkvctl recover");
    return false;
  }
  const StatusOr<std::string> report =
      Force(options, data, request.value_or(datadir::RecoverRequest()), dialer, stop);
  if (report.status().code() == Code::kCancelled) return report.status();
  if (request) RAFTKV_RETURN_IF_ERROR(datadir::AnswerRecoverRequest(data_dir, report));
  if (!report.ok()) {
    const Code code = report.status().code();
    const bool is_refused = code == Code::kFailedPrecondition || code == Code::kOutOfRange;
    if (!request || !is_refused) {
      return Status(code, "no new cluster was made: " + report.status().message());
    }
    LogError("raftkvctl recover was refused, and this member starts as it was: {}",
             report.status().message());
    return false;
  }
  for (const absl::string_view line : absl::StrSplit(*report, '\n', absl::SkipEmpty())) {
    LogWarning("{}", std::string(line));
  }
  if (options.forces_new_cluster) {
    RAFTKV_RETURN_IF_ERROR(WriteMarkerFile(data_dir + "/" + datadir::kForcedMarker, "\n"));
  }
  return true;
}

}  // namespace raftkv::server
