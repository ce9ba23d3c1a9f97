#include "tools/dump/verify/verify_window.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <rocksdb/iterator.h>

#include "revisions.pb.h"
#include "rights.pb.h"
#include "rpc.pb.h"
#include "store/engine/iterator.h"
#include "store/mvcc/history.h"
#include "store/records/command.h"
#include "store/records/lease.h"
#include "store/records/mvcc.h"
#include "store/tables/auth_reader.h"
#include "tools/dump/read/log_write.h"
#include "tools/dump/verify/verify_kv.h"
#include "tools/support/progress.h"
#include "wal/entry_codec.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

// More possibilities than this, and nothing can be told any more.
constexpr size_t kCandidatesMax = 64;

// What an entry did to the revision, as far as it alone can say.
enum class Effect { kNone, kMaybe, kOne };

struct Change {
  Effect effect = Effect::kNone;
  store::CommandType type = store::CommandType::kPut;
  etcdserverpb::PutRequest put;
  etcdserverpb::DeleteRangeRequest del;
  bool ends_auth = false;    // turned authentication off, if it was on
  bool ends_copy = false;    // finished a migration, whose copy may have been read-only
  size_t revisions_max = 1;  // at most so many, when there may be any
  int64_t raises_to = 0;     // the revision that it may have raised the store to
};

// `may_refuse`: it may have been refused, because authentication was on or the store was a
// read-only copy.
StatusOr<Change> ChangeOf(const wal::EntryView& entry, bool may_refuse) {
  Change change;
  if (entry.kind != EntryKind::kCommand) return change;
  RAFTKV_ASSIGN_OR_RETURN(const store::Command command, store::DecodeCommand(entry.payload));
  change.type = command.type;
  const auto parse = [&](auto* request) {
    return request->ParseFromArray(command.body.data(), static_cast<int>(command.body.size()));
  };
  bool parsed = true;
  switch (command.type) {
    case store::CommandType::kPut: {
      parsed = parse(&change.put);
      const bool plain =
          !change.put.ignore_value() && !change.put.ignore_lease() && change.put.lease() == 0;
      const bool may_do_nothing =
          may_refuse || command.session.present() || !command.quotas.empty();
      change.effect = plain && !may_do_nothing ? Effect::kOne : Effect::kMaybe;
      break;
    }
    case store::CommandType::kDeleteRange:
      parsed = parse(&change.del);
      change.effect = Effect::kMaybe;
      break;
    case store::CommandType::kTxn:
      change.effect = Effect::kMaybe;
      break;
    case store::CommandType::kCompact:
    case store::CommandType::kMemberAttributes:
    case store::CommandType::kAlarm:
    case store::CommandType::kSessionLimits:
    case store::CommandType::kLeaseGrant:
    case store::CommandType::kLeaseCheckpoint:
    case store::CommandType::kProtectCopy:
    case store::CommandType::kRule:
      break;
    case store::CommandType::kAuth: {
      rights::Change rights;
      parsed = parse(&rights);
      change.ends_auth = rights.has_disable();
      break;
    }
    case store::CommandType::kRaiseRevision: {
      raftkvpb::RaiseCommand raise;
      parsed = parse(&raise);
      change.raises_to = raise.revision();
      break;
    }
    case store::CommandType::kCopy: {
      raftkvpb::CopyRequest copy;
      parsed = parse(&copy);
      change.ends_copy = copy.finish();
      if (!copy.revisions().empty()) change.raises_to = copy.revisions().rbegin()->revision();
      break;
    }
    case store::CommandType::kLeaseRevoke:
      change.effect = Effect::kMaybe;
      break;
    case store::CommandType::kLeaseExpire: {
      RAFTKV_ASSIGN_OR_RETURN(const store::LeaseExpiry expiry,
                              store::DecodeLeaseExpiry(command.body));
      change.effect = Effect::kMaybe;
      change.revisions_max = expiry.leases.size();  // each lease has its own
      break;
    }
  }
  if (!parsed) return Status(Code::kCorruption, "the request in the command does not parse");
  return change;
}

class WindowVerifier {
 public:
  WindowVerifier(store::Engine* engine, const store::AppliedRecord& applied, Findings* findings)
      : engine_(engine),
        kv_(engine->kv()),
        applied_(applied),
        findings_(findings),
        candidates_{applied.revision} {
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
    index_ = store::OpenIterator(engine->db(), kv_.get(), options);
    log_ = store::OpenIterator(engine->db(), engine->raft_log(), options);
    const StatusOr<store::AuthState> auth = store::ReadAuthState(engine->db(), kv_);
    may_refuse_ = !auth.ok() || auth->enabled() || IsUnfinishedCopy(engine);
  }

