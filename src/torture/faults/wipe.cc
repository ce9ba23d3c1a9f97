#include "torture/faults/wipe.h"

#include <sys/wait.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

#include "rpc.grpc.pb.h"
#include "tools/ctl/call.h"
#include "torture/clients/observer.h"
#include "torture/security.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

using std::chrono::milliseconds;
using tools::ctl::Bind;
using tools::ctl::CallResult;
using tools::ctl::Verdict;

constexpr double kStopSeconds = 30;
constexpr double kUndecidedSeconds = 10;
constexpr double kRefusedWithin = 60;
constexpr double kRepairedWithin = 60;
// Answered while some are behind, so that there is something to lose.
constexpr uint64_t kOperationsMissed = 50;
// By a cluster that forgot something, so that the checker has something to see.
constexpr uint64_t kOperationsAfter = 500;
constexpr double kOperationsSeconds = 5;
// What the refusal has to name.
constexpr const char* kAdvice[] = {"--heal", "raftkvctl recover"};

}  // namespace

Wipe::Wipe(Cluster* cluster, const Recorder* recorder, Rng* rng,
           std::function<void(const std::string&)> say)
    : cluster_(cluster),
      recorder_(recorder),
      say_(std::move(say)),
      victim_(static_cast<int>(rng->Below(static_cast<uint64_t>(cluster->size())))),
      is_stopped_well_(rng->Percent(50) && cluster->is_raftkv()),
      client_(MakeClient(As::kRoot, cluster->Endpoints(), kDialTimeout, milliseconds(3000))) {
  if (rng->Percent(50)) return;
  // As many as can be down while the others go on.
  const auto first = static_cast<int>(rng->Below(static_cast<uint64_t>(cluster->size())));
  // etcd does not promise to notice the loss while other members are down.
  if (!cluster->is_raftkv()) return;
  for (int i = 0; static_cast<int>(behind_.size()) < (cluster->size() - 1) / 2; ++i) {
    const int node = (first + i) % cluster->size();
    if (node != victim_) behind_.push_back(node);
  }
}

std::string Wipe::what() const {
  std::string text = cluster_->node(victim_).name;
  for (const int i : behind_) {
    text += (i == behind_.front() ? ", while behind: " : " ") + cluster_->node(i).name;
  }
  return text;
}

Status Wipe::Run() {
  RAFTKV_RETURN_IF_ERROR(Stop());
  RAFTKV_RETURN_IF_ERROR(cluster_->WipeData(victim_));
  for (const int i : behind_) RAFTKV_RETURN_IF_ERROR(cluster_->Start(i));
  RAFTKV_RETURN_IF_ERROR(cluster_->Start(victim_));
  RAFTKV_RETURN_IF_ERROR(ExpectRefusal());
  return Repair();
}

Status Wipe::Stop() {
  for (const int i : behind_) cluster_->Kill(i);
  if (!behind_.empty()) WaitForOperations(kOperationsMissed);
  Node& victim = cluster_->node(victim_);
  if (is_stopped_well_ && !victim.process.Stop(kStopSeconds)) {
    return {Code::kDeadlineExceeded, victim.name + " did not end within 30 s of SIGTERM"};
  }
  for (int i = 0; i < cluster_->size(); ++i) {
    if (i == victim_ || !behind_.empty()) cluster_->Kill(i);
  }
  return Status::Ok();
}

Status Wipe::StartAllBut(int except) {
  for (int i = 0; i < cluster_->size(); ++i) {
    if (i == except || cluster_->node(i).process.started()) continue;
    RAFTKV_RETURN_IF_ERROR(cluster_->Start(i));
  }
  return Status::Ok();
}

void Wipe::WaitForOperations(uint64_t count) const {
  const uint64_t enough = recorder_->ok() + count;
  WaitFor(kOperationsSeconds, [&] { return recorder_->ok() >= enough; });
}

