#include "store/mvcc/mvcc_view.h"

#include <rocksdb/options.h>
#include <rocksdb/version.h>

#include "common/check.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/engine/iterator.h"
#include "store/mvcc/key_cursor.h"
#include "store/records/value_record.h"

namespace raftkv::store {
namespace {

// With the prefix extractor (kv_prefix.h) a seek may skip memtables and files whose bloom filter
// says that they hold no version of the key. Without one these options mean nothing.
rocksdb::ReadOptions PointOptions() {
  rocksdb::ReadOptions options;
  options.total_order_seek = false;
  options.prefix_same_as_start = true;
  return options;
}

// What is neither in a memtable nor in the block cache fails the read (Status::Incomplete), and so
// does a key whose many removed versions no compaction of RocksDB has dropped yet.
rocksdb::ReadOptions InMemoryPointOptions() {
  constexpr uint64_t kRemovedVersionsMax = 64;
  rocksdb::ReadOptions options = PointOptions();
  options.read_tier = rocksdb::kBlockCacheTier;
  options.max_skippable_internal_keys = kRemovedVersionsMax;
  return options;
}

}  // namespace

KeyRange KeyRange::Of(std::string_view key, std::string_view range_end) {
  // gRPC can't tell an empty end from none, so etcd writes "to the end" as one zero byte.
  const bool unbounded = range_end == std::string_view("\0", 1);
  return {key, unbounded ? std::string_view() : range_end, range_end.empty(), unbounded};
}

MvccView MvccView::ForKey(rocksdb::DB* db, FamilyHandle kv) {
  MvccView view(db, std::move(kv));
  view.PointIterator();
  return view;
}

MvccView MvccView::ForKeyInMemory(rocksdb::DB* db, FamilyHandle kv) {
  MvccView view(db, std::move(kv));
  view.in_memory_ = true;
  view.PointIterator();
  return view;
}

MvccView MvccView::ForAll(rocksdb::DB* db, FamilyHandle kv, const KeyCounts* counts) {
  MvccView view(db, std::move(kv));
  view.counts_ = counts;
  view.snapshot_ = std::make_unique<rocksdb::ManagedSnapshot>(db);
  return view;
}

MvccView MvccView::ForBulk(rocksdb::DB* db, FamilyHandle kv) {
  MvccView view = ForAll(db, std::move(kv));
  view.bulk_ = true;
  return view;
}

MvccView MvccView::ForApply(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay,
                            const NewestVersions* newest) {
  return MvccView(db, std::move(kv), overlay, newest);
}

// A scan crosses prefixes, which only total order gets right.
rocksdb::ReadOptions MvccView::ScanOptions() const {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
#if ROCKSDB_MAJOR >= 9
  // This would plan reads by the upper bound, which changes between seeks.
  options.auto_readahead_size = false;
#endif
  if (snapshot_) options.snapshot = snapshot_->snapshot();
  if (bulk_) {
    options.fill_cache = false;
    options.readahead_size = 2 << 20;
  }
  return options;
}

rocksdb::Iterator* MvccView::PointIterator() {
  if (!point_) {
    rocksdb::ReadOptions options = in_memory_ ? InMemoryPointOptions() : PointOptions();
    if (!in_memory_) options.max_skippable_internal_keys = kRemovedRunMax;
    if (snapshot_) options.snapshot = snapshot_->snapshot();
    // A write looks for the version that it replaces, which nobody will want again. The index on the
    // way there is worth caching only if many writes must look.
    if (newest_ != nullptr && newest_->mostly_finds()) options.fill_cache = false;
    point_ = OpenIterator(db_, kv_.get(), options);
  }
  return point_.get();
}

rocksdb::Iterator* MvccView::ScanIterator() {
  if (!scan_) {
    RAFTKV_CHECK(snapshot_ || overlay_ != nullptr, "a view for one key was asked for a range");
    rocksdb::ReadOptions options = ScanOptions();
    bound_ = std::make_unique<Bound>();
    BoundScans(std::string(1, kDataKind + 1));
    options.iterate_upper_bound = &bound_->slice;
    options.max_skippable_internal_keys = kRemovedRunMax;
    scan_ = OpenIterator(db_, kv_.get(), options);
  }
  return scan_.get();
}

// It needs no bound, because it is moved only to values that exist.
rocksdb::Iterator* MvccView::ValueIterator() {
  if (!scan_) return PointIterator();
  // A list of more than the cache holds would push out everything else, and then its own beginning.
  constexpr size_t kLargeScanBytes = 64 << 10;
  if (work_.bytes >= kLargeScanBytes && !std::exchange(is_large_, true) && IsCacheFull()) {
    fills_cache_ = false;
    values_.reset();
  }
  if (!values_) {
    rocksdb::ReadOptions options = ScanOptions();
    options.fill_cache = options.fill_cache && fills_cache_;
    values_ = OpenIterator(db_, kv_.get(), options);
  }
  return values_.get();
}

bool MvccView::IsCacheFull() const {
  uint64_t used = 0;
  uint64_t capacity = 0;
  return db_->GetIntProperty(kv_.get(), rocksdb::DB::Properties::kBlockCacheUsage, &used) &&
         db_->GetIntProperty(kv_.get(), rocksdb::DB::Properties::kBlockCacheCapacity, &capacity) &&
         used >= capacity / 10 * 9;
}

// Without a bound, a seek or step would go on over all removed records behind the range, until it
// finds one that exists. RocksDB lets the bound change before each seek.
void MvccView::BoundScans(std::string end) {
  bound_->bytes = std::move(end);
  bound_->slice = bound_->bytes;
}

Status MvccView::AddWork(size_t bytes, size_t keys) {
  work_.keys += keys;
  work_.bytes += bytes;
  if (may_go_on_ == nullptr || !*may_go_on_ || (*may_go_on_)(work_)) return Status::Ok();
  return ErrReadCancelled();
}

Status MvccView::Get(std::string_view key, int64_t at, std::optional<KeyVersion>* found) {
  RAFTKV_RETURN_IF_ERROR(Find(key, at, found));
  return *found ? LoadValue(&**found) : Status::Ok();
}

Status MvccView::LoadValue(KeyVersion* version) {
  if (version->apart_bytes == 0) return Status::Ok();
  target_.clear();
  AppendDataPrefix(&target_, version->key);
  AppendInvertedRevision(&target_, version->mod);
  target_.front() = kValueKind;
  // The kernel caches blob files. Keeping a range's values here too would cost the first list more
  // than it saves the second.
  if (scan_ && version->apart_bytes >= kLargeValueBytes && std::exchange(fills_cache_, false)) {
    values_.reset();
  }
  rocksdb::Iterator* const it = ValueIterator();
  const auto is_found = [&] { return it->Valid() && it->key() == target_; };
  // Values are in the order of their stubs. A step is cheaper than a seek, but loads what it finds.
  const bool is_next = std::exchange(stubs_passed_, 0) == 1 && it == values_.get() && it->Valid();
  if (is_next) it->Next();
  if (!is_next || !is_found()) it->Seek(target_);
  if (!is_found()) {
    missed_ = in_memory_ && it->status().IsIncomplete();
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(it->status(), "kv: read a value"));
    return ErrValueMissing(DataKeyOf(target_));
  }
  target_.front() = kDataKind;
  RAFTKV_ASSIGN_OR_RETURN(
      version->value, DecodeApartValue(target_, it->value().ToStringView(), version->apart_bytes));
  work_.bytes += std::exchange(version->apart_bytes, 0);
  return Status::Ok();
}

