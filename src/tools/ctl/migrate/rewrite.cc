#include "tools/ctl/migrate/rewrite.h"

#include <algorithm>
#include <thread>

#include "tools/ctl/migrate/change_feed.h"
#include "tools/ctl/migrate/compare.h"
#include "tools/ctl/migrate/lease_mirror.h"
#include "tools/ctl/migrate/lease_renewer.h"
#include "tools/ctl/migrate/quiet.h"
#include "tools/ctl/migrate/txn_writer.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using Events = std::vector<mvccpb::Event>;

// How far the source may get while the operator prepares another target.
constexpr int64_t kRoomForChanges = 1'000'000'000;

// Returns puts that build the state at `revision` so that its keys are in the same order, both by
// creation and by last change. Locks and elections depend on the first.
StatusOr<Events> ReadState(Side* source, int64_t revision) {
  Events puts;
  Progress progress("reading the source", "keys");
  for (KeyReader reader(source, revision);;) {
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* kv, reader.Next());
    if (kv == nullptr) break;
    progress.Add();
    *puts.emplace_back().mutable_kv() = *kv;
    if (kv->create_revision() == kv->mod_revision()) continue;
    mvccpb::KeyValue* creation = puts.emplace_back().mutable_kv();
    creation->set_key(kv->key());
    creation->set_mod_revision(kv->create_revision());
  }
  std::ranges::stable_sort(puts, {},
                           [](const mvccpb::Event& put) { return put.kv().mod_revision(); });
  return puts;
}

// Returns how many revisions the target makes of these puts, at least.
int64_t CountRevisions(const Events& puts) {
  int64_t count = 0;
  int64_t last = 0;
  for (const mvccpb::Event& put : puts) {
    if (std::exchange(last, put.kv().mod_revision()) != put.kv().mod_revision()) ++count;
  }
  return count;
}

class Rewrite {
 public:
  Rewrite(const MigrationOptions& options, int64_t revision, std::ostream* out)
      : options_(options),
        out_(out),
        source_("source", options.source),
        target_("target", options.target),
        leases_(&source_, &target_, /*ended_ttl_s=*/10),
        writer_(&target_, &leases_),
        feed_(source_, revision, options.scratch_dir),
        copied_(revision) {}

  Status Run(const std::stop_token& stop) {
    const std::stop_callback notice(stop, [this] {
      *out_ << "finishing; a second Ctrl-C gives up\n" << std::flush;
    });
    RAFTKV_RETURN_IF_ERROR(CopyState());
    if (!options_.once) {
      *out_ << "following the source; to switch over, stop its clients and then press Ctrl-C"
            << std::endl;
      while (!stop.stop_requested()) RAFTKV_RETURN_IF_ERROR(CopyChanges());
    }
    return Finish();
  }

  int64_t copied() const { return copied_; }
  // Returns whether Run has failed because of the target's revision, before it wrote anything.
  bool was_refused() const { return was_refused_; }

 private:
  Status CopyState() {
    *out_ << "copying the source as of revision " << copied_ << std::endl;
    RAFTKV_ASSIGN_OR_RETURN(const Events puts, ReadState(&source_, copied_));
    if (!options_.no_bump_revision) RAFTKV_RETURN_IF_ERROR(RaiseTarget(puts));
    const Progress progress("writing the keys");
    return Write(puts);
  }