  void Run(const LogBounds& bounds) {
    const Index to = std::min(applied_.position.index, bounds.last);
    Progress progress("looking for the log's entries in the state", "entries",
                      to + 1 > bounds.first ? to.value() - bounds.first.value() + 1 : 0);
    Index index = to;
    for (log_->SeekForPrev(wal::LogKey(to)); index >= bounds.first && log_->Valid();
         log_->Prev(), index = index - 1) {
      progress.Add();
      // What is wrong with the log itself has been said.
      if (wal::ParseLogKey(log_->key().ToStringView()) != index) return Stopped(index);
      const StatusOr<wal::EntryView> entry =
          wal::DecodeEntryView(index, log_->value().ToStringView());
      if (!entry.ok()) return Stopped(index);
      const StatusOr<Change> change = ChangeOf(*entry, may_refuse_);
      if (!change.ok()) return Stopped(index);
      // What came before a raise is compacted, and contradicts nothing.
      if (candidates_.contains(change->raises_to)) break;
      may_refuse_ = may_refuse_ || change->ends_auth || change->ends_copy;
      if (!GoBackOver(index, *change)) return;
      if (candidates_.size() > kCandidatesMax) return Stopped(index);
    }
    if (!log_->status().ok()) return Stopped(index);
    findings_->Done(kReplay, "entries " + std::to_string(bounds.first.value()) + " to " +
                                 std::to_string(to.value()) +
                                 ", all that the log still has, are in the state");
  }

 private:
  // From the revisions that there can have been after the entry to those before it; false, and a
  // finding, when there are none.
  bool GoBackOver(Index index, const Change& change) {
    if (change.effect == Effect::kNone) return true;
    std::set<int64_t> before;
    for (const int64_t revision : candidates_) {
      if (change.effect == Effect::kMaybe) before.insert(revision);
      for (size_t back = 0; back < change.revisions_max; ++back) {
        const int64_t explained = revision - static_cast<int64_t>(back);
        if (!Explains(change, explained)) break;
        before.insert(explained - 1);
      }
    }
    if (!before.empty()) {
      candidates_ = std::move(before);
      return true;
    }
    const Place place{.family = kv_->GetName(),
                      .key = change.put.key(),
                      .index = index,
                      .revision = store::Revision{*candidates_.rbegin(), 0}};
    findings_->Problem(NotMadeByLog(place, "the state does not have what this entry put"));
    return false;
  }

  // Whether all that `revision` changed can be the entry's doing.
  bool Explains(const Change& change, int64_t revision) {
    if (revision < 2) return false;
    bool any = false;
    const std::string end = store::RevisionKey({revision + 1, 0});
    for (index_->Seek(store::RevisionKey({revision, 0}));
         index_->Valid() && index_->key().ToStringView() < end; index_->Next()) {
      store::Revision at;
      store::RevisionRecord record;
      // What can't be read contradicts nothing, and has been reported.
      if (!store::DecodeRevisionKey(index_->key().ToStringView(), &at).ok() ||
          !store::DecodeRevisionRecord(index_->key().ToStringView(), index_->value().ToStringView(),
                                       &record)
               .ok()) {
        return true;
      }
      any = true;
      if (!ExplainsOne(change, at, record)) return false;
    }
    return any || !index_->status().ok() || revision <= applied_.compact_revision;
  }

  bool ExplainsOne(const Change& change, store::Revision at, const store::RevisionRecord& record) {
    switch (change.type) {
      case store::CommandType::kPut:
        return at.sub == 0 && !record.tombstone && record.user_key == change.put.key() &&
               HasValue(record.user_key, at, change.put.value());
      case store::CommandType::kDeleteRange:
        return record.tombstone &&
               IsInRange(record.user_key, change.del.key(), change.del.range_end());
      case store::CommandType::kLeaseRevoke:
      case store::CommandType::kLeaseExpire:
        return record.tombstone;
      default:
        return true;  // a transaction may do anything
    }
  }

  bool HasValue(std::string_view user_key, store::Revision at, std::string_view value) {
    rocksdb::PinnableSlice bytes;
    const auto version = store::ReadVersion(engine_->db(), {}, kv_, user_key, at, &bytes);
    return !version.ok() || !*version || (*version)->value == value;
  }

  void Stopped(Index index) {
    findings_->Note(kReplay, {.index = index},
                    "the entries up to this one could not be looked for in the state",
                    "those behind it are there");
  }

  store::Engine* const engine_;
  const store::FamilyHandle kv_;
  const store::AppliedRecord applied_;
  Findings* const findings_;
  std::set<int64_t> candidates_;
  bool may_refuse_ = false;  // see ChangeOf
  std::unique_ptr<rocksdb::Iterator> index_;
  std::unique_ptr<rocksdb::Iterator> log_;
};

}  // namespace

Finding NotMadeByLog(Place place, std::string what) {
  return {kReplay, std::move(place), std::move(what),
          "the state is not what its own log made: replicas differ",
          "compare with another member (raftkv-dump diff); run raftkvctl member heal for the one "
          "that is wrong. If there is no other, keep the directory and restore a backup"};
}

void VerifyWindow(store::Engine* engine, const store::AppliedRecord& applied,
                  const LogBounds& bounds, Findings* findings) {
  if (bounds.first > bounds.last || applied.position.index < bounds.first) return;
  WindowVerifier(engine, applied, findings).Run(bounds);
}

}  // namespace raftkv::tools::dump
