// Reads what is left of etcd's database and log, as records and entries of raftkv.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/numbers.h>
#include <fmt/core.h>

#include "etcd/buckets.h"
#include "etcd/import.h"
#include "etcd/log_files.h"
#include "store/records/alarm.h"
#include "store/records/auth.h"
#include "store/snapshot/restore.h"
#include "tools/salvage/remains/damaged_file.h"
#include "tools/salvage/remains/etcd_entries.h"
#include "tools/salvage/remains/remains.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

// Turns a bound in etcd's bucket of keys into one in the revision index.
std::string RevisionBound(std::string_view key, const std::string& otherwise) {
  uint64_t main = 0;
  uint64_t sub = 0;
  uint8_t separator = 0;
  if (!ConsumeBigEndian64(&key, &main) || !ConsumeByte(&key, &separator) ||
      !ConsumeBigEndian64(&key, &sub))
    return otherwise;
  const std::string bound =
      store::RevisionKey({static_cast<int64_t>(main), static_cast<uint32_t>(sub)});
  return key.ends_with('\0') ? KeyAfter(bound) : bound;
}

class EtcdStateReader {
 public:
  explicit EtcdStateReader(Remains* out) : out_(out) {
    auto state = std::make_unique<SortedRemains>(out->scratch + "/state");
    state_ = state.get();
    out->states.push_back(std::move(state));
  }