  // This comes before the first write, so that the revisions of the keys don't go back either. The
  // target then stays ahead, because it makes at least one revision for each of the source's.
  Status RaiseTarget(const Events& puts) {
    RAFTKV_ASSIGN_OR_RETURN(const bool raised, target_.RaiseAbove(copied_));
    if (raised) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const auto empty, target_.Header());
    const int64_t reached = empty.revision() + CountRevisions(puts);
    if (reached >= copied_) return Status::Ok();
    was_refused_ = true;
    const std::string source = std::to_string(copied_);
    return {Code::kFailedPrecondition,
            "revisions would go back from " + source + " to " + std::to_string(reached) +
                ", and watchers would miss changes without an error. The target can't raise its "
                "revision. If it is raftkv, log in with the role root, and finalize any held "
                "upgrade. If it is etcd, create it from "
                "an empty cluster's snapshot with 'etcdutl snapshot restore --mark-compacted "
                "--bump-revision " +
                std::to_string(copied_ + kRoomForChanges) +
                "'. Or add --no-bump-revision, and restart every client that remembers a revision"};
  }

  // The target's history is not the source's. A watcher that comes with a revision of the source
  // must be told so.
  Status HideHistory() {
    RAFTKV_ASSIGN_OR_RETURN(const int64_t revision, target_.CompactAll());
    if (revision < copied_) {
      return {Code::kFailedPrecondition, "the target is only at revision " +
                                             std::to_string(revision) + ", below the source's " +
                                             std::to_string(copied_)};
    }
    *out_ << "the target goes on at revision " << revision << "; earlier ones are compacted\n";
    return Status::Ok();
  }

  Status WarnIfBehind() {
    RAFTKV_ASSIGN_OR_RETURN(const auto newest, target_.Header());
    if (newest.revision() >= copied_) return Status::Ok();
    *out_ << "warning: revisions go back from " << copied_ << " to " << newest.revision()
          << "; restart every client that remembers one\n";
    return Status::Ok();
  }

  Status CopyChanges() {
    RAFTKV_ASSIGN_OR_RETURN(const Events events, feed_.Take(std::chrono::milliseconds(100)));
    RAFTKV_RETURN_IF_ERROR(Write(events));
    if (!events.empty()) copied_ = events.back().kv().mod_revision();
    return TendIfDue(copied_);
  }

  Status Write(EventSpan events) {
    while (!events.empty()) {
      const EventSpan revision = TakeRevision(&events);
      RAFTKV_RETURN_IF_ERROR(writer_.WriteInParts(revision));
      RAFTKV_RETURN_IF_ERROR(TendIfDue(revision.front().kv().mod_revision()));
    }
    return Status::Ok();
  }

  Status UpdateLeases() {
    const std::vector<int64_t> lost = leases_.TakeLost();
    if (lost.empty()) return leases_.Update();
    return {Code::kNotFound, "lease " + IdText(static_cast<uint64_t>(lost.front())) +
                                 " ended at the target before it could be renewed"};
  }

  // Updates the leases and reports progress, every two seconds. All up to `revision` is written.
  Status TendIfDue(int64_t revision) {
    if (std::chrono::steady_clock::now() < next_tending_) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(UpdateLeases());
    RAFTKV_ASSIGN_OR_RETURN(const auto newest, source_.Header());
    if (std::exchange(reported_, revision) != revision) {
      *out_ << "at revision " << revision << ", " << newest.revision() - revision
            << " behind the source" << std::endl;
    }
    next_tending_ = std::chrono::steady_clock::now() + std::chrono::seconds(2);
    return Status::Ok();
  }

  // Changes of users can't be watched, so they are copied last.
  Status Finish() {
    // No client renews its lease now, and one that expired would make a revision.
    LeaseRenewer held_leases(&source_);
    RAFTKV_RETURN_IF_ERROR(held_leases.KeepAll().status());
    RAFTKV_RETURN_IF_ERROR(CopyAccountsByApi());
    RAFTKV_RETURN_IF_ERROR(CatchUp());
    const auto quiet_until = std::chrono::steady_clock::now() + kQuietTime;
    RAFTKV_ASSIGN_OR_RETURN(const int64_t keys, CompareKeys({&source_, copied_}, {&target_, 0}));
    *out_ << "compared " << keys << " keys: the clusters are equal at revision " << copied_
          << std::endl;
    std::this_thread::sleep_until(quiet_until);
    RAFTKV_RETURN_IF_ERROR(UpdateLeases());
    RAFTKV_RETURN_IF_ERROR(options_.no_bump_revision ? WarnIfBehind() : HideHistory());
    RAFTKV_ASSIGN_OR_RETURN(const auto newest, source_.Header());
    if (newest.revision() != copied_) return ErrStillChanging("source");
    *out_ << "done; clients must now renew their " << leases_.size() << " leases at the target"
          << std::endl;
    return Status::Ok();
  }

  Status CopyAccountsByApi() {
    RAFTKV_ASSIGN_OR_RETURN(const etcd::Accounts accounts, AskForAccounts(&source_));
    return CopyAccounts(accounts, /*has_hashes=*/false, options_.passwords, &target_, out_);
  }

  Status CatchUp() {
    RAFTKV_ASSIGN_OR_RETURN(const auto newest, source_.Header());
    while (copied_ < newest.revision()) RAFTKV_RETURN_IF_ERROR(CopyChanges());
    return UpdateLeases();
  }

  const MigrationOptions& options_;
  std::ostream* const out_;
  Side source_;
  Side target_;
  LeaseMirror leases_;
  TxnWriter writer_;
  ChangeFeed feed_;
  int64_t copied_;  // the source's revision that the target has once CopyState is done
  int64_t reported_ = 0;
  bool was_refused_ = false;
  std::chrono::steady_clock::time_point next_tending_;
};

}  // namespace

int RunRewrite(const MigrationOptions& options, int64_t* revision, const Output& output,
               const std::stop_token& stop) {
  Rewrite rewrite(options, *revision, output.out);
  const Status status = rewrite.Run(stop);
  *revision = rewrite.copied();
  if (status.ok()) return kExitOk;
  if (rewrite.was_refused()) return Fail(output, "migrate", status.message());
  return Fail(output, "migrate",
              status.message() +
                  "\nThe source is unchanged. Don't use the target: empty it, and migrate again.",
              kExitUnknown);
}

}  // namespace raftkv::tools::ctl
