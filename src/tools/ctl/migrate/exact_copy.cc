#include "tools/ctl/migrate/exact_copy.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "etcd/record_sorter.h"
#include "tools/ctl/migrate/compare.h"
#include "tools/ctl/migrate/follower.h"
#include "tools/ctl/migrate/late_leases.h"
#include "tools/ctl/migrate/own_leases.h"
#include "tools/ctl/migrate/revision_writer.h"
#include "tools/ctl/migrate/source_snapshot.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::ctl {
namespace {

class ExactCopy : public Follower {
 public:
  ExactCopy(const MigrationOptions& options, uint64_t cluster, int64_t copied, std::ostream* out)
      : Follower(options, Direction::kToTarget, out),
        writer_(&target_, cluster, copied),
        leases_(&source_) {}

  Status Run(StopOnSignal* signals) {
    if (!options_.is_trial) AwaitCtrlC(signals->token());
    if (copied() > 1) out_ << "going on with the copy after revision " << copied() << std::endl;
    RAFTKV_RETURN_IF_ERROR(CopySnapshot());
    RAFTKV_RETURN_IF_ERROR(UpdateAccounts(/*is_last=*/false));
    StartMonitor();
    RAFTKV_RETURN_IF_ERROR(FollowUntilSwitch(
        signals, "following the source; to switch over, stop its clients and then press Ctrl-C"));
    return Finish();
  }

  int64_t copied() const override { return writer_.copied(); }
  // Returns whether only the password of root may be missing.
  bool is_whole() const { return is_whole_; }
  bool has_copied_accounts() const { return copied_accounts_.has_value(); }

 private:
  Status RestartFeed() override { return CopySnapshot(); }
  Status UpdateLeases() override { return leases_.Refresh(); }

  // The watch begins first, so that no compaction can come between the two.
  Status CopySnapshot() {
    RAFTKV_RETURN_IF_ERROR(CheckOriginal());
    StartFeed(newest());
    comparison_.Restart();
    out_ << "fetching a snapshot of the source" << std::endl;
    RAFTKV_ASSIGN_OR_RETURN(const auto snapshot, FetchAccountsAndSnapshot());
    if (options_.is_read_only) RAFTKV_RETURN_IF_ERROR(writer_.Protect());
    const etcd::Database::Facts& facts = snapshot->facts();
    out_ << "copying the source as of revision " << facts.revision << std::endl;
    RAFTKV_RETURN_IF_ERROR(leases_.Learn(*snapshot));
    writer_.SetCompactRevision(facts.compact_revision);
    if (copied() > 1 && copied() < facts.compact_revision) {
      RAFTKV_RETURN_IF_ERROR(DeleteMissedKeys(*snapshot));
    }
    Progress progress("copying", "versions", facts.versions);
    bool is_past_compaction = false;
    const auto write = [&](etcd::Version* version) {
      progress.Add();
      // If the compact revision only deleted keys, etcd may have kept nothing of it.
      if (version->revision.main > facts.compact_revision &&
          !std::exchange(is_past_compaction, true))
        RAFTKV_RETURN_IF_ERROR(writer_.FlushToCompactRevision());
      RAFTKV_RETURN_IF_ERROR(PrintPositionIfDue());
      return writer_.Add(version->revision.main,
                         ToCopiedChange(&version->kv, version->is_deletion));
    };
    RAFTKV_RETURN_IF_ERROR(snapshot->ForEachVersion(write));
    return writer_.FlushToCompactRevision();
  }

  StatusOr<std::unique_ptr<etcd::Database>> FetchAccountsAndSnapshot() {
    RAFTKV_ASSIGN_OR_RETURN(auto snapshot, FetchSnapshot(&source_, options_.scratch_dir, &out_));
    RAFTKV_ASSIGN_OR_RETURN(accounts_, etcd::ReadAccounts(*snapshot));
    if (options_.is_trial && accounts_.is_enabled)
      RAFTKV_RETURN_IF_ERROR(CheckNeedsLoginToo(&target_));
    are_accounts_copied_ = false;
    return snapshot;
  }

  // The source has compacted revisions that the copy lacks. Its snapshot has the keys that were put
  // in them, but nothing of those that were deleted. They are deleted in the copy's next revision,
  // which nobody can read, because it is compacted too.
  Status DeleteMissedKeys(const etcd::Database& snapshot) {
    RAFTKV_ASSIGN_OR_RETURN(const auto scratch, ScratchDirectory::Make(options_.scratch_dir));
    etcd::RecordSorter kept(scratch->path() + "/keys");
    RAFTKV_RETURN_IF_ERROR(snapshot.ForEachVersion([&](const etcd::Version* version) {
      const bool is_compacted = version->revision.main <= snapshot.facts().compact_revision;
      return is_compacted ? kept.Add(version->kv.key(), "") : Status::Ok();
    }));
    KeyReader copies(&target_, copied());
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* copy, copies.Next());
    // An empty key stands for the end.
    const auto delete_before = [&](std::string_view key, std::string_view /*value*/) -> Status {
      while (copy != nullptr && (key.empty() || copy->key() <= key)) {
        raftkvpb::CopiedChange deletion;
        deletion.set_key(copy->key());
        if (copy->key() != key) RAFTKV_RETURN_IF_ERROR(writer_.Add(copied() + 1, deletion));
        RAFTKV_ASSIGN_OR_RETURN(copy, copies.Next());
      }
      return Status::Ok();
    };
    RAFTKV_RETURN_IF_ERROR(kept.ForEach(delete_before));
    return delete_before("", "");
  }