Wipe::Outcome Wipe::Look(double seconds) {
  Node& node = cluster_->node(victim_);
  Outcome outcome = Outcome::kNeither;
  (void)Until(seconds, [&]() -> Status {
    const std::string log = cluster_->LogOfThisLife(victim_);
    const bool advises =
        std::ranges::all_of(kAdvice, [&log](const char* words) { return log.contains(words); });
    if (const std::optional<int> status = node.process.Ended()) {
      const bool refused = WIFEXITED(*status) && WEXITSTATUS(*status) != 0 && advises;
      if (refused || !cluster_->is_raftkv()) outcome = Outcome::kRefused;
      return Status::Ok();
    }
    etcdserverpb::StatusResponse response;
    const CallResult result = tools::ctl::AskStatus(&client_, node.endpoint, &response);
    if (result.verdict == Verdict::kDone) outcome = Outcome::kServed;
    if (result.verdict != Verdict::kDone && advises) {
      cluster_->Kill(victim_);
      outcome = Outcome::kRefused;
      return Status::Ok();
    }
    return FromResult(result, "it does not serve");
  });
  return outcome;
}

Status Wipe::ExpectRefusal() {
  Node& node = cluster_->node(victim_);
  // While too few others are up to know anything for certain, it may also wait or give up.
  Outcome outcome = behind_.empty() ? Outcome::kNeither : Look(kUndecidedSeconds);
  if (outcome == Outcome::kNeither) {
    RAFTKV_RETURN_IF_ERROR(StartAllBut(-1));
    outcome = Look(kRefusedWithin);
  }
  if (outcome == Outcome::kRefused) return StartAllBut(victim_);
  if (outcome == Outcome::kServed) {
    WaitForOperations(kOperationsAfter);
    return {Code::kUnavailable, node.name +
                                    " started without its data as if it were new: it has a "
                                    "vote, and has forgotten what it acknowledged"};
  }
  if (node.process.started()) {
    return {Code::kDeadlineExceeded,
            node.name + " was started without its data, and neither refused nor served"};
  }
  return {Code::kUnavailable, node.name +
                                  " was started without its data, and ended without saying "
                                  "how it can come back; the end of its log:\n" +
                                  cluster_->LogTail(victim_)};
}

Status Wipe::Find(etcdserverpb::Member* member) {
  member->Clear();
  etcdserverpb::MemberListResponse response;
  RAFTKV_RETURN_IF_ERROR(
      FromResult(tools::ctl::ListMembers(&client_, &response), "can't list the members"));
  const std::string url = cluster_->PeerUrl(victim_);
  for (const etcdserverpb::Member& listed : response.members()) {
    if (listed.peerurls_size() > 0 && listed.peerurls(0) == url) *member = listed;
  }
  return Status::Ok();
}

Status Wipe::ChangeMembers(uint64_t old_id) {
  using Service = etcdserverpb::Cluster;
  etcdserverpb::Member member;
  RAFTKV_RETURN_IF_ERROR(Find(&member));
  if (member.id() != 0 && member.id() != old_id) return Status::Ok();
  CallResult result;
  if (member.id() != 0) {
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(old_id);
    etcdserverpb::MemberRemoveResponse response;
    result = client_.Change(Bind<Service>(&Service::Stub::MemberRemove, request, &response));
  } else {
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(cluster_->PeerUrl(victim_));
    etcdserverpb::MemberAddResponse response;
    result = client_.Change(Bind<Service>(&Service::Stub::MemberAdd, request, &response));
  }
  return {Code::kUnavailable,
          cluster_->node(victim_).name + " could not be removed and added anew: " + result.error};
}

Status Wipe::Repair() {
  Node& node = cluster_->node(victim_);
  etcdserverpb::Member member;
  RAFTKV_RETURN_IF_ERROR(Until(kRepairedWithin, [&] { return Find(&member); }));
  const uint64_t old_id = member.id();
  RAFTKV_RETURN_IF_ERROR(Until(kRepairedWithin, [&] { return ChangeMembers(old_id); }));
  RAFTKV_RETURN_IF_ERROR(cluster_->WipeData(victim_));
  node.joins = true;
  RAFTKV_RETURN_IF_ERROR(cluster_->Start(victim_));
  say_(node.name + " was removed and added anew");
  RAFTKV_RETURN_IF_ERROR(WaitUntilAllServe({node.endpoint}, kRepairedWithin,
                                           [&] { return cluster_->CheckRunning(); }));
  // It gets its vote when it has caught up.
  return Until(kRepairedWithin, [&]() -> Status {
    RAFTKV_RETURN_IF_ERROR(Find(&member));
    if (member.id() != 0 && !member.islearner()) return Status::Ok();
    return {Code::kUnavailable, node.name + " was added anew, and does not vote"};
  });
}

}  // namespace raftkv::torture
