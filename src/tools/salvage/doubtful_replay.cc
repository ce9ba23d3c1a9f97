#include "tools/salvage/doubtful_replay.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/formats/base64.h"
#include "replay/replay.h"
#include "rights.pb.h"
#include "store/records/session.h"

#include "common/errors/reason.h"
#include "common/usage/prefix_end.h"
#include "store/files/rocksdb_status.h"
#include "store/quotas/prefix_counts.h"
#include "store/quotas/quota_limits.h"
#include "store/records/rules.h"
#include "store/tables/bounded_iterator.h"
#include "tools/dump/read/log_write.h"
#include "tools/salvage/merge_rights.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

using etcdserverpb::Compare;
using store::CommandType;

// Collects entries, because applying many at once is faster.
class PendingEntries : public raft::LogReader {
 public:
  void Add(const Entry& entry) {
    entries_.push_back(entry);
    bytes_ += EntryBytes(entry);
  }
  bool is_full() const { return bytes_ >= 1 << 20; }

  Status ApplyTo(store::KvStore* kv) {
    if (entries_.empty()) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(replay::ApplyLog(*this, {.last = entries_.back().index}, kv).status());
    entries_.clear();
    bytes_ = 0;
    return Status::Ok();
  }

  Status Read(Index, Index, uint64_t, std::vector<Entry>* out) const override {
    *out = entries_;
    return Status::Ok();
  }

 private:
  std::vector<Entry> entries_;
  uint64_t bytes_ = 0;
};

// Returns the data keys of a request that has a range's end.
KeySpan DataKeysOf(std::string_view key, std::string_view range_end) {
  const bool has_end = range_end != std::string_view("\0", 1);
  return {store::DataPrefix(key),
          has_end ? store::DataPrefix(range_end) : KeySpan::OfKind(store::kDataKind).to};
}

// Clients mostly compare with what they have just read. So if one expects a lost value, or a higher
// number than the draft has, it has probably seen a lost write, and the comparison held.
void AssumeLostWriteWasSeen(bool is_value_lost, Compare* compare) {
  const int64_t number =
      std::max({compare->mod_revision(), compare->version(), compare->create_revision()});
  if (compare->result() != Compare::EQUAL || number == INT64_MAX) return;
  if (compare->target() == Compare::VALUE && is_value_lost) compare->set_value("");
  if (number == 0) return;
  compare->set_result(Compare::LESS);
  if (compare->target() == Compare::MOD) compare->set_mod_revision(number + 1);
  if (compare->target() == Compare::VERSION) compare->set_version(number + 1);
  if (compare->target() == Compare::CREATE) compare->set_create_revision(number + 1);
}

class DoubtfulReplay {
 public:
  DoubtfulReplay(const ReplayPlan& plan, Draft* draft)
      : plan_(plan),
        draft_(draft),
        doubts_(draft->doubts),
        next_(draft->kv()->applied().position.index + 1),
        etcd_auth_revision_(draft->kv()->applied().auth_revision) {}

  StatusOr<ReplayResult> Run() {
    const Index last = plan_.log->last().index;
    Progress progress("replaying the log", "entries", last < next_ ? 0 : last - next_ + 1);
    RAFTKV_RETURN_IF_ERROR(plan_.log->ForEach(next_, last, [&](const Entry& entry) {
      progress.Add();
      return result_.has_missed_checkpoint ? Status::Ok() : Take(entry);
    }));
    RAFTKV_RETURN_IF_ERROR(Flush());
    if ((has_seen_logins_ || doubts_.may_need_logins) && doubts_.lacks_rights &&
        !draft_->kv()->auth()->enabled())
      RAFTKV_RETURN_IF_ERROR(RequireLogins(plan_.secret, draft_));
    return result_;
  }

 private:
  // One command on its way to being applied.
  struct Step {
    explicit Step(const store::Command& decoded) : command(decoded), write(decoded) {}

    store::Command command;
    LogWrite write;
    std::string body;        // replaces that of the command, unless it is empty
    std::string depends_on;  // what is in doubt; empty if the outcome is certain
    bool may_fail = false;   // the doubt is about more than the choice of a branch
    bool is_skipped = false;
    bool is_switch_of_auth = false;
    std::vector<std::string> kept_lost_values;

    void MayFailBy(std::string what) {
      depends_on = std::move(what);
      may_fail = true;
    }
  };

