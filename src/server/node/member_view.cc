#include "server/node/member_view.h"

#include <optional>

#include "server/peer/peer_hash.h"

namespace raftkv::server {

void ThreadedMemberView::Propose(store::CommandType type, const std::string& body, Term only_in,
                                 Done done) {
  raft_.Write(
      EncodeOwn(type, body),
      [done = std::move(done)](store::ApplyResult&& result) { done(std::move(result.status)); },
      {Claim::kOwn}, only_in);
}

// In this order, a snapshot that ends meanwhile is seen twice instead of not at all.
MemberProgress ThreadedMemberView::progress() const {
  return {.apply_us = member_->apply_loop().apply_cpu_us(),
          .log_deleted_to = member_->log_writer().deleted_to(),
          .is_sending_snapshot = member_->snapshot_sender().sending(),
          .snapshots_delivered = member_->snapshot_sender().stats().completed};
}

StatusOr<HashKvAnswer> ThreadedMemberView::AskHash(NodeId member, uint64_t revision,
                                                   const ShouldStop& should_stop) {
  const std::optional<Url> url = member_->transport().AddressOf(member);
  if (!url) return Status(Code::kUnavailable, "its address is not known");
  return AskHashKv(
      {{identity().cluster_id, identity().history}, id(), member, *url, revision, peers_},
      should_stop);
}

}  // namespace raftkv::server
