#include "tools/ctl/migrate/way_back.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/errors/reason.h"
#include "tools/ctl/migrate/follower.h"
#include "tools/ctl/migrate/own_leases.h"
#include "tools/ctl/migrate/source_snapshot.h"
#include "tools/ctl/migrate/txn_writer.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// A lease that waits for the deletion of its keys must not expire while this program is down.
constexpr int64_t kTtlOfEndedLeaseS = int64_t{24} * 3600;

// A server's refusal can be kFailedPrecondition too. Unlike a difference, it carries a Reason.
bool NeedsReseeding(const Status& status) {
  return status.code() == Code::kFailedPrecondition && status.reason() == Reason::kNone;
}

class WayBack : public Follower {
 public:
  WayBack(const MigrationOptions& options, std::ostream* out)
      : Follower(options, Direction::kToSource, out),
        lock_(&source_, &out_),
        leases_(&target_, &source_, kTtlOfEndedLeaseS),
        writer_(&source_, &leases_) {}

  Status Run(int64_t equal_at, StopOnSignal* signals) {
    Status status = Begin(equal_at);
    if (status.ok()) {
      status = FollowUntilSwitch(signals,
                                 "keeping the source current; to go back, stop the target's "
                                 "clients and then press Ctrl-C");
    }
    if (status.ok()) return End();
    if (NeedsReseeding(status)) {
      // The source may have clients again. A service that restarts this must not renew their leases.
      Side quick = source_.WithTimeout(std::chrono::seconds(5));
      (void)RemoveWayBackMarker(&quick, cluster_);
    }
    return status;
  }

  int64_t copied() const override { return copied_; }

 private:
  Status Begin(int64_t equal_at) {
    RAFTKV_ASSIGN_OR_RETURN(const auto target, target_.Header());
    cluster_ = target.cluster_id();
    needs_marker_ = !options_.is_reseeded;
    RAFTKV_RETURN_IF_ERROR(CheckMarker());
    // Nobody has renewed the source's leases since the last run, so renew them before locking.
    RAFTKV_RETURN_IF_ERROR(leases_.Adopt());
    RAFTKV_RETURN_IF_ERROR(HoldLock());
    RAFTKV_ASSIGN_OR_RETURN(const auto source, source_.Header());
    copied_ = source.revision();
    RAFTKV_RETURN_IF_ERROR(RestartFeed());
    StartMonitor();
    // Nothing is written to a source that may have changes of its own.
    if (copied_ == equal_at) {
      comparison_.AssumeEqual();
    } else {
      out_ << "the switch was made earlier, so clients belong at the target\n"
           << "comparing the clusters at the source's revision " << copied_ << std::endl;
      const Status status = CompareAll();
      RAFTKV_RETURN_IF_ERROR(status.reason() == Reason::kCompacted ? ErrHistoryIsGone() : status);
    }
    if (std::exchange(needs_marker_, true)) return Status::Ok();
    return SetWayBackMarker(&source_, cluster_);
  }

  // Clients get a whole TTL to come back.
  Status PrepareSwitch() override { return leases_.Adopt(); }

  Status End() {
    RAFTKV_RETURN_IF_ERROR(RemoveWayBackMarker(&source_, cluster_));
    RAFTKV_RETURN_IF_ERROR(lock_.Release());
    // Those calls may have waited out an outage.
    RAFTKV_RETURN_IF_ERROR(CheckOriginal());
    if (newest() != copied_) {
      RAFTKV_RETURN_IF_ERROR(SetWayBackMarker(&source_, cluster_));
      return {Code::kUnavailable, "a client has written to the target during the switch"};
    }
    for (const int64_t id : leases_.unequal()) {
      out_ << "warning: lease " << IdText(static_cast<uint64_t>(id))
           << " has another TTL at the source\n";
    }
    out_ << account_warnings_ << "the source goes on at revision " << copied_
         << ", with the target's history\n"
         << "done; stop the target, and let clients renew their " << leases_.size()
         << " leases at the source" << std::endl;
    return Status::Ok();
  }

  Status CheckMarker() {
    RAFTKV_ASSIGN_OR_RETURN(const bool has_marker, HasWayBackMarker(&source_, cluster_));
    if (has_marker || !needs_marker_) return Status::Ok();
    return {Code::kNotFound,
            "the target has revisions of its own, and there is no way back to this source: it has "
            "ended, or never "
            "began. For a new trial, create the target anew. If the source was restored from a "
            "snapshot of the target and has no clients, add --reseeded"};
  }

  Status HoldLock() {
    if (lock_.IsHeld()) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(lock_.Acquire());
    return CheckMarker();  // the last holder may have ended the way back
  }

  Status ErrHistoryIsGone() const {
    return {
        Code::kFailedPrecondition,
        fmt::format("the source is at revision {}, which the target no longer has, because it was "
                    "compacted, restored or recovered",
                    copied_)};
  }