  // `has_log` says whether a log makes up for the database's last transaction.
  Status Read(DamagedFile file, bool has_log) {
    out_->is_etcd = true;
    if (!file) {
      out_->Note("etcd's database, member/snap/db, is missing");
      state_->is_etcd = true;
      state_->AddGap({});
      return Status::Ok();
    }
    const bool ends_in_digest = file->size() % 512 == store::kSha256Bytes;
    etcd::Progress silent;
    RAFTKV_ASSIGN_OR_RETURN(
        database_, etcd::Database::OpenDamaged(
                       std::move(file), [this](const auto& gap) { NoteGap(gap); }, &silent));
    const etcd::Database::Facts& facts = database_->facts();
    RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotHeader header, etcd::HeaderOf(*database_));
    state_->applied = header.applied;
    RAFTKV_RETURN_IF_ERROR(ReadOtherRecords());
    RAFTKV_RETURN_IF_ERROR(ReadVersions());
    if (database_->is_own()) {
      out_->is_etcd = false;
      out_->history.cluster = header.cluster;
    } else {
      SettleApplied();
    }
    const bool lacks_index = has_log && facts.applied_index.none() && state_->applied.revision > 1;
    out_->is_applied_current = state_->has_applied = !lacks_meta_bucket_ && !lacks_index;
    state_->has_checksums = facts.has_digest;
    if (!facts.has_digest && ends_in_digest && !has_log) {
      state_->caveat = out_->path +
                       " does not have the SHA-256 at its end, and its values have no checksums: "
                       "any of them may be damaged";
    } else if (!facts.has_digest) {
      out_->Note(
          "etcd's database has no checksums, so a changed byte within a value is noticed only by "
          "comparison with another copy");
      if (!has_log && database_->bolt().lacks_meta())
        out_->end_doubt = "the database may be one transaction old";
    }
    if (facts.revision > 1) out_->secret = facts.secret;
    return Status::Ok();
  }

 private:
  void NoteGap(const etcd::BoltReader::Gap& gap) {
    if (noted_.insert(gap.why).second) out_->Note(gap.why);
    constexpr std::pair<std::string_view, char> kKinds[] = {{etcd::kKeyBucket, store::kDataKind},
                                                            {etcd::kLeaseBucket, store::kLeaseKind},
                                                            {etcd::kAuthBucket, store::kAuthKind},
                                                            {etcd::kRolesBucket, store::kRoleKind},
                                                            {etcd::kUsersBucket, store::kUserKind}};
    for (const auto& [bucket, kind] : kKinds) {
      if (gap.bucket == bucket) state_->AddGap(KeySpan::OfKind(kind));
    }
    if (gap.bucket == etcd::kMetaBucket) lacks_meta_bucket_ = true;
    if (gap.bucket == etcd::kOwnBucket)
      own_gaps_.Add({gap.from, gap.to.empty() ? kEndOfKeys : gap.to});
    if (gap.bucket != etcd::kKeyBucket) return;
    const KeySpan all = KeySpan::OfKind(store::kRevisionKind);
    state_->AddGap({RevisionBound(gap.from, all.from), RevisionBound(gap.to, all.to)});
    if (gap.to.empty()) state_->has_open_end = true;
  }

  Status ReadOtherRecords() {
    if (database_->is_own()) {
      for (const char kind : {store::kDataKind, store::kRevisionKind})
        own_gaps_.Remove(KeySpan::OfKind(kind));
      for (const KeySpan& gap : own_gaps_.spans()) state_->AddGap(gap);
    }
    RAFTKV_RETURN_IF_ERROR(etcd::ForEachUnversionedRecord(
        *database_, [this](std::string_view key, std::string_view record) {
          const bool is_made_up = key == store::AuthKey() && state_->gaps.Contains(key);
          return is_made_up ? Status::Ok() : state_->Add({key, record});
        }));
    const auto add_alarm = [this](const etcd::BoltReader::Record& record) {
      etcdserverpb::AlarmMember alarm;
      RAFTKV_RETURN_IF_ERROR(
          database_->Parse({.value = record.key, .offset = record.offset}, "an alarm", &alarm));
      const std::string key =
          store::AlarmKey(NodeId(alarm.memberid()), static_cast<uint8_t>(alarm.alarm()));
      return state_->Add({key, store::EncodeEmptyRecord(key)});
    };
    RAFTKV_RETURN_IF_ERROR(database_->bolt().ForEach(etcd::kAlarmBucket, add_alarm));
    return database_->bolt().ForEach(
        etcd::kMembersBucket, [this](const etcd::BoltReader::Record& record) {
          if (uint64_t id = 0; absl::SimpleHexAtoi(std::string(record.key), &id))
            out_->etcd_members.emplace(id);
          return Status::Ok();
        });
  }

  Status ReadVersions() {
    RAFTKV_RETURN_IF_ERROR(database_->ForEachVersion(
        [this](const etcd::Version* version) { return Add(*version, Trust::kCurrent); }));
    if (!state_->HasGapIn(store::kRevisionKind)) return Status::Ok();
    // The leaves below a damaged branch are intact, and a free page may be an old copy of a damaged leaf.
    return database_->ForEachVersionInAnyLeaf([this](const etcd::Version* version) {
      if (!state_->gaps.Contains(store::RevisionKey(version->revision))) return Status::Ok();
      state_->applied.revision = std::max(state_->applied.revision, version->revision.main);
      return Add(*version, Trust::kMaybeStale);
    });
  }

  Status Add(const etcd::Version& version, Trust trust) {
    progress_.Add();
    const mvccpb::KeyValue& kv = version.kv;
    std::string key = store::DataKey(kv.key(), version.revision);
    store::EncodeDataRecord(
        key, version.revision.main,
        {version.is_deletion, kv.create_revision(), kv.version(), kv.lease(), kv.value()},
        &record_);
    RAFTKV_RETURN_IF_ERROR(
        state_->Add({key, record_, version.has_zero_sector ? Trust::kMaybeDamaged : trust}));
    // An entry in the index would say that the next change is known, but the next leaf may be lost.
    if (trust != Trust::kCurrent && version.is_last_in_leaf && version.revision.sub > 0)
      return Status::Ok();
    key = store::RevisionKey(version.revision);
    store::EncodeRevisionRecord(key, version.revision, {version.is_deletion, {}, kv.key()},
                                &record_);
    return state_->Add({key, record_, trust});
  }

  // etcd does not store these counts, so they were taken from what is readable.
  void SettleApplied() {
    state_->is_etcd = true;
    store::AppliedRecord& applied = state_->applied;
    applied.position = {database_->facts().applied_index, store::kRestoredPosition.term};
    applied.leases_granted = kUnknownCount;
    if (state_->HasGapIn(store::kLeaseKind)) applied.leases = kUnknownCount;
    if (state_->HasGapIn(store::kAuthKind)) applied.auth_revision = kUnknownCount;
  }

  Remains* const out_;
  SortedRemains* state_;
  std::unique_ptr<etcd::Database> database_;
  std::set<std::string> noted_;
  KeySpans own_gaps_;
  bool lacks_meta_bucket_ = false;
  std::string record_;
  Progress progress_{"reading etcd's database", "versions"};
};

class EtcdLogReader {
 public:
  explicit EtcdLogReader(Remains* out) : out_(out), log_(&out->log) {}

  Status Read(const std::string& directory) {
    const Status status = etcd::ScanDamagedLog(
        directory, [this](const auto& record) { return Take(record); },
        [this](const std::string& damage) {
          out_->Note(damage);
          out_->end_doubt = damage;
          lacks_writes_ = true;
        });
    if (status.code() == Code::kNotFound) {
      out_->end_doubt = status.message();
      return Status::Ok();
    }
    if (!log_->first().none()) {
      log_->cut = std::max(log_->cut, log_->first() - 1);
      out_->secret = digest_.Digest();
    }
    return status;
  }