// Works like Get, but does not load a value that is kept apart.
Status MvccView::Find(std::string_view key, int64_t at, std::optional<KeyVersion>* found) {
  found->reset();
  if (overlay_ != nullptr) {
    const Overlay::Versions* versions = overlay_->Find(key);
    if (const KeyVersion* version = versions ? versions->At(at) : nullptr) {
      if (!version->tombstone) *found = *version;
      return Status::Ok();
    }
  }
  target_.clear();
  AppendDataPrefix(&target_, key);
  AppendInvertedRevision(&target_, LastOf(at));
  rocksdb::Iterator* it = PointIterator();
  it->Seek(target_);
  if (!it->Valid()) {
    const rocksdb::Status status = it->status();
    missed_ = in_memory_ && status.IsIncomplete();
    // It has passed many removed versions of the key. A compaction removes the oldest first, so
    // there is none behind them.
    if (!in_memory_ && status.IsIncomplete()) return Status::Ok();
    return FromRocksDb(status, "kv: read a key");
  }
  missed_ = false;
  if (it->key().size() != target_.size() || !it->key().starts_with(DataPrefixOf(target_))) {
    return Status::Ok();
  }
  KeyVersion version;
  RAFTKV_RETURN_IF_ERROR(DecodeVersionAt(*it, DataKeyRevision(it->key().ToStringView()), &version));
  version.key = key;
  if (!version.tombstone) *found = version;
  return Status::Ok();
}

