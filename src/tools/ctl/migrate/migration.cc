#include "tools/ctl/migrate/migration.h"

#include <algorithm>
#include <set>

#include "common/etcd_errors.h"
#include "tools/ctl/migrate/change_feed.h"
#include "tools/ctl/migrate/lease_mirror.h"
#include "tools/support/stop_on_signal.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using Events = std::vector<mvccpb::Event>;

// How far the source may get while the operator prepares another target.
constexpr int64_t kRoomForChanges = 1'000'000'000;

// A call of a running migration outlasts an election, or the restart of a member.
ClientOptions Patient(ClientOptions options) {
  options.command_timeout = std::max(options.command_timeout, std::chrono::milliseconds(30'000));
  return options;
}

// Returns whether authentication is on. etcd 3.4 has no call for that, but a failed login tells.
StatusOr<bool> NeedsLogin(Side* side) {
  const Status refusal =
      side->Call(&etcdserverpb::Auth::Stub::Authenticate, etcdserverpb::AuthenticateRequest())
          .status();
  if (refusal.message().find(ErrAuthNotEnabled().message()) != std::string::npos) return false;
  if (refusal.ok() || refusal.message().find(ErrAuthFailed().message()) != std::string::npos)
    return true;
  return refusal;
}

// Returns the source's revision if the migration may begin.
StatusOr<int64_t> CheckClusters(const MigrationOptions& options) {
  Side source("source", options.source);
  Side target("target", options.target);
  RAFTKV_ASSIGN_OR_RETURN(const auto from, source.Header());
  RAFTKV_ASSIGN_OR_RETURN(const auto first, target.Page(kAllKeys, 0, 1));
  if (from.cluster_id() == first.header().cluster_id()) {
    return InvalidArgument(
        "--from and --to have the same cluster id; if they are two clusters, create the target "
        "with another --initial-cluster-token");
  }
  if (!first.kvs().empty()) {
    return InvalidArgument("the target has keys, such as " + QuoteText(first.kvs(0).key()) +
                           "; migrate only writes to an empty cluster");
  }
  RAFTKV_ASSIGN_OR_RETURN(const bool source_needs_login, NeedsLogin(&source));
  RAFTKV_ASSIGN_OR_RETURN(const bool target_needs_login, NeedsLogin(&target));
  if (source_needs_login && !target_needs_login) {
    return InvalidArgument(
        "the source needs a login, but the target would show the data without one; there, run "
        "'raftkvctl user add root' and 'raftkvctl auth enable', then use --to-user");
  }
  RAFTKV_RETURN_IF_ERROR(CheckAccounts(&source, &target));
  return from.revision();
}

// Reads all keys of a cluster at one revision, in order.
class KeyReader {
 public:
  KeyReader(Side* side, int64_t revision) : side_(side), revision_(revision) {
    page_.set_more(true);
  }

  // Returns the next key, which is valid until the next call, or null after the last.
  StatusOr<const mvccpb::KeyValue*> Next() {
    if (next_ == page_.kvs_size() && page_.more()) RAFTKV_RETURN_IF_ERROR(ReadPage());
    return next_ < page_.kvs_size() ? &page_.kvs(next_++) : nullptr;
  }

 private:
  // etcd counts all remaining keys for each page, so pages should be large. But only a small page is
  // sure to fit into an answer.
  Status ReadPage() {
    constexpr int64_t kFewKeys = 100;
    constexpr int64_t kManyKeys = 5000;
    const std::string begin = next_ == 0 ? kAllKeys : page_.kvs(next_ - 1).key() + '\0';
    const bool are_small = next_ > 0 && page_.ByteSizeLong() / next_ < 8192;
    auto page = side_->Page(begin, revision_, are_small ? kManyKeys : kFewKeys);
    if (!page.ok() && are_small) page = side_->Page(begin, revision_, kFewKeys);
    RAFTKV_ASSIGN_OR_RETURN(page_, std::move(page));
    next_ = 0;
    return Status::Ok();
  }

  Side* const side_;
  const int64_t revision_;
  etcdserverpb::RangeResponse page_;
  int next_ = 0;
};

// Returns puts that build the state at `revision` so that its keys are in the same order, both by
// creation and by last change. Locks and elections depend on the first.
StatusOr<Events> ReadState(Side* source, int64_t revision) {
  Events puts;
  for (KeyReader reader(source, revision);;) {
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* kv, reader.Next());
    if (kv == nullptr) break;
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

// Returns the number of keys, or an error that names the first difference.
StatusOr<int64_t> CompareKeys(KeyReader source, KeyReader target) {
  for (int64_t count = 0;; ++count) {
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* a, source.Next());
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* b, target.Next());
    if (!a && !b) return count;
    if (a && b && a->key() == b->key() && a->value() == b->value() && a->lease() == b->lease())
      continue;
    const std::string& key = a && b ? std::min(a->key(), b->key()) : (a ? a : b)->key();
    return Status(Code::kFailedPrecondition, "the clusters differ at key " + QuoteText(key) +
                                                 "; did another client write to the target?");
  }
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

class Migration {
 public:
  Migration(const MigrationOptions& options, int64_t revision, std::ostream* out)
      : options_(options),
        out_(out),
        source_("source", Patient(options.source)),
        target_("target", Patient(options.target)),
        leases_(&source_, &target_),
        feed_(Patient(options.source), revision),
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

  // Returns whether Run has failed because of the target's revision, before it wrote anything.
  bool was_refused() const { return was_refused_; }

 private:
  Status CopyState() {
    *out_ << "copying the source as of revision " << copied_ << std::endl;
    RAFTKV_ASSIGN_OR_RETURN(const Events puts, ReadState(&source_, copied_));
    if (!options_.no_bump_revision) RAFTKV_RETURN_IF_ERROR(RaiseTarget(puts));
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
                "revision. If it is raftkv, upgrade all its members. If it is etcd, create it from "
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

  // Writes each revision as one transaction, or as several if it exceeds etcd's default limits or
  // changes a key twice.
  Status Write(const Events& events) {
    constexpr int kOperationsMax = 128;
    constexpr size_t kBytesMax = 1 << 20;
    for (auto event = events.begin(); event != events.end();) {
      const int64_t revision = event->kv().mod_revision();
      etcdserverpb::TxnRequest txn;
      std::set<std::string_view> keys;
      for (size_t bytes = 0; event != events.end() && event->kv().mod_revision() == revision;
           ++event) {
        bytes += event->ByteSizeLong();
        const bool is_full = keys.size() == kOperationsMax || (bytes > kBytesMax && !keys.empty());
        if (is_full || !keys.insert(event->kv().key()).second) break;
        RAFTKV_RETURN_IF_ERROR(ToOperation(*event, txn.add_success()));
      }
      RAFTKV_RETURN_IF_ERROR(target_.Write(txn));
      RAFTKV_RETURN_IF_ERROR(TendIfDue(revision - 1));
    }
    return Status::Ok();
  }

  Status ToOperation(const mvccpb::Event& event, etcdserverpb::RequestOp* operation) {
    if (event.type() == mvccpb::Event::DELETE) {
      operation->mutable_request_delete_range()->set_key(event.kv().key());
      return Status::Ok();
    }
    etcdserverpb::PutRequest* put = operation->mutable_request_put();
    put->set_key(event.kv().key());
    put->set_value(event.kv().value());
    put->set_lease(event.kv().lease());
    return put->lease() == 0 ? Status::Ok() : leases_.Add(put->lease());
  }

  // Updates the leases and reports progress, every two seconds. All up to `revision` is written.
  Status TendIfDue(int64_t revision) {
    if (std::chrono::steady_clock::now() < next_tending_) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(leases_.Update(revision));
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
    RAFTKV_RETURN_IF_ERROR(CopyAccounts(&source_, &target_, options_.passwords, out_));
    RAFTKV_RETURN_IF_ERROR(CatchUp());
    RAFTKV_ASSIGN_OR_RETURN(const int64_t keys, CompareKeys({&source_, copied_}, {&target_, 0}));
    *out_ << "compared " << keys << " keys: the clusters are equal at revision " << copied_
          << std::endl;
    // Leases go on expiring while the comparison runs.
    const int64_t compared = copied_;
    RAFTKV_RETURN_IF_ERROR(CatchUp());
    if (copied_ > compared) {
      *out_ << "warning: the source is still changing, because a client writes or leases expire; "
               "changes after revision "
            << copied_ << " are not copied\n";
    }
    RAFTKV_RETURN_IF_ERROR(options_.no_bump_revision ? WarnIfBehind() : HideHistory());
    *out_ << "done; clients must now renew their " << leases_.size() << " leases at the target"
          << std::endl;
    return Status::Ok();
  }

  Status CatchUp() {
    RAFTKV_ASSIGN_OR_RETURN(const auto newest, source_.Header());
    while (copied_ < newest.revision()) RAFTKV_RETURN_IF_ERROR(CopyChanges());
    return leases_.Update(copied_);
  }

  const MigrationOptions& options_;
  std::ostream* const out_;
  Side source_;
  Side target_;
  LeaseMirror leases_;
  ChangeFeed feed_;
  int64_t copied_;  // the source's revision that the target has once CopyState is done
  int64_t reported_ = 0;
  bool was_refused_ = false;
  std::chrono::steady_clock::time_point next_tending_;
};

}  // namespace

int RunMigration(const MigrationOptions& options, const Output& output) {
  // Ask for passwords first, while Ctrl-C still ends the program.
  for (const auto& login : {options.source.login, options.target.login}) {
    const Status prepared = login ? login->Prepare() : Status::Ok();
    if (!prepared.ok()) return Fail(output, "migrate", prepared.message());
  }
  const StopOnSignal stop;
  const StatusOr<int64_t> revision = CheckClusters(options);
  if (!revision.ok()) return Fail(output, "migrate", revision.status().message());
  Migration migration(options, *revision, output.out);
  const Status status = migration.Run(stop.token());
  if (status.ok()) return kExitOk;
  if (migration.was_refused()) return Fail(output, "migrate", status.message());
  return Fail(output, "migrate",
              status.message() +
                  "\nThe source is unchanged. Don't use the target: empty it, and migrate again.",
              kExitUnknown);
}

}  // namespace raftkv::tools::ctl
