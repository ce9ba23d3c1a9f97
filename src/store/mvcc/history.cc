#include "store/mvcc/history.h"

#include <string>
#include <utility>

#include <rocksdb/options.h>

#include "common/mutation.h"
#include "store/engine/iterator.h"
#include "store/files/rocksdb_status.h"
#include "store/mvcc/key_cursor.h"
#include "store/mvcc/versions_ahead.h"
#include "store/records/value_record.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {
namespace {

// Returns whether there is a record under `key`.
StatusOr<bool> GetRecord(rocksdb::DB* db, const rocksdb::ReadOptions& options,
                         const FamilyHandle& kv, const std::string& key,
                         rocksdb::PinnableSlice* bytes) {
  bytes->Reset();  // a database that is open only for reading does not do that itself
  const rocksdb::Status status = db->Get(options, kv.get(), key, bytes);
  if (status.IsNotFound()) return false;
  // RocksDB says OK and gives nothing when the table that may have it is not open.
  if (status.IsIncomplete() || (status.ok() && bytes->empty())) {
    return Status(Code::kUnavailable, "the version is not in memory");
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read a version"));
  return true;
}

}  // namespace

void HeldHistory::KeepAfter(int64_t served, Time now) {
  static constexpr std::chrono::minutes kViewAgeMax{5};
  const std::lock_guard lock(mutex_);
  served_ = served;
  now_ = now;
  std::erase_if(views_, [&](const View& view) {
    return view.last <= served || now - view.taken >= kViewAgeMax;
  });
}

int64_t HeldHistory::oldest() const {
  const std::lock_guard lock(mutex_);
  return views_.empty() ? INT64_MAX : views_.front().first;
}

void HeldHistory::Release() {
  const std::lock_guard lock(mutex_);
  views_.clear();
}

void HeldHistory::BeforeCompaction(rocksdb::DB* db, const FamilyHandle& kv, int64_t first,
                                   int64_t last) {
  constexpr size_t kViewsMax = 256;
  const std::lock_guard lock(mutex_);
  if (last <= served_) return;
  if (views_.size() == kViewsMax) views_.erase(views_.begin());
  views_.push_back(View{kv, std::make_shared<rocksdb::ManagedSnapshot>(db), first, last, now_});
}

std::optional<HeldHistory::View> HeldHistory::Find(int64_t revision) const {
  const std::lock_guard lock(mutex_);
  for (const View& view : views_) {
    if (view.first <= revision && revision <= view.last) return view;
  }
  return std::nullopt;
}

StatusOr<std::optional<KeyVersion>> ReadVersion(rocksdb::DB* db,
                                                const rocksdb::ReadOptions& options,
                                                const FamilyHandle& kv, std::string_view key,
                                                Revision revision, rocksdb::PinnableSlice* bytes,
                                                size_t likely_bytes) {
  const std::string data_key = DataKey(key, revision);
  bool exists = false;
  // The record of a value that is kept apart holds the whole version.
  if (likely_bytes >= kApartValueBytes) {
    RAFTKV_ASSIGN_OR_RETURN(exists, GetRecord(db, options, kv, ValueKeyOf(data_key), bytes));
  }
  if (!exists) {
    RAFTKV_ASSIGN_OR_RETURN(exists, GetRecord(db, options, kv, data_key, bytes));
  }
  if (!exists) return std::optional<KeyVersion>();
  KeyVersion version{.key = key};
  RAFTKV_RETURN_IF_ERROR(DecodeVersion(data_key, bytes->ToStringView(), revision, &version));
  if (const size_t apart_bytes = std::exchange(version.apart_bytes, 0); apart_bytes != 0) {
    RAFTKV_ASSIGN_OR_RETURN(exists, GetRecord(db, options, kv, ValueKeyOf(data_key), bytes));
    if (!exists) {
      // A compaction may have removed both records since the first was read.
      RAFTKV_ASSIGN_OR_RETURN(exists, GetRecord(db, options, kv, data_key, bytes));
      if (exists) return ErrValueMissing(data_key);
      return std::optional<KeyVersion>();
    }
    RAFTKV_ASSIGN_OR_RETURN(version.value,
                            DecodeApartValue(data_key, bytes->ToStringView(), apart_bytes));
  }
  return std::optional(version);
}

StatusOr<std::vector<CountChange>> ReadCountChanges(rocksdb::DB* db, const FamilyHandle& kv,
                                                    int64_t after, int64_t to, MvccView* view) {
  constexpr size_t kBytesMax = 16 << 20;
  const BoundedIterator it(db, kv.get(), RevisionKey({to + 1, 0}));
  std::vector<CountChange> changes;
  size_t bytes = 0;
  for (it->Seek(RevisionKey({after + 1, 0})); it->Valid(); it->Next()) {
    const std::string_view key = it->key().ToStringView();
    Revision revision;
    RevisionRecord record;
    RAFTKV_RETURN_IF_ERROR(view->AddWork(0));
    RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(key, &revision));
    RAFTKV_RETURN_IF_ERROR(DecodeRevisionRecord(key, it->value().ToStringView(), &record));
    if (!record.tombstone && !record.previous.none()) continue;
    bytes += sizeof(CountChange) + record.user_key.size();
    if (bytes > kBytesMax) return Status(Code::kResourceExhausted, "too many changes");
    changes.push_back({revision.main, std::string(record.user_key), record.tombstone ? -1 : 1});
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the revision index"));
  return changes;
}

StatusOr<std::shared_ptr<const Changes>> ReadHistory(rocksdb::DB* db, const FamilyHandle& kv,
                                                     const rocksdb::Snapshot* snapshot,
                                                     const HistoryRequest& request, int64_t to) {
  const BoundedIterator it(db, kv.get(), RevisionKey({to + 1, 0}), snapshot);
  rocksdb::ReadOptions point;
  point.snapshot = snapshot;
  point.prefix_same_as_start = true;
  rocksdb::PinnableSlice bytes;
  std::unique_ptr<rocksdb::Iterator> versions;
  VersionsAhead* const ahead = request.ahead.get();
  if (ahead != nullptr) ahead->Begin(request.from, to);

  auto changes = std::make_shared<Changes>(request.from, to, 4096);
  changes->has_replaced = true;
  size_t entries = 0;
  size_t value_bytes = 0;  // of the last put
  int64_t revision_read = request.from;
  for (it->Seek(RevisionKey({request.from, request.from_sub})); it->Valid();
       it->Next(), ++entries) {
    const std::string_view key = it->key().ToStringView();
    Revision revision;
    RevisionRecord record;
    RAFTKV_RETURN_IF_ERROR(DecodeRevisionKey(key, &revision));
    RAFTKV_RETURN_IF_ERROR(DecodeRevisionRecord(key, it->value().ToStringView(), &record));
    const bool full = entries >= request.entries_max || changes->bytes() >= request.bytes_max;
    if (full && Mutated(Mutation::kRevisionSplit)) {
      changes->last = revision_read;
      return std::shared_ptr<const Changes>(std::move(changes));
    }
    if (full && (revision.main != revision_read || (request.may_split_revision && entries > 0))) {
      changes->last = revision.main - 1;
      if (revision.main == revision_read) changes->next_sub = revision.sub;
      return std::shared_ptr<const Changes>(std::move(changes));
    }
    revision_read = revision.main;
    const Wanted wanted = request.wanted(record.user_key);
    if (wanted == Wanted::kNothing) continue;
    // The index says all that there is to know about a deletion.
    std::optional<KeyVersion> version =
        KeyVersion{.key = record.user_key, .mod = revision, .tombstone = true, .value = {}};
    const KeyVersion* const known =
        ahead != nullptr ? ahead->Find(record.user_key, revision) : nullptr;
    if (known != nullptr) {
      version = *known;
    } else if (!record.tombstone) {
      RAFTKV_ASSIGN_OR_RETURN(
          version, ReadVersion(db, point, kv, record.user_key, revision, &bytes, value_bytes));
    }
    if (!version) {
      return Status(Code::kCorruption, "kv: the revision index names a version of key \"" +
                                           Printable(record.user_key) + "\" at revision " +
                                           std::to_string(revision.main) + " that is not there");
    }
    Change& change = changes->list.emplace_back(Change{changes->Keep(*version), record.previous});
    if (!record.tombstone) value_bytes = change.version.value.size();
    if (record.previous.none()) continue;
    if (wanted == Wanted::kChangeAndReplaced) {
      // A compaction at the first revision may have removed the versions that it replaced.
      const KeyVersion* const kept = ahead != nullptr && revision.main > request.from
                                         ? ahead->Find(record.user_key, record.previous)
                                         : nullptr;
      if (kept != nullptr) {
        version = *kept;
      } else {
        RAFTKV_ASSIGN_OR_RETURN(version, ReadVersion(db, point, kv, record.user_key,
                                                     record.previous, &bytes, value_bytes));
      }
      if (version && !version->tombstone) change.replaced = changes->Keep(*version);
    }
    if (ahead != nullptr && known == nullptr &&
        ahead->IsWorthReading(change.version, record.previous)) {
      if (versions == nullptr) versions = OpenIterator(db, kv.get(), point);
      ahead->Read(versions.get(), change.version, record.previous);
    }
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read the revision index"));
  return std::shared_ptr<const Changes>(std::move(changes));
}

}  // namespace raftkv::store
