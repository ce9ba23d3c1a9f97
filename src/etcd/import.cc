#include "etcd/import.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "common/coding.h"
#include "etcd/accounts.h"
#include "etcd/buckets.h"
#include "etcd/record_sorter.h"
#include "store/records/auth.h"
#include "store/records/lease.h"
#include "store/records/member.h"
#include "store/records/record_kinds.h"
#include "store/records/times.h"

namespace raftkv::etcd {
namespace {

using TakeChunk = std::function<Status(std::string_view)>;

// Packs ascending records into the chunks of a snapshot, so that they pass the checks of a restore.
class ChunkPacker {
 public:
  ChunkPacker(uint64_t id, TakeChunk take) : id_(id), take_(std::move(take)) {}

  Status Begin(const store::SnapshotHeader& header) {
    return Emit(store::ChunkKind::kHeader, store::EncodeSnapshotHeader(header));
  }

  Status Add(std::string_view key, std::string_view record) {
    AppendLengthPrefixed(&body_, key);
    AppendLengthPrefixed(&body_, record);
    ++records_;
    return body_.size() < store::kSnapshotChunkBytes ? Status::Ok() : EmitRecords();
  }

  Status Finish() {
    if (!body_.empty()) RAFTKV_RETURN_IF_ERROR(EmitRecords());
    return Emit(store::ChunkKind::kTrailer,
                store::EncodeSnapshotTrailer({chunks_, records_, digest_.Digest()}));
  }

 private:
  Status EmitRecords() {
    RAFTKV_RETURN_IF_ERROR(Emit(store::ChunkKind::kRecords, body_));
    body_.clear();
    return Status::Ok();
  }

  Status Emit(store::ChunkKind kind, std::string_view body) {
    const std::string chunk = store::EncodeChunk(id_, chunks_++, kind, body);
    digest_.Update(chunk);
    return take_(chunk);
  }

  const uint64_t id_;
  const TakeChunk take_;
  std::string body_;
  uint64_t chunks_ = 0;
  uint64_t records_ = 0;
  store::Sha256 digest_;
};

// Each user and each role needs an auth revision at which it was added.
uint64_t AuthRevisionOf(const Accounts& accounts) {
  return std::max<uint64_t>(accounts.revision, accounts.users.size() + accounts.roles.size() + 1);
}

// Returns whether a record of kOwnBucket still holds after etcd has had the file. Times don't,
// because nothing says when etcd made its revisions, or whether it made any.
bool OutlastsEtcd(std::string_view key) {
  const store::RecordKind* const kind = store::FindRecordKind(key);
  return kind == nullptr || (kind->on_restore == store::OnRestore::kKeep &&
                             kind->letter != store::kLeaseKind && kind->letter != store::kTimeKind);
}

Status VisitAccounts(const Database& database, const RecordVisitor& visit) {
  RAFTKV_ASSIGN_OR_RETURN(const Accounts accounts, ReadAccounts(database));
  const auto add = [&](const std::string& key, const google::protobuf::MessageLite& message) {
    return visit(key, store::EncodeAuthRecord(key, message));
  };
  rights::Head head;
  head.set_enabled(accounts.is_enabled);
  head.set_revision(AuthRevisionOf(accounts));
  // It must be the same on all members that restore this file.
  if (accounts.is_enabled) head.set_token_key(database.facts().secret);
  if (head.revision() > 1) RAFTKV_RETURN_IF_ERROR(add(store::AuthKey(), head));
  for (const auto& [name, role] : accounts.roles) {
    RAFTKV_RETURN_IF_ERROR(add(store::RoleKey(name), role));
  }
  uint64_t credential = 1;
  for (auto [name, user] : accounts.users) {
    user.set_credential(++credential);
    RAFTKV_RETURN_IF_ERROR(add(store::UserKey(name), user));
  }
  return Status::Ok();
}

Status VisitOwnRecords(const Database& database, const RecordVisitor& visit) {
  if (!database.facts().own_applied) return Status::Ok();
  return database.bolt().ForEach(kOwnBucket, [&](const BoltReader::Record& own) {
    const char kind = own.key.front();
    if (kind <= store::kAppliedKind || IsInKeyBucket(kind)) return Status::Ok();
    if (!database.is_own() && !OutlastsEtcd(own.key)) return Status::Ok();
    // The compaction counts as finished, so nothing would remove these later.
    if (own.key > store::CalendarKey() &&
        own.key < store::TimesKey(database.facts().compact_revision)) {
      return Status::Ok();
    }
    return visit(own.key, own.value);
  });
}

Status VisitLeases(const Database& database, const RecordVisitor& visit) {
  return database.ForEachLease([&](const pb::Lease& found) {
    const int64_t ttl_s = std::min(found.ttl(), store::kLeaseTtlMaxS);
    const store::Lease lease{found.id(), ttl_s,
                             std::clamp<int64_t>(found.remaining_ttl(), 0, ttl_s),
                             store::kRestoredPosition.index};
    const std::string key = store::LeaseKey(lease.id);
    return visit(key, store::EncodeLeaseRecord(key, lease));
  });
}

// etcd has the history in the order of revisions, and raftkv in the order of keys. So this sorts
// where each version is, then reads the versions in that order, and sorts all other records meanwhile.
class Importer {
 public:
  Importer(const Database* database, const std::string& scratch, Progress* progress)
      : database_(database),
        progress_(progress),
        places_(scratch + "/versions"),
        others_(scratch + "/others") {}