  // What is in doubt about a key, or about any key of a range.
  struct Unknown {
    bool all = false;
    bool value = false;
    bool mod_revision = false;
    bool counters = false;
  };

  Status Flush() { return pending_.ApplyTo(draft_->kv()); }

  Status Take(const Entry& entry) {
    if (entry.index != next_) RAFTKV_RETURN_IF_ERROR(CrossHole(entry.index - 1));
    next_ = entry.index + 1;
    ++result_.entries;
    const bool needs_care = plan_.is_etcd || doubts_.has_keys() || doubts_.has_unsure_keys() ||
                            doubts_.lacks_leases || doubts_.lacks_rights || doubts_.lacks_rules ||
                            !doubts_.sessions.empty() ||
                            store::HasCommandType(entry.bytes(), CommandType::kLeaseExpire);
    if (entry.kind == EntryKind::kCommand && needs_care) {
      RAFTKV_RETURN_IF_ERROR(TakeCommand(entry));
    } else {
      pending_.Add(entry);
    }
    const auto checkpoint = plan_.checkpoints.find(entry.index);
    if (checkpoint == plan_.checkpoints.end()) return pending_.is_full() ? Flush() : Status::Ok();
    RAFTKV_RETURN_IF_ERROR(Flush());
    result_.has_missed_checkpoint =
        doubts_.exact_to == kEveryRevision && draft_->kv()->revision() != checkpoint->second;
    return Status::Ok();
  }

  Status CrossHole(Index last) {
    RAFTKV_RETURN_IF_ERROR(Flush());
    store::AppliedRecord applied = draft_->kv()->applied();
    draft_->LoseChangesOfAnyKey(
        fmt::format("log entries {} to {} are lost", next_.value(), last.value()), applied.revision,
        {{"entries_from", next_.value()},
         {"entries_to", last.value()},
         {"intact_records_behind", plan_.log->CountAfter(last)}});
    doubts_.DoubtRevisionsAfter(applied.revision);
    doubts_.sessions.Add(KeySpan::OfKind(store::kSessionKind));
    doubts_.lacks_leases = doubts_.lacks_rights = doubts_.lacks_rules = true;
    seen_clients_.clear();
    ended_leases_.clear();
    applied.position.index = last;
    last_hole_ = last;
    return draft_->Commit(applied);
  }

