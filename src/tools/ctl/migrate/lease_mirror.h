// Gives the target of a migration the leases of the source, with the same ids and TTLs.
//
// The clients that hold the leases still renew them at the source. So a thread renews each lease at
// the target for as long as the source has it, or until this object is destroyed.
#pragma once

#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// All functions block and must be called from one thread.
class LeaseMirror {
 public:
  // Creates the mirror. Both sides must outlive it.
  LeaseMirror(Side* source, Side* target);

  // Grants a lease at the target, unless that was done before.
  Status Add(int64_t id);

  // Adds the source's new leases. Revokes those that have ended there, once the deletion of their
  // keys is among the revisions up to `copied_revision`. Returns an error if the target lost a
  // lease.
  Status Update(int64_t copied_revision);

  size_t size() const { return ended_by_.size(); }

 private:
  struct Renewal {
    std::chrono::milliseconds interval;
    std::chrono::steady_clock::time_point due;
  };

  // Returns a revision of the source by which a lease had ended, or 0 if it has not ended.
  StatusOr<int64_t> EndedBy(int64_t id);
  Status Revoke(int64_t id);

  // These three functions renew the leases, and run on `thread_`.
  void KeepRenewing(const ClientOptions& target, const std::stop_token& stop);
  std::vector<int64_t> TakeDue();
  grpc::Status Renew(const std::vector<int64_t>& ids, const std::shared_ptr<grpc::Channel>& channel,
                     grpc::ClientContext* context);

  Side* const source_;
  Side* const target_;
  std::map<int64_t, int64_t> ended_by_;  // for each lease at the target: see EndedBy

  std::mutex mutex_;  // guards the next two
  std::map<int64_t, Renewal> renewals_;
  Status renewal_status_;
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace raftkv::tools::ctl