  Status Run(const TakeChunk& take) {
    RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotHeader header, HeaderOf(*database_));
    ChunkPacker out(header.id, take);
    RAFTKV_RETURN_IF_ERROR(out.Begin(header));
    RAFTKV_RETURN_IF_ERROR(
        out.Add(store::AppliedKey(), store::EncodeAppliedRecord(header.applied)));
    const auto keep = [this](std::string_view key, std::string_view record) {
      if (key.front() > store::kDataKind) return others_.Add(key, record);
      before_versions_.emplace(key, record);
      return Status::Ok();
    };
    RAFTKV_RETURN_IF_ERROR(ForEachUnversionedRecord(*database_, keep));
    RAFTKV_RETURN_IF_ERROR(SortPlaces());
    for (const auto& [key, record] : before_versions_) RAFTKV_RETURN_IF_ERROR(out.Add(key, record));
    RAFTKV_RETURN_IF_ERROR(WriteVersions(&out));
    progress_->Begin("writing the index of revisions", database_->facts().versions);
    const auto write = [&](std::string_view key, std::string_view record) {
      RAFTKV_RETURN_IF_ERROR(out.Add(key, record));
      return progress_->Add(1);
    };
    RAFTKV_RETURN_IF_ERROR(others_.ForEach(write));
    return out.Finish();
  }

 private:
  // A version whose entry in the revision index waits for the version before it.
  struct Newer {
    std::string key;
    store::Revision revision;
    store::DataRecord record;  // without the value
  };

  Status SortPlaces() {
    progress_->Begin("sorting the keys", database_->facts().versions);
    return database_->ForEachVersion([this](const Version* version) {
      std::string place;
      AppendVarint(&place, version->offset);
      AppendVarint(&place, version->is_deletion ? 0 : version->bytes);
      RAFTKV_RETURN_IF_ERROR(
          places_.Add(store::DataKey(version->kv.key(), version->revision), place));
      return progress_->Add(1);
    });
  }

  Status WriteVersions(ChunkPacker* out) {
    progress_->Begin("writing the keys", database_->facts().versions);
    const auto write = [&](std::string_view data_key, std::string_view place) {
      RAFTKV_RETURN_IF_ERROR(WriteVersion(data_key, place, out));
      return progress_->Add(1);
    };
    RAFTKV_RETURN_IF_ERROR(places_.ForEach(write));
    return IndexNewer(nullptr);
  }