  Status TakeCommand(Entry entry) {
    RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(entry.bytes()));
    Step step(command);
    RAFTKV_RETURN_IF_ERROR(CheckKeys(&step));
    RAFTKV_RETURN_IF_ERROR(CheckQuotas(&step));
    RAFTKV_RETURN_IF_ERROR(CheckSession(&step));
    RAFTKV_RETURN_IF_ERROR(CheckLeasesOfPuts(&step));
    RAFTKV_RETURN_IF_ERROR(CheckEndOfLeases(&step));
    CheckCaller(&step);
    CheckSwitchOfAuth(&step);
    if (plan_.is_etcd) CheckAsEtcd(&step);
    if (step.is_skipped) entry.kind = EntryKind::kNoop;
    if (!step.body.empty()) step.command.body = step.body;
    if (!step.body.empty() || step.command.caller != command.caller ||
        step.command.quotas != command.quotas) {
      entry.payload = std::make_shared<const std::string>(store::EncodeCommand(step.command));
    }
    // The checks above read users and alarms without a flush.
    const bool is_urgent = command.type == CommandType::kAuth ||
                           command.type == CommandType::kAlarm ||
                           command.type == CommandType::kCopy;
    if (!is_urgent && step.depends_on.empty() && step.kept_lost_values.empty()) {
      pending_.Add(entry);
      return Status::Ok();
    }
    return ApplyAlone(entry, step);
  }

  Status ApplyAlone(const Entry& entry, const Step& step) {
    RAFTKV_RETURN_IF_ERROR(Flush());
    const store::AppliedRecord before = draft_->kv()->applied();
    if (!step.depends_on.empty()) {
      for (const int64_t id : step.write.ended_leases)
        RAFTKV_RETURN_IF_ERROR(DoubtKeysOfLease(id, /*doubts_all=*/true, 1));
    }
    std::vector<store::ApplyResult> results;
    draft_->kv()->Apply({&entry, 1}, {false}, &results);
    const store::AppliedRecord after = draft_->kv()->applied();
    if (after.auth_revision != before.auth_revision && !step.is_switch_of_auth) {
      etcd_auth_revision_ = std::max(etcd_auth_revision_, step.command.request_id + 1);
    }
    const Status& status = results.front().status;
    // etcd accepts some names and permissions that raftkv refuses.
    if (plan_.is_etcd && status.reason() == Reason::kRightsLimit) doubts_.lacks_rights = true;
    if (step.command.type == CommandType::kCopy && !status.ok() &&
        doubts_.UnsureTo({}) != kEveryRevision) {
      draft_->LoseChangesOfAnyKey("the revisions that a migration copied can't be applied",
                                  kEveryRevision);
    }
    for (const std::string& key : step.kept_lost_values) {
      RAFTKV_ASSIGN_OR_RETURN(KeyDoubt doubt, doubts_.Of(key));
      RAFTKV_ASSIGN_OR_RETURN(const Draft::Version newest, draft_->Newest(key));
      if (newest.is_live()) doubt.lost_last = newest.revision;
      RAFTKV_RETURN_IF_ERROR(doubts_.Set(key, doubt));
    }
    if (step.depends_on.empty() ||
        (step.write.puts.empty() && step.write.deletes.empty() && step.write.ended_leases.empty()))
      return Status::Ok();
    if (step.may_fail || !step.write.AlwaysPuts()) doubts_.DoubtRevisionsAfter(before.revision);
    return DoubtWrites(entry.index, step, after.revision);
  }

  Status DoubtWrites(Index index, const Step& step, int64_t revision) {
    const std::string what =
        fmt::format("the outcome of log entry {} ({}) depended on {}", index.value(),
                    store::CommandTypeName(step.command.type), step.depends_on);
    std::set<std::string_view> keys;
    KeySpans ranges;
    for (const auto* put : step.write.puts) keys.insert(put->key());
    for (const auto* request : step.write.deletes) {
      if (request->range_end().empty()) {
        keys.insert(request->key());
      } else {
        ranges.Add(DataKeysOf(request->key(), request->range_end()));
      }
    }
    Json listed = Json::array();
    for (const std::string_view key : keys) {
      RAFTKV_RETURN_IF_ERROR(DoubtKey(key, revision));
      listed.push_back(ToBase64(key));
    }
    draft_->losses.Add("entry", what, {{"index", index.value()}, {"keys", listed}});
    if (!ranges.empty()) draft_->LoseChanges(what, ranges, revision, {{"index", index.value()}});
    return Status::Ok();
  }

  Status DoubtKey(std::string_view key, int64_t revision) {
    RAFTKV_ASSIGN_OR_RETURN(KeyDoubt doubt, doubts_.Of(key));
    doubt.unsure_to = revision;
    doubt.counters_to = kEveryRevision;
    return doubts_.Set(key, doubt);
  }

  StatusOr<Unknown> UnknownOfKey(std::string_view key) {
    RAFTKV_ASSIGN_OR_RETURN(KeyDoubt doubt, doubts_.Of(key));
    doubt.unsure_to = std::max(doubt.unsure_to, doubts_.UnsureTo(VersionsOf(key)));
    if (doubt == KeyDoubt() && doubts_.exact_to == kEveryRevision) return Unknown();
    RAFTKV_RETURN_IF_ERROR(Flush());
    RAFTKV_ASSIGN_OR_RETURN(const Draft::Version newest, draft_->Newest(key));
    const int64_t created = newest.record.create_revision;
    return Unknown{
        .all = doubt.IsUnsure(newest.revision),
        .value = doubt.IsLost(newest.revision),
        .mod_revision = newest.is_live() && newest.revision.main > doubts_.exact_to,
        .counters = newest.is_live() && (doubt.unsure_to != 0 || created <= doubt.counters_to ||
                                         created > doubts_.exact_to)};
  }

  StatusOr<Unknown> UnknownOf(std::string_view key, std::string_view range_end) {
    if (range_end.empty()) return UnknownOfKey(key);
    const KeySpan span = DataKeysOf(key, range_end);
    const bool is_renumbered = doubts_.exact_to != kEveryRevision;
    Unknown any{.all = doubts_.UnsureTo(span) != 0,
                .mod_revision = is_renumbered,
                .counters = is_renumbered};
    RAFTKV_RETURN_IF_ERROR(
        doubts_.ForEach(key, [&](std::string_view each, const KeyDoubt&) -> StatusOr<bool> {
          if (any.all || !span.Contains(store::DataPrefix(each))) return false;
          RAFTKV_ASSIGN_OR_RETURN(const Unknown one, UnknownOfKey(each));
          any = {one.all, any.value || one.value, any.mod_revision, any.counters || one.counters};
          return true;
        }));
    return any;
  }

  Status CheckKeys(Step* step) {
    for (Compare* const compare : step->write.compares) {
      RAFTKV_ASSIGN_OR_RETURN(const Unknown unknown,
                              UnknownOf(compare->key(), compare->range_end()));
      // A comparison with 0 only asks whether the key exists.
      const bool is_unknown =
          unknown.all || (unknown.value && compare->target() == Compare::VALUE) ||
          (unknown.mod_revision && compare->mod_revision() != 0) ||
          (unknown.counters && (compare->version() != 0 || compare->create_revision() != 0));
      if (!is_unknown) continue;
      step->depends_on =
          (compare->range_end().empty() ? "key " : "the keys from ") + QuoteText(compare->key());
      AssumeLostWriteWasSeen(unknown.value, compare);
    }
    if (!step->depends_on.empty()) step->body = step->write.request.SerializeAsString();
    if (step->write.reads_old_revision && doubts_.exact_to != kEveryRevision)
      step->MayFailBy("the store's revision");
    for (const auto* put : step->write.puts) {
      if (!put->ignore_value() && !put->ignore_lease()) continue;
      RAFTKV_ASSIGN_OR_RETURN(const Unknown unknown, UnknownOfKey(put->key()));
      if (unknown.all) step->MayFailBy("key " + QuoteText(put->key()));
      if (unknown.value && put->ignore_value()) step->kept_lost_values.push_back(put->key());
    }
    // A delete makes a revision only if there is something to delete.
    for (const auto* request : step->write.deletes) {
      if (!doubts_.has_unsure_keys() || doubts_.exact_to != kEveryRevision) break;
      RAFTKV_ASSIGN_OR_RETURN(const Unknown unknown,
                              UnknownOf(request->key(), request->range_end()));
      RAFTKV_RETURN_IF_ERROR(Flush());
      if (unknown.all) doubts_.DoubtRevisionsAfter(draft_->kv()->revision());
    }
    return Status::Ok();
  }

  // Whether a write fitted depends on its quotas and on all keys under them. Nearly every write in the
  // log did, so it is applied without its quotas if any of that is in doubt. Only near a limit does it
  // become doubtful itself, or one lost key would spoil all later writes under its prefix.
  Status CheckQuotas(Step* step) {
    if (step->command.quotas.empty()) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const bool is_near, IsNearALimit(*step));
    if (!is_near && has_assumed_room_) return Status::Ok();
    bool is_unknown = doubts_.lacks_rules || (is_near && !step->depends_on.empty());
    for (const store::CountedQuota& quota : step->command.quotas) {
      RAFTKV_ASSIGN_OR_RETURN(const Unknown unknown,
                              UnknownOf(quota.prefix, PrefixEnd(quota.prefix)));
      is_unknown |= unknown.all || unknown.value;
    }
    if (!is_unknown) return Status::Ok();
    if (is_near) {
      step->command.quotas.clear();
      step->MayFailBy(step->depends_on.empty() ? "whether it fitted a quota" : step->depends_on);
      return Status::Ok();
    }
    has_assumed_room_ = true;
    const std::string what =
        "later writes under a quota were applied, because what is left of the data is well below "
        "it; "
        "if the quota was in fact full, the cluster may have refused some of them";
    draft_->losses.Note(what, {{"type", "note"}, {"what", what}});
    return Status::Ok();
  }

  // Returns whether a write could come within a tenth of one of its quotas.
  StatusOr<bool> IsNearALimit(const Step& step) {
    RAFTKV_RETURN_IF_ERROR(Flush());
    const std::shared_ptr<const store::Rules> rules = draft_->kv()->rules();
    for (const auto& [prefix, lowest_bytes] : step.command.quotas) {
      const auto found = rules->quotas.find(prefix);
      if (found == rules->quotas.end()) continue;
      const raftkvpb::Quota& quota = found->second;
      store::KeysAndBytes growth{2 * store::QuotaLimit::OnKeys(quota).margin(),
                                 2 * store::QuotaLimit::OnBytes(quota).margin()};
      for (const auto* put : step.write.puts) {
        if (put->key().starts_with(prefix))
          growth += store::KeysAndBytes::OfKey(put->key(), put->value().size());
      }
      RAFTKV_RETURN_IF_ERROR(draft_->kv()->CountPrefix(prefix));
      if (!store::FitsQuota(quota, draft_->kv()->prefix_counts()->Of(prefix).use, growth,
                            lowest_bytes))
        return true;
    }
    return false;
  }

  // The first entry of a client whose session is in doubt may repeat a write that was applied before.
  Status CheckSession(Step* step) {
    const store::SessionRef& session = step->command.session;
    if (!session.present()) return Status::Ok();
    const std::string key = store::SessionKey(session.client);
    if (!doubts_.sessions.Contains(key) || !seen_clients_.insert(session.client).second)
      return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(Flush());
    RAFTKV_ASSIGN_OR_RETURN(const bool is_known, draft_->Has(key));
    if (!is_known || !last_hole_.none()) step->MayFailBy("whether its client had sent it before");
    if (is_known || session.sequence == 1) return Status::Ok();
    const uint64_t time_ms = step->command.time_ms;
    const std::string time_key = store::SessionTimeKey(time_ms, session.client);
    store::AppliedRecord applied = draft_->kv()->applied();
    ++applied.sessions;
    RAFTKV_RETURN_IF_ERROR(
        draft_->Put(key, store::EncodeSessionRecord(
                             key, {.sequence = session.sequence - 1, .last_used_ms = time_ms})));
    RAFTKV_RETURN_IF_ERROR(draft_->Put(time_key, store::EncodeEmptyRecord(time_key)));
    return draft_->Commit(applied);
  }

  Status CheckLeasesOfPuts(Step* step) {
    if (!doubts_.lacks_leases) return Status::Ok();
    for (const auto* put : step->write.puts) {
      if (put->lease() == 0 || ended_leases_.contains(put->lease())) continue;
      RAFTKV_RETURN_IF_ERROR(Flush());
      RAFTKV_ASSIGN_OR_RETURN(const std::optional<store::Lease> lease,
                              draft_->kv()->FindLease(put->lease()));
      if (lease && lease->granted > last_hole_) continue;
      step->MayFailBy(
          fmt::format("whether lease {:x} existed", static_cast<uint64_t>(put->lease())));
      if (lease) continue;
      store::AppliedRecord applied = draft_->kv()->applied();
      RAFTKV_RETURN_IF_ERROR(draft_->EnsureLease(put->lease(), &applied));
      RAFTKV_RETURN_IF_ERROR(draft_->Commit(applied));
    }
    return Status::Ok();
  }

  Status CheckEndOfLeases(Step* step) {
    const store::Command& command = step->command;
    if (command.type == CommandType::kLeaseExpire) {
      RAFTKV_RETURN_IF_ERROR(Flush());
      RAFTKV_ASSIGN_OR_RETURN(store::LeaseExpiry expiry, store::DecodeLeaseExpiry(command.body));
      for (store::LeaseExpiry::One& one : expiry.leases) {
        RAFTKV_ASSIGN_OR_RETURN(const std::optional<store::Lease> lease,
                                draft_->kv()->FindLease(one.id));
        // The draft has a stand-in for it, or an earlier lease with the same id.
        if (lease) one.granted = std::min(one.granted, lease->granted);
      }
      step->body = store::EncodeLeaseExpiry(expiry);
    }
    for (const int64_t id : step->write.ended_leases) {
      if (doubts_.lacks_leases) ended_leases_.insert(id);
      if (doubts_.has_unsure_keys())
        RAFTKV_RETURN_IF_ERROR(
            DoubtKeysOfLease(id, /*doubts_all=*/false, std::ssize(step->write.ended_leases)));
    }
    return Status::Ok();
  }

  // A key in doubt may have had another lease, so the doubt must outlast its deletion. That comes
  // within the next `revisions`.
  Status DoubtKeysOfLease(int64_t id, bool doubts_all, int64_t revisions) {
    RAFTKV_RETURN_IF_ERROR(Flush());
    const int64_t revision = draft_->kv()->revision();
    const std::string prefix = store::LeaseAttachmentKey(id, "");
    store::Engine* const engine = draft_->engine();
    const store::BoundedIterator it(engine->db(), engine->kv().get(),
                                    KeySpan::OfKind(store::kLeaseKeyKind).to);
    bool makes_revision = false;
    for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
      const std::string_view key = it->key().ToStringView().substr(prefix.size());
      RAFTKV_ASSIGN_OR_RETURN(const Unknown unknown, UnknownOfKey(key));
      if (unknown.all || doubts_all) RAFTKV_RETURN_IF_ERROR(DoubtKey(key, revision + revisions));
      makes_revision |= !unknown.all;
    }
    if (!makes_revision) doubts_.DoubtRevisionsAfter(revision);
    return store::FromRocksDb(it->status(), "reading the keys of a lease");
  }

  // Permissions that are in doubt must not keep out a write that the cluster took.
  void CheckCaller(Step* step) {
    std::optional<store::Caller>& caller = step->command.caller;
    has_seen_logins_ |= caller && !caller->is_member();
    if (!doubts_.lacks_rights) return;
    const bool may_be_enabled = has_seen_logins_ || draft_->kv()->auth()->enabled();
    // raftkv checks permissions before it writes an entry, and etcd only when it applies one.
    const bool is_permitted =
        caller && (!plan_.is_etcd || caller->is_member() || caller->user == store::kRootUser);
    if (!is_permitted && step->command.type == CommandType::kAuth) {
      // etcd's log has the attempts of strangers too. A user's request is left to the stored permissions.
      step->is_skipped = (plan_.is_etcd || may_be_enabled) && !draft_->kv()->auth()->enabled();
      return;
    }
    if (!is_permitted && may_be_enabled) step->MayFailBy("its user's permissions");
    if (caller || may_be_enabled) caller = store::Caller();
  }

  void CheckSwitchOfAuth(Step* step) {
    rights::Change change;
    if (step->command.type != CommandType::kAuth ||
        !change.ParseFromString(std::string(step->command.body)))
      return;
    step->is_switch_of_auth = change.has_enable() || change.has_disable();
    const std::optional<store::Caller>& caller = step->command.caller;
    if (change.has_disable() && caller && (caller->is_member() || !doubts_.lacks_rights)) {
      has_seen_logins_ = doubts_.may_need_logins = false;
    }
    if (!change.has_enable()) return;
    has_seen_logins_ = true;
    if (plan_.is_etcd) change.set_enable(plan_.secret);
    step->body = change.SerializeAsString();
  }

  // Versions of etcd differ in the details of these rules.
  void CheckAsEtcd(Step* step) {
    const store::KvStore::RaisedAlarms alarms = draft_->kv()->raised_alarms();
    const bool writes = !step->write.puts.empty() || !step->write.deletes.empty();
    if ((alarms.no_space && !step->write.puts.empty()) || (alarms.corrupt && writes)) {
      step->MayFailBy("an alarm, for which etcd probably refused it");
      step->is_skipped = true;
    }
    const std::optional<store::Caller>& caller = step->command.caller;
    if (!draft_->kv()->auth()->enabled() || (caller && caller->is_member())) return;
    if (caller && writes && step->command.request_id < etcd_auth_revision_) {
      step->MayFailBy("an outdated login, for which etcd probably refused it");
      step->is_skipped = true;
    } else if (!caller && !step->write.ended_leases.empty()) {
      step->MayFailBy("whether etcd let an anonymous client revoke a lease");
    }
  }

  const ReplayPlan& plan_;
  Draft* const draft_;
  Doubts& doubts_;
  Index next_;
  Index last_hole_;
  PendingEntries pending_;
  ReplayResult result_;
  std::set<std::string> seen_clients_;  // since the last hole, as are the ended leases
  std::set<int64_t> ended_leases_;
  bool has_seen_logins_ = false;
  bool has_assumed_room_ = false;
  uint64_t etcd_auth_revision_;  // it was at least this
};

}  // namespace

StatusOr<ReplayResult> ReplayWithDoubts(const ReplayPlan& plan, Draft* draft) {
  return DoubtfulReplay(plan, draft).Run();
}

}  // namespace raftkv::tools::dump