Status MvccView::GetWithoutValue(std::string_view key, int64_t at,
                                 std::optional<KeyVersion>* found) {
  // What the overlay has of a key is newer still, and Find looks there first.
  KeyVersion version;
  if (newest_ == nullptr || overlay_->Find(key) != nullptr || !newest_->Find(key, &version) ||
      version.mod.main > at) {
    return Find(key, at, found);
  }
  found->reset();
  if (!version.tombstone) *found = version;
  return Status::Ok();
}

Status MvccView::Scan(const KeyRange& range, int64_t at, Values values, const Visitor& visit) {
  if (values == Values::kSkip) return ScanKeys(range, at, visit);
  Status loaded = Status::Ok();
  RAFTKV_RETURN_IF_ERROR(ScanKeys(range, at, [&](KeyVersion version) {
    loaded = LoadValue(&version);
    return loaded.ok() && visit(version);
  }));
  return loaded;
}

Status MvccView::ScanKeys(const KeyRange& range, int64_t at, const Visitor& visit) {
  if (range.single) {
    std::optional<KeyVersion> version;
    RAFTKV_RETURN_IF_ERROR(Find(range.key, at, &version));
    if (!version) return Status::Ok();
    visit(*version);
    return AddWork(version->value.size());
  }
  if (!range.unbounded && range.key >= range.end) return Status::Ok();
  if (overlay_ != nullptr && !overlay_->versions().empty()) return ScanMerged(range, at, visit);
  Cursor cursor(this, range, at);
  for (bool found = false;;) {
    RAFTKV_RETURN_IF_ERROR(cursor.Next(&found));
    if (!found || !visit(cursor.version())) return Status::Ok();
  }
}

Status MvccView::ScanMerged(const KeyRange& range, int64_t at, const Visitor& visit) {
  Cursor cursor(this, range, at);
  bool stored = false;  // the cursor is at a key
  RAFTKV_RETURN_IF_ERROR(cursor.Next(&stored));
  auto written = overlay_->versions().lower_bound(range.key);
  const auto written_end =
      range.unbounded ? overlay_->versions().end() : overlay_->versions().lower_bound(range.end);
  while (stored || written != written_end) {
    if (written == written_end || (stored && cursor.version().key < written->first)) {
      if (!visit(cursor.version())) return Status::Ok();
      RAFTKV_RETURN_IF_ERROR(cursor.Next(&stored));
      continue;
    }
    const bool same_key = stored && cursor.version().key == written->first;
    const KeyVersion* version = written->second.At(at);
    // A version of this batch hides every stored one; if all of them are too new, none does.
    if (version == nullptr && same_key) version = &cursor.version();
    if (version != nullptr && !version->tombstone && !visit(*version)) return Status::Ok();
    if (same_key) RAFTKV_RETURN_IF_ERROR(cursor.Next(&stored));
    ++written;
  }
  return Status::Ok();
}

}  // namespace raftkv::store
