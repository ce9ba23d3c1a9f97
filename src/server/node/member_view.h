// Shows raftkvd's member to its jobs.
#pragma once

#include <utility>

#include "server/net/dialer.h"
#include "server/node/member.h"
#include "server/view/local_member.h"

namespace raftkv::server {

class ThreadedMemberView final : public LocalMember {
 public:
  // Both must outlive this object. `peers` connects to other members.
  ThreadedMemberView(Member* member, const Dialer& peers)
      : member_(member), raft_(member->raft_loop()), peers_(peers) {}

  const MemberIdentity& identity() const override { return member_->identity(); }
  const datadir::Directory& data() const override { return member_->data(); }
  ReplicaStatus status() const override { return raft_.status(); }
  Term leads_in() const override { return member_->leads_in(); }
  uint64_t bytes_applied() const override { return raft_.bytes_applied(); }
  uint32_t feature_level() const override { return raft_.feature_level(); }
  void SetFeatureLevel(uint32_t level) override { raft_.SetFeatureLevel(level); }
  void LimitWrites(uint64_t bytes) override { raft_.LimitWrites(bytes); }
  void CutLog(Index index) override { raft_.CutLog(index); }
  void ReadBarrier(Done done) override { raft_.ReadBarrier(std::move(done), {}, {Claim::kOwn}); }
  void TransferLeadership(NodeId to) override {
    raft_.TransferLeadership(to, [](const Status& /*tried_again_later*/) {});
  }
  void Propose(store::CommandType type, const std::string& body, Term only_in, Done done) override;
  MemberProgress progress() const override;
  void LimitCompaction(std::function<bool()> has_room) override {
    member_->apply_loop().LimitCompaction(std::move(has_room));
  }
  void SendNotes(NodeId to, const peer::v1::Notes& notes) override {
    member_->transport().SendNotes(to, notes);
  }
  StatusOr<HashKvAnswer> AskHash(NodeId member, uint64_t revision,
                                 const ShouldStop& should_stop) override;

 private:
  Member* const member_;
  RaftLoop& raft_;
  const Dialer& peers_;
};

}  // namespace raftkv::server