  Status RestartFeed() override {
    StartFeed(copied_);
    const StatusOr<bool> is_compacted = target_.IsCompacted(copied_);
    if (is_compacted.status().reason() == Reason::kFutureRevision) {
      return {
          Code::kFailedPrecondition,
          fmt::format("the clusters differ: the source is ahead, at revision {}, because another "
                      "client wrote to it or a lease expired there",
                      copied_)};
    }
    RAFTKV_RETURN_IF_ERROR(is_compacted.status());
    return *is_compacted ? ErrHistoryIsGone() : Status::Ok();
  }

  Status Write(std::vector<mvccpb::Event> events) override {
    RAFTKV_RETURN_IF_ERROR(HoldLock());
    RAFTKV_RETURN_IF_ERROR(CheckCopy());
    // A lease's TTL is read again only for revisions that may be newer than the last read.
    if (!events.empty() && events.back().kv().mod_revision() > leases_checked_to_) {
      leases_.Recheck();
      leases_checked_to_ = newest();
    }
    for (EventSpan rest = events; !rest.empty(); ++copied_) {
      const EventSpan revision = TakeRevision(&rest);
      RAFTKV_ASSIGN_OR_RETURN(const bool is_new, writer_.WriteExactly(revision));
      if (!is_new) RAFTKV_RETURN_IF_ERROR(CheckNextRevisionIs(revision));
    }
    return Status::Ok();
  }

  // Tells our own write, whose response was lost, from another client's.
  Status CheckNextRevisionIs(EventSpan expected) {
    ChangeFeed feed(source_, copied_, options_.scratch_dir);
    RAFTKV_ASSIGN_OR_RETURN(const auto events, feed.Take(options_.source.command_timeout));
    if (events.empty()) return {Code::kUnavailable, "the source does not show its last revision"};
    const auto bytes = [](const mvccpb::Event& event) { return event.SerializeAsString(); };
    if (std::ranges::equal(events, expected, {}, bytes, bytes)) return Status::Ok();
    return {
        Code::kFailedPrecondition,
        fmt::format("the clusters differ at key {} in revision {}, because another client wrote to "
                    "the source or a lease expired there",
                    QuoteText(events.front().kv().key()), copied_ + 1)};
  }

  Status UpdateLeases() override {
    RAFTKV_RETURN_IF_ERROR(HoldLock());
    // A lease that expired without keys is simply granted again.
    if (!leases_.TakeLost().empty()) RAFTKV_RETURN_IF_ERROR(CheckCopy());
    return leases_.Update();
  }

  Status UpdateAccounts(bool /*is_last*/) override {
    RAFTKV_ASSIGN_OR_RETURN(const auto auth, target_.Call(&etcdserverpb::Auth::Stub::AuthStatus,
                                                          etcdserverpb::AuthStatusRequest()));
    const std::pair state(auth.enabled(), auth.authrevision());
    if (std::exchange(auth_state_, state) == state) return Status::Ok();
    if (auth.enabled()) RAFTKV_RETURN_IF_ERROR(CheckNeedsLoginToo(&source_));
    RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts wanted, ReadWithPasswords(&target_));
    RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts present, ReadWithPasswords(&source_));
    RAFTKV_ASSIGN_OR_RETURN(account_warnings_, MirrorAccounts(wanted, present, options_.passwords,
                                                              options_.source_user, &source_));
    out_ << account_warnings_ << std::flush;
    return Status::Ok();
  }

  // Only a snapshot has the hashes of passwords.
  StatusOr<etcd::Accounts> ReadWithPasswords(Side* side) {
    RAFTKV_ASSIGN_OR_RETURN(etcd::Accounts accounts, AskForAccounts(side));
    if (accounts.users.empty()) return accounts;
    RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, FetchSnapshot(side, options_.scratch_dir, &out_));
    return etcd::ReadAccounts(*snapshot);
  }

  WriterLock lock_;
  LeaseMirror leases_;
  TxnWriter writer_;
  uint64_t cluster_ = 0;  // the target's id
  int64_t copied_ = 0;
  int64_t leases_checked_to_ = 0;
  bool needs_marker_ = true;
  std::optional<std::pair<bool, uint64_t>> auth_state_;  // the target's, when it was last copied
  std::string account_warnings_;
};

}  // namespace

int RunWayBack(const MigrationOptions& options, int64_t* equal_at, const Output& output,
               StopOnSignal* signals) {
  // No report of the way back may follow an error, so it ends here.
  const Status status = [&] {
    WayBack way_back(options, output.out);
    const Status ended = way_back.Run(*equal_at, signals);
    *equal_at = way_back.copied();
    return ended;
  }();
  if (status.ok()) return kExitOk;
  if (status.code() == Code::kNotFound || status.code() == Code::kAlreadyExists) {
    return Fail(output, "migrate", status.message());
  }
  const std::string advice =
      std::string(NeedsReseeding(status) ? "Save any writes that only the source has. Then "
                                         : "The same command goes on, if you run it before a lease "
                                           "expires at the source. If it fails again, ") +
      "restore the source from a new snapshot of the target, and add --reseeded.";
  return Fail(output, "migrate",
              status.message() + "\nThe source is not current: don't go back to it. " + advice,
              kExitUnknown);
}

}  // namespace raftkv::tools::ctl