  // The versions of a key come newest first. What an interrupted compaction has left is dropped.
  Status WriteVersion(std::string_view data_key, std::string_view place, ChunkPacker* out) {
    const int64_t compacted = database_->facts().compact_revision;
    Newer version;
    RAFTKV_RETURN_IF_ERROR(store::DecodeDataKey(data_key, &version.key, &version.revision));
    const bool is_newest = version.key != last_key_;
    if (!is_newest && last_revision_ <= compacted) return Status::Ok();
    last_key_ = version.key;
    last_revision_ = version.revision.main;
    uint64_t offset = 0;
    uint64_t bytes = 0;
    ConsumeVarint(&place, &offset);
    ConsumeVarint(&place, &bytes);
    version.record.tombstone = bytes == 0;
    if (bytes != 0) {
      RAFTKV_RETURN_IF_ERROR(database_->ReadAgain(offset, bytes, &kv_));
      version.record = {false, kv_.create_revision(), kv_.version(), kv_.lease(), kv_.value()};
    }
    RAFTKV_RETURN_IF_ERROR(IndexNewer(is_newest || bytes == 0 ? nullptr : &version));
    if (version.record.tombstone && version.revision.main < compacted) return Status::Ok();
    if (is_newest && version.record.lease != 0) {
      const std::string key = store::LeaseAttachmentKey(version.record.lease, version.key);
      RAFTKV_RETURN_IF_ERROR(others_.Add(key, store::EncodeEmptyRecord(key)));
    }
    store::EncodeDataRecord(data_key, version.revision.main, version.record, &record_);
    version.record.value = {};
    newer_ = std::move(version);
    return out->Add(data_key, record_);
  }

  // `replaced` is the value that the newer version has replaced, or null if the key had none.
  Status IndexNewer(const Newer* replaced) {
    if (!newer_) return Status::Ok();
    const Newer newer = *std::exchange(newer_, std::nullopt);
    if (newer.revision.main > database_->facts().compact_revision && !Follows(newer, replaced)) {
      return database_->file().Damaged("the version of key \"" + store::Printable(newer.key) +
                                       "\" before revision " + std::to_string(newer.revision.main) +
                                       " is missing or wrong");
    }
    const std::string key = store::RevisionKey(newer.revision);
    const store::Revision previous = replaced != nullptr ? replaced->revision : store::Revision();
    std::string record;
    store::EncodeRevisionRecord(key, newer.revision, {newer.record.tombstone, previous, newer.key},
                                &record);
    return others_.Add(key, record);
  }

  static bool Follows(const Newer& newer, const Newer* replaced) {
    if (newer.record.tombstone) return replaced != nullptr;
    if (replaced == nullptr) {
      return newer.record.version == 1 && newer.record.create_revision == newer.revision.main;
    }
    return newer.record.version == replaced->record.version + 1 &&
           newer.record.create_revision == replaced->record.create_revision;
  }

  const Database* const database_;
  Progress* const progress_;
  RecordSorter places_;
  RecordSorter others_;  // the records that come after the versions
  std::map<std::string, std::string> before_versions_;
  std::string last_key_;
  int64_t last_revision_ = 0;
  std::optional<Newer> newer_;
  mvccpb::KeyValue kv_;  // scratch
  std::string record_;   // scratch
};

store::SnapshotFileInfo InfoOf(const Database& database, const store::SnapshotCheck& check) {
  return {check.header(), check.records(), check.keys(), database.facts().file_bytes,
          database.facts().digest};
}

// The checks of a snapshot don't know which file they are about.
Status NameTheFile(const Database& database, const Status& status) {
  return status.code() == Code::kInvalidArgument ? database.file().Damaged(status.message())
                                                 : status;
}

}  // namespace

