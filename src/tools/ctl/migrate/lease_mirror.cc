#include "tools/ctl/migrate/lease_mirror.h"

#include <set>

#include "common/errors/reason.h"
#include "common/stop.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {

using LeaseStub = etcdserverpb::Lease::Stub;

LeaseMirror::LeaseMirror(Side* source, Side* target)
    : source_(source),
      target_(target),
      thread_([this, options = target->options()](const std::stop_token& stop) {
        KeepRenewing(options, stop);
      }) {}

Status LeaseMirror::Add(int64_t id) {
  if (ended_by_.contains(id)) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, source_->GrantedTtl(id));
  // A lease that has ended meanwhile is still needed, until the deletion of its keys is copied.
  constexpr int64_t kEndedTtl = 10;
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(ttl > 0 ? ttl : kEndedTtl);
  const auto granted = target_->Call(&LeaseStub::LeaseGrant, request);
  if (!granted.ok() && granted.status().code() != Code::kAlreadyExists) return granted.status();
  ended_by_[id] = 0;
  std::lock_guard lock(mutex_);
  renewals_[id] = {std::chrono::milliseconds(request.ttl() * 1000 / 4), {}};
  return Status::Ok();
}

StatusOr<int64_t> LeaseMirror::EndedBy(int64_t id) {
  // etcd's list of leases may be stale, but the leader answers this question.
  RAFTKV_ASSIGN_OR_RETURN(const int64_t ttl, source_->GrantedTtl(id));
  if (ttl > 0) return int64_t{0};
  RAFTKV_ASSIGN_OR_RETURN(const auto header, source_->Header());
  return header.revision();
}

Status LeaseMirror::Revoke(int64_t id) {
  ended_by_.erase(id);
  {
    std::lock_guard lock(mutex_);
    renewals_.erase(id);
  }
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  const auto revoked = target_->Call(&LeaseStub::LeaseRevoke, request);
  // A call that had to be repeated finds the lease gone.
  if (revoked.ok() || revoked.status().reason() == Reason::kLeaseNotFound) return Status::Ok();
  return revoked.status();
}

Status LeaseMirror::Update(int64_t copied_revision) {
  RAFTKV_ASSIGN_OR_RETURN(
      const auto list, source_->Call(&LeaseStub::LeaseLeases, etcdserverpb::LeaseLeasesRequest()));
  std::set<int64_t> listed;
  for (const etcdserverpb::LeaseStatus& lease : list.leases()) {
    listed.insert(lease.id());
    RAFTKV_RETURN_IF_ERROR(Add(lease.id()));
  }
  std::vector<int64_t> done;
  for (auto& [id, revision] : ended_by_) {
    if (listed.contains(id)) {
      revision = 0;  // a client may use an id again
    } else if (revision == 0) {
      RAFTKV_ASSIGN_OR_RETURN(revision, EndedBy(id));
    }
    if (revision != 0 && revision <= copied_revision) done.push_back(id);
  }
  for (const int64_t id : done) RAFTKV_RETURN_IF_ERROR(Revoke(id));
  std::lock_guard lock(mutex_);
  return renewal_status_;
}

std::vector<int64_t> LeaseMirror::TakeDue() {
  const auto now = std::chrono::steady_clock::now();
  std::vector<int64_t> ids;
  std::lock_guard lock(mutex_);
  for (auto& [id, renewal] : renewals_) {
    if (renewal.due > now) continue;
    ids.push_back(id);
    renewal.due = now + renewal.interval;
  }
  return ids;
}

grpc::Status LeaseMirror::Renew(const std::vector<int64_t>& ids,
                                const std::shared_ptr<grpc::Channel>& channel,
                                grpc::ClientContext* context) {
  LeaseStub stub(channel);
  const auto stream = stub.LeaseKeepAlive(context);
  // Waiting for each answer in turn would be too slow for many leases.
  std::thread writer([&] {
    etcdserverpb::LeaseKeepAliveRequest request;
    for (const int64_t id : ids) {
      request.set_id(id);
      if (!stream->Write(request)) return;
    }
    stream->WritesDone();
  });
  for (etcdserverpb::LeaseKeepAliveResponse response; stream->Read(&response);) {
    std::lock_guard lock(mutex_);
    if (response.ttl() > 0 || !renewals_.contains(response.id())) continue;
    renewal_status_ = {Code::kNotFound, "lease " + IdText(static_cast<uint64_t>(response.id())) +
                                            " ended at the target before it could be renewed"};
  }
  writer.join();
  return stream->Finish();
}

void LeaseMirror::KeepRenewing(const ClientOptions& target, const std::stop_token& stop) {
  Client client(target, Clock::Real());
  while (!WaitForStop(stop, std::chrono::milliseconds(100))) {
    const std::vector<int64_t> ids = TakeDue();
    if (ids.empty()) continue;
    // If this fails, the next renewal shows whether a lease was lost.
    client.Read([&](const auto& channel, grpc::ClientContext* context) {
      return Renew(ids, channel, context);
    });
  }
}

}  // namespace raftkv::tools::ctl