  Status Write(std::vector<mvccpb::Event> events) override {
    for (mvccpb::Event& event : events) {
      const int64_t revision = event.kv().mod_revision();
      leases_.Note(event.kv().lease());
      RAFTKV_RETURN_IF_ERROR(writer_.Add(
          revision, ToCopiedChange(event.mutable_kv(), event.type() == mvccpb::Event::DELETE)));
    }
    return writer_.Flush();
  }

  // Only a snapshot has the users' passwords.
  Status UpdateAccounts(bool is_last) override {
    if (are_accounts_copied_ && (options_.is_trial || (is_last && !options_.once))) {
      RAFTKV_ASSIGN_OR_RETURN(const bool may_have_changed, MayAccountsHaveChanged(is_last));
      if (may_have_changed) {
        out_ << "fetching another snapshot, for the newest passwords" << std::endl;
        RAFTKV_RETURN_IF_ERROR(FetchAccountsAndSnapshot().status());
      }
    }
    if (std::exchange(are_accounts_copied_, true)) return Status::Ok();
    // The source may have changed or deleted what an earlier run, or this one, has copied.
    if (!copied_accounts_) {
      RAFTKV_ASSIGN_OR_RETURN(copied_accounts_, AskForAccounts(&target_));
    }
    RAFTKV_RETURN_IF_ERROR(DeleteAccounts(*copied_accounts_, &target_));
    copied_accounts_ = accounts_;
    return CopyAccounts(accounts_, /*has_hashes=*/true, options_.passwords, &target_, &out_);
  }

  StatusOr<bool> MayAccountsHaveChanged(bool is_last) {
    const auto status =
        source_.Call(&etcdserverpb::Auth::Stub::AuthStatus, etcdserverpb::AuthStatusRequest());
    if (status.ok()) {
      return status->authrevision() != accounts_.revision ||
             status->enabled() != accounts_.is_enabled;
    }
    // etcd 3.4 has no such call, so its users are copied again at the end.
    if (!is_last) return false;
    RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts now, AskForAccounts(&source_));
    const auto has_any = [](const etcd::Accounts& all) {
      return all.users.size() + all.roles.size() > 0;
    };
    return has_any(now) || has_any(accounts_);
  }

  // This comes last, because it ends the login. The copy is whole by then, whatever happens here.
  Status FinishRoot() {
    if (!accounts_.users.contains("root")) return Status::Ok();
    if (!options_.copies_root_password) {
      out_ << "user root keeps its password at the target; --copy-root-password takes the "
              "source's\n";
      return Status::Ok();
    }
    if (options_.passwords.contains("root")) return Status::Ok();
    return CopyRootPassword(accounts_, &target_);
  }

  // The marker comes before the switch, so that the command can go on after a kill at any point.
  Status PrepareSwitch() override {
    if (!options_.keeps_way_back) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const auto target, target_.Header());
    return SetWayBackMarker(&source_, target.cluster_id());
  }

  Status Finish() {
    RAFTKV_ASSIGN_OR_RETURN(const auto leases, leases_.Complete());
    RAFTKV_RETURN_IF_ERROR(writer_.Finish(leases));
    // The way back finds such a write by itself.
    if (!options_.keeps_way_back) {
      RAFTKV_RETURN_IF_ERROR(CheckOriginal());
      if (newest() != copied())
        return {Code::kFailedPrecondition, "a client has written to the source during the switch"};
    }
    is_whole_ = true;
    RAFTKV_RETURN_IF_ERROR(FinishRoot());
    out_ << "the target goes on at revision " << copied() << ", with the source's history\n"
         << "done; clients must now renew their " << leases.size() << " leases at the target"
         << std::endl;
    return Status::Ok();
  }

  RevisionWriter writer_;
  LateLeases leases_;
  etcd::Accounts accounts_;
  std::optional<etcd::Accounts> copied_accounts_;
  bool are_accounts_copied_ = false;
  bool is_whole_ = false;
};

}  // namespace

std::optional<int> RunExactCopy(const MigrationOptions& options,
                                const etcdserverpb::ResponseHeader& source, int64_t* copied,
                                const Output& output, StopOnSignal* signals) {
  auto copy = std::make_unique<ExactCopy>(options, source.cluster_id(), *copied, output.out);
  const Status status = copy->Run(signals);
  *copied = copy->copied();
  const bool is_untouched = *copied == 1 && !copy->has_copied_accounts();
  const bool is_whole = copy->is_whole();
  copy.reset();  // no report may follow an error
  if (status.ok()) return kExitOk;
  if (is_whole) {
    return Fail(output, "migrate",
                "root's password may not be copied: " + status.message() +
                    "\nAll else is, so set it at the target with 'raftkvctl user passwd root'.",
                kExitUnknown);
  }
  if (is_untouched && status.code() == Code::kUnimplemented) return std::nullopt;
  if (is_untouched) return Fail(output, "migrate", status.message());
  return Fail(output, "migrate",
              status.message() + "\nThe source is unchanged. Don't use the target" +
                  (status.code() == Code::kFailedPrecondition
                       ? ": create it anew, with empty data directories, and migrate again."
                       : " yet; the same command goes on where this one has ended."),
              kExitUnknown);
}

}  // namespace raftkv::tools::ctl
