#include "server/node/recovery_watch.h"

#include <pthread.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/log.h"
#include "common/stop.h"
#include "common/text.h"
#include "datadir/markers.h"
#include "datadir/recover_request.h"
#include "server/node/lost_majority.h"
#include "server/process/marker_file.h"

namespace raftkv::server {
namespace {

constexpr auto kWatchEvery = std::chrono::milliseconds(500);
constexpr auto kLookForFormerEvery = std::chrono::seconds(5);
// A member that could not be healed at its start tries again after this long.
constexpr auto kHealAgainAfter = std::chrono::minutes(10);

void NoteInDirectory(const std::string& data_dir, const char* marker, const std::string& text) {
  const Status written = WriteMarkerFile(data_dir + "/" + marker, text + "\n");
  if (!written.ok()) LogError("{}", written.message());
}

}  // namespace

RecoveryWatch::RecoveryWatch(const ServerOptions& options, Member* member, const Dialer& peers,
                             Metrics* metrics, Restart restart)
    : options_(options),
      member_(member),
      peers_(peers),
      restart_(std::move(restart)),
      was_damaged_at_start_(
          datadir::ReadMarker(options.data_dir, datadir::kDamagedMarker).has_value()) {
  metrics->Add([this](Metrics* out) {
    out->SetGauge("raftkv_former_members_running",
                  "Members that still run in the cluster that this one was recovered from",
                  former_members_running_);
  });
}

void RecoveryWatch::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
}

void RecoveryWatch::Stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void RecoveryWatch::Run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "recovery");
  while (!WaitForStop(stop, kWatchEvery)) {
    const RaftStatus raft = member_->raft_loop().status();
    if (raft.membership == nullptr) continue;
    LookForDamage(raft, Clock::now());
    LookForRequest(raft, stop);
    if (Clock::now() >= next_look_) LookForFormerMembers(raft, stop);
  }
}

void RecoveryWatch::LookForDamage(const RaftStatus& raft, Clock::time_point now) {
  const store::KvStore& state = *member_->state();
  // An alarm in a log that is being replayed may have ended long ago.
  const bool has_replayed = raft.applied >= member_->recovered().log.last && !raft.leader.none();
  const bool differs = has_replayed && state.raised_alarms().self_corrupt;
  if (state.damaged_reads() == 0 && !differs) {
    if (options_.heals && has_replayed && !std::exchange(has_noted_soundness_, true)) {
      NoteInDirectory(options_.data_dir, datadir::kSoundMarker, "");
    }
    return;
  }
  if (!std::exchange(has_noted_damage_, true)) {
    NoteInDirectory(
        options_.data_dir, datadir::kDamagedMarker,
        differs ? "the alarm CORRUPT was raised for it" : "reads have met damaged data");
  }
  // Healing needs a majority of the others. Without one, the intact data is still worth serving.
  const size_t voters = raft.membership->voters.size();
  const bool can_be_spared = voters >= 3 || !raft.membership->IsVoter(options_.id);
  if (options_.heals && can_be_spared && !raft.leader.none() &&
      (!was_damaged_at_start_ || now - start_ >= kHealAgainAfter)) {
    restart_("this member's data is damaged");
  }
}

void RecoveryWatch::LookForRequest(const RaftStatus& raft, const std::stop_token& stop) {
  const auto request = datadir::ReadRecoverRequest(options_.data_dir);
  if (!request) return;
  // The next start repeats this check. Checking here avoids a restart if the request is refused.
  const Status allowed =
      CheckMayGoOnAlone(CallsToMembers(options_, *raft.membership, peers_, stop),
                        options_.cluster_id, {raft.last, raft.last_term}, *request);
  if (allowed.code() == Code::kCancelled) return;
  if (allowed.ok()) {
    restart_("raftkvctl recover asks this member to go on alone");
    return;
  }
  LogWarning("raftkvctl recover was refused: {}", allowed.message());
  const Status answered = datadir::AnswerRecoverRequest(options_.data_dir, allowed);
  if (!answered.ok()) LogError("{}", answered.message());
}

// Former members stop as soon as they call this one. Those that can't reach it must be looked for.
// They are not told to stop from here, because this member may be a copy that someone is trying out.
void RecoveryWatch::LookForFormerMembers(const RaftStatus& raft, const std::stop_token& stop) {
  const datadir::FormerClusters& former = member_->recovered().former;
  if (former.ids.empty()) return;
  PeerCalls calls = CallsToMembers(options_, former.left_behind, peers_, stop);
  const PeerCalls present = CallsToMembers(options_, *raft.membership, peers_, stop);
  std::erase_if(calls.others,
                [&](const Url& url) { return std::ranges::count(present.others, url) > 0; });
  std::vector<std::string> running;
  bool has_majority = false;
  for (const OtherMember& other : AskOthers(calls)) {
    if (!former.ids.contains(ClusterId(other.standing.cluster()))) continue;
    running.push_back(other.standing.name() + " (" + other.url.ToString() + ")");
    has_majority = has_majority || other.has_majority;
  }
  former_members_running_ = static_cast<int>(running.size());
  next_look_ = Clock::now() + kLookForFormerEvery;
  if (running.empty() || Clock::now() < next_complaint_) return;
  next_complaint_ = Clock::now() + std::chrono::minutes(1);
  LogError(
      "members of the cluster that this one was recovered from are running, and {}: {}. Stop "
      "them, or let them reach this member's peer URL",
      has_majority ? "form a second cluster" : "could form a second cluster", Join(running, ", "));
}

}  // namespace raftkv::server