 private:
  Status Take(const etcd::pb::WalRecord& record) {
    using Record = etcd::pb::WalRecord;
    const std::string& data = record.data();
    if (etcd::pb::Entry entry; record.type() == Record::ENTRY && entry.ParseFromString(data))
      return TakeEntry(entry);
    if (etcd::pb::WalMetadata ids; record.type() == Record::METADATA && ids.ParseFromString(data)) {
      out_->history.cluster = ClusterId(ids.cluster());
      out_->node = NodeId(ids.member());
      out_->etcd_members.insert(out_->node);
    } else if (etcd::pb::HardState state;
               record.type() == Record::STATE && state.ParseFromString(data)) {
      if (std::exchange(lacks_writes_, false)) log_->ResumeIn(Term(state.term()), log_->commit);
      log_->commit = Index(state.commit());
    } else if (etcd::pb::WalSnapshot snapshot;
               record.type() == Record::SNAPSHOT && snapshot.ParseFromString(data)) {
      // A snapshot from the leader replaces the entries before it.
      const Index index(snapshot.index());
      if (index > log_->commit && log_->TermAt(index) != Term(snapshot.term()))
        log_->Drop(log_->commit + 1, kEndOfLog);
      // Only a restore makes one in term 1. Its keys are not from the log.
      if (snapshot.term() == 1) log_->Drop(Index(), log_->cut = index);
    }
    return Status::Ok();
  }

  Status TakeEntry(const etcd::pb::Entry& entry) {
    progress_.Add();
    const LogPosition position{Index(entry.index()), Term(entry.term())};
    if (position.index <= log_->commit && position.index <= log_->last().index) return Status::Ok();
    if (std::exchange(lacks_writes_, false)) log_->ResumeIn(position.term, log_->commit);
    out_->end_doubt.clear();
    digest_.Update(std::string_view(entry.data()).substr(0, 256));
    log_->Drop(position.index, kEndOfLog);
    const TranslatedEntry own = TranslateEtcdEntry(entry, /*keeps_passwords=*/true);
    if (own.payload != kUnknownEtcdRequest) return log_->Add(position, own.kind, own.payload);
    out_->end_doubt = fmt::format("entry {} is {}", entry.index(), kUnknownEtcdRequest);
    out_->Note(out_->end_doubt);
    return Status::Ok();
  }

  Remains* const out_;
  LogRemains* const log_;
  bool lacks_writes_ = false;
  store::Sha256 digest_;
  Progress progress_{"reading etcd's log", "entries"};
};

}  // namespace

Status ReadEtcdFileRemains(Remains* remains) {
  RAFTKV_ASSIGN_OR_RETURN(DamagedFile file, etcd::InputFile::Open(remains->path));
  return EtcdStateReader(remains).Read(std::move(file), /*has_log=*/false);
}

Status ReadEtcdDirectoryRemains(Remains* remains) {
  const std::string snap = remains->path + "/member/snap";
  RAFTKV_ASSIGN_OR_RETURN(const DamagedFile lock, OpenDamagedFile(snap + "/db"));
  if (lock && !lock->LockAgainstWriter())
    return {Code::kFailedPrecondition, "etcd is running on " + remains->path + "; stop it first"};
  RAFTKV_RETURN_IF_ERROR(EtcdLogReader(remains).Read(remains->path + "/member/wal"));
  const auto read = [remains](const std::string& path) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(DamagedFile file, OpenDamagedFile(path));
    return EtcdStateReader(remains).Read(std::move(file), /*has_log=*/true);
  };
  const auto applied = [remains] { return remains->states.front()->applied.position.index; };
  RAFTKV_RETURN_IF_ERROR(read(snap + "/db"));
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(snap, error)) {
    // A database that the member had received from the leader, but not yet put in place.
    const std::string name = entry.path().filename();
    uint64_t index = 0;
    if (!name.ends_with(".snap.db") ||
        !absl::SimpleHexAtoi(name.substr(0, name.find('.')), &index) || Index(index) <= applied()) {
      continue;
    }
    remains->states.clear();
    RAFTKV_RETURN_IF_ERROR(read(entry.path()));
  }
  LogRemains& log = remains->log;
  if (remains->end_doubt.empty() && applied() > std::max(log.last().index, log.commit)) {
    remains->end_doubt = "etcd's log ends before its database does";
  }
  if (remains->end_doubt.empty() && !log.TermAt(applied()).none())
    log.commit = std::max(log.commit, applied());
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
