#include "tools/ctl/migrate/lease_renewer.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/stop.h"
#include "tools/ctl/migrate/own_leases.h"

namespace raftkv::tools::ctl {

// The thread's calls have a short timeout, so that a hung member is left before short leases end.
LeaseRenewer::LeaseRenewer(Side* side)
    : side_(side),
      thread_([this, own = side->WithTimeout(std::chrono::seconds(4))](
                  const std::stop_token& stop) mutable { Run(&own, stop); }) {}

void LeaseRenewer::Keep(int64_t id) {
  const MutexLock lock(&mutex_);
  kept_[id] = {.since = Time::clock::now(), .due = {}};
}

void LeaseRenewer::Drop(int64_t id) {
  const MutexLock lock(&mutex_);
  kept_.erase(id);
  std::erase(lost_, id);
}

StatusOr<std::map<int64_t, int64_t>> LeaseRenewer::KeepAll() {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<int64_t> ids, ListClientLeases(side_));
  {
    const MutexLock lock(&mutex_);
    for (const int64_t id : ids) kept_.emplace(id, Kept{.since = {}, .due = Time::max()});
  }
  return Renew(side_, ids);
}

std::vector<int64_t> LeaseRenewer::TakeLost() {
  const MutexLock lock(&mutex_);
  return std::exchange(lost_, {});
}

void LeaseRenewer::Run(Side* side, const std::stop_token& stop) {
  // A lease stays due until it is renewed, so the next round repeats a call that failed.
  while (!WaitForStop(stop, std::chrono::milliseconds(100))) (void)Renew(side, Due());
}

std::vector<int64_t> LeaseRenewer::Due() {
  const auto now = std::chrono::steady_clock::now();
  std::vector<int64_t> ids;
  const MutexLock lock(&mutex_);
  for (const auto& [id, lease] : kept_) {
    if (lease.due <= now) ids.push_back(id);
  }
  return ids;
}

StatusOr<std::map<int64_t, int64_t>> LeaseRenewer::Renew(Side* side,
                                                         const std::vector<int64_t>& ids) {
  constexpr size_t kLeasesPerCall = 1000;
  std::map<int64_t, int64_t> ttls;
  for (size_t first = 0; first < ids.size(); first += kLeasesPerCall) {
    const auto part = std::span(ids).subspan(first, std::min(kLeasesPerCall, ids.size() - first));
    const Client::Rpc renew = [&](const auto& channel, grpc::ClientContext* context) {
      const Time asked = Time::clock::now();
      etcdserverpb::Lease::Stub stub(channel);
      const auto stream = stub.LeaseKeepAlive(context);
      // Waiting for each response in turn would be too slow for many leases.
      std::thread writer([&] {
        etcdserverpb::LeaseKeepAliveRequest request;
        for (const int64_t id : part) {
          request.set_id(id);
          if (!stream->Write(request)) return;
        }
        stream->WritesDone();
      });
      for (etcdserverpb::LeaseKeepAliveResponse response; stream->Read(&response);) {
        OnRenewed(response.id(), response.ttl(), asked);
        if (response.ttl() > 0) ttls[response.id()] = response.ttl();
      }
      writer.join();
      return stream->Finish();
    };
    RAFTKV_RETURN_IF_ERROR(side->Send(renew));
  }
  return ttls;
}

void LeaseRenewer::OnRenewed(int64_t id, int64_t ttl_s, Time asked) {
  const MutexLock lock(&mutex_);
  const auto lease = kept_.find(id);
  // The id may have been revoked and granted again during the call.
  if (lease == kept_.end() || lease->second.since > asked) return;
  if (ttl_s > 0) {
    lease->second.due = asked + std::chrono::milliseconds(ttl_s * 1000 / 4);
  } else {
    kept_.erase(lease);
    lost_.push_back(id);
  }
}

}  // namespace raftkv::tools::ctl