StatusOr<store::SnapshotHeader> HeaderOf(const Database& database) {
  const Database::Facts& facts = database.facts();
  store::SnapshotHeader header;
  header.id = 1;
  store::AppliedRecord& applied = header.applied;
  applied = facts.own_applied.value_or(store::AppliedRecord());
  applied.revision = facts.revision;
  applied.compact_revision = facts.compact_revision;
  applied.compacted_to = facts.compact_revision;
  applied.layout = store::ValueLayout::kInline;
  if (database.is_own()) {
    header.cluster = facts.own_cluster;
    RAFTKV_RETURN_IF_ERROR(database.bolt().ForEach(kOwnBucket, [&](const BoltReader::Record& own) {
      if (own.key != store::ConfigKey()) return Status::Ok();
      RAFTKV_ASSIGN_OR_RETURN(header.membership, store::DecodeConfigRecord(own.value));
      return Status::Ok();
    }));
    return header;
  }
  RAFTKV_ASSIGN_OR_RETURN(const Accounts accounts, ReadAccounts(database));
  applied.position = store::kRestoredPosition;
  // The changes of the compact revision may all be gone.
  applied.bumped_to = facts.revision == facts.compact_revision ? facts.revision : 0;
  applied.leases = facts.leases;
  applied.leases_granted = std::max(applied.leases_granted, facts.leases);
  applied.auth_revision = AuthRevisionOf(accounts);
  applied.awaits_raise = false;
  return header;
}

Status ForEachUnversionedRecord(const Database& database, const RecordVisitor& visit) {
  RAFTKV_RETURN_IF_ERROR(VisitOwnRecords(database, visit));
  if (database.is_own()) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(VisitAccounts(database, visit));
  return VisitLeases(database, visit);
}

StatusOr<store::SnapshotFileInfo> ReadInto(const Database& database, store::SnapshotSink* sink,
                                           Progress* progress) {
  const Status status =
      Importer(&database, sink->directory(), progress).Run([sink](std::string_view chunk) {
        return sink->Add(chunk);
      });
  RAFTKV_RETURN_IF_ERROR(NameTheFile(database, status));
  return InfoOf(database, sink->check());
}

StatusOr<store::SnapshotFileInfo> Import(const Database& database,
                                         const store::RestoreOptions& options, Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotHeader header, HeaderOf(database));
  store::SnapshotFileInfo info;
  RAFTKV_RETURN_IF_ERROR(
      store::RestoreChunks(header.applied, options, [&](store::SnapshotSink* sink) {
        RAFTKV_ASSIGN_OR_RETURN(info, ReadInto(database, sink, progress));
        return Status::Ok();
      }));
  return info;
}

StatusOr<store::SnapshotFileInfo> Examine(const Database& database, const std::string& scratch,
                                          Progress* progress) {
  store::SnapshotCheck check(std::nullopt);
  const Status status =
      Importer(&database, scratch, progress).Run([&check](std::string_view chunk) {
        return check.Add(chunk, {});
      });
  RAFTKV_RETURN_IF_ERROR(NameTheFile(database, status));
  RAFTKV_RETURN_IF_ERROR(check.Finish());
  return InfoOf(database, check);
}

StatusOr<store::SnapshotFileInfo> ReadOwnBackup(const std::string& path,
                                                store::SnapshotSink* sink) {
  RAFTKV_ASSIGN_OR_RETURN(const FileKind kind, KindOfFile(path));
  if (kind == FileKind::kRaftkvBackup) return store::ReadSnapshotFile(path, sink);
  Progress silent;
  RAFTKV_ASSIGN_OR_RETURN(const auto database, OpenDatabase(path, DigestRule::kRequired, &silent));
  if (!database->is_own()) return InvalidArgument(path + " is a snapshot of etcd, not of raftkv");
  return ReadInto(*database, sink, &silent);
}

}  // namespace raftkv::etcd
