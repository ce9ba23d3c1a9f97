// What the product's Starter, Supervisor and jobs see of a simulated machine.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/member_rules.h"
#include "server/snapshot/backup.h"
#include "sim/host/host.h"
#include "sim/judges/backup_judge.h"

namespace raftkv::sim {

StatusOr<std::optional<start::Flags>> Host::ClaimDirectory() {
  if (truth_) RAFTKV_RETURN_IF_ERROR(server::RemoveCheckpoints(flags.data_dir, node.env()));
  return std::optional(flags);
}

start::Flags Host::AssumeMembers(const std::vector<start::ClusterMember>& members) {
  start::Flags assumed = flags;
  std::erase_if(assumed.members, [&members](const start::ClusterMember& member) {
    return !std::ranges::contains(members, member.name, &start::ClusterMember::name);
  });
  return assumed;
}

Status Host::Listen(const wal::FirstStart* record, start::Desk* desk) {
  process_->desk = desk;
  process_->founder = record;
  return Status::Ok();
}

StatusOr<std::vector<backup::Series>> Host::ListBackups(int64_t, bool) {
  return backup::ReadOtherOutlines(world_->backups->place(), /*own=*/"");
}

StatusOr<backup::Place*> Host::ReachBackup() {
  if (truth_) truth_->run = 0;  // a survivor is about to change its log without Raft
  return world_->backups->place();
}

StatusOr<std::vector<backup::Series>> Host::ReadBackupEnds(ClusterId of, int64_t) {
  return backup::ReadAllEnds(world_->backups->place(), of);
}

void Host::OnDecision(const start::Decision& decision) {
  if (std::exchange(process_->traced_decision, decision.why) == decision.why) return;
  world_->Trace(fmt::format("{}: {}: {}", name_, ActionName(decision.action), decision.why));
}

start::MemberView Host::View() const {
  const server::ReplicaStatus raft = status();
  std::optional<uint64_t> cluster_ms;
  if (raft.clock.known()) cluster_ms = raft.clock.Read(process_->executor.Now());
  return {history(),
          *raft.membership,
          raft.leader,
          raft.first,
          {raft.last, raft.last_term},
          raft.commit,
          raft.held_by_all,
          cluster_ms,
          leads_in(),
          raft.lineage,
          raft.is_contradicted,
          raft.contradictions,
          raft.term_times.entered_ms()};
}

bool Host::ConfirmMajority() {
  const server::Reply<Status> reply(&process_->executor);
  node.ReadBarrier(reply);
  return reply.Wait(std::chrono::seconds(2)) == Status::Ok();
}

bool Host::IsBehindBackup() const {
  return runs() && process_->supervisor->Answer(std::nullopt, "")
                           .standing.value_or(start::Standing())
                           .rollback != start::Rollback::kNone;
}

void Host::SetHold(raft::Hold hold, Index needed) {
  node.Post([=](server::Replica& replica) { replica.SetHold(hold, needed); });
}

void Host::Withhold(start::Wait reason) {
  world_->Trace(name_ + " withholds: " + start::DescribeWait(reason));
  node.services().path().Withhold(reason);
}

Status Host::Admit(const start::Urls& peer_urls, NodeId old, NodeId fresh) {
  const server::Reply<Status> reply(&process_->executor);
  node.ChangeMembers(
      [=](const server::ClusterView& view) {
        return server::AdmitInPlaceOf(view, peer_urls, old, fresh);
      },
      [reply](const StatusOr<Membership>& result) { reply(result.status()); });
  return reply.Wait(std::chrono::seconds(8)).value_or(Status(Code::kUnavailable, "no response"));
}

void Host::TransferLeadership(NodeId to) {
  Later(0, [this, to] { node.TransferLeadership(to); });
}

void Host::Defragment() {
  if (!runs() || std::exchange(process_->is_defragmenting, true)) return;
  process_->admin->Post([this] {
    const Status status = process_->jobs->merges().Defragment([] { return false; });
    process_->is_defragmenting = false;
    if (!status.ok() && status.code() != Code::kResourceExhausted &&
        world_->plan().HasOnly(Fault::kFilling))
      throw Violation(status.ToString());
  });
}

// --- The jobs -------------------------------------------------------------------------------------

void Host::CutLog(Index index) {
  world_->Count(Job::kLogCut);
  world_->backups->OnCut(*this, index);
  node.Post([index](server::Replica& replica) { replica.CutLog(index); });
}

void Host::ReadBarrier(Done done) {
  // The backup's thread may be slow to go on, and by then another node may lead.
  const uint64_t delay_us =
      world_->Strikes(Fault::kBackup, 10) ? world_->RngOf(Fault::kBackup).Below(5 * kSecond) : 0;
  const auto ready = [this, delay_us, done = std::move(done)](const Status& passed) {
    Later(delay_us, std::bind_front(done, passed));
  };
  node.Post([this, ready](server::Replica& replica) { replica.Read({ready, node.Deadline()}); });
}

void Host::Propose(store::CommandType type, const std::string& body, Term only_in, Done done) {
  if (type == store::CommandType::kAlarm) CheckAlarm(body);
  if (type == store::CommandType::kCompact) world_->Count(Job::kCompaction);
  if (!only_in.none()) world_->Count(Job::kClockNote);
  server::ReplicaWrite write{
      .command = EncodeOwn(type, body), .deadline = node.Deadline(), .only_in = only_in};
  write.id = store::CommandRequestId(write.command);
  write.done = [done = std::move(done)](const store::ApplyResult& result) { done(result.status); };
  node.Post([write](server::Replica& replica) { replica.Write(write); });
}

void Host::CheckAlarm(const std::string& body) const {
  etcdserverpb::AlarmRequest alarm;
  (void)alarm.ParseFromString(body);
  if (alarm.alarm() == etcdserverpb::NOSPACE) return world_->Count(Job::kSpaceAlarm);
  for (const auto& other : world_->hosts) {
    if (other->cluster() != cluster() || other->node.id() != NodeId(alarm.memberid())) continue;
    if (other->truth_->is_damaged() || other->truth_->had_read_error || other->HasDiskFault())
      continue;
    throw Violation(name_ + " calls the intact data of " + other->name_ + " corrupt");
  }
}

server::MemberProgress Host::progress() const {
  return {scheduler().apply_us(), data().recovered.log_store->deleted_to(),
          process_->snapshots_under_way > 0, process_->snapshots_delivered};
}

}  // namespace raftkv::sim
