#include "store/mvcc/mvcc_view.h"

#include <rocksdb/options.h>
#include <rocksdb/version.h>

#include "common/check.h"
#include "store/engine/engine.h"
#include "store/engine/engine_options.h"
#include "store/engine/iterator.h"
#include "store/live/merged_scan.h"
#include "store/mvcc/history.h"
#include "store/mvcc/key_cursor.h"
#include "store/mvcc/sliced_versions.h"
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

MvccView MvccView::ForKey(rocksdb::DB* db, FamilyHandle kv, bool caches_blocks) {
  MvccView view(db, std::move(kv));
  view.fills_cache_ = caches_blocks;
  view.PointIterator();
  return view;
}

MvccView MvccView::ForKeyInMemory(rocksdb::DB* db, FamilyHandle kv) {
  MvccView view(db, std::move(kv));
  view.in_memory_ = true;
  view.PointIterator();
  return view;
}

MvccView MvccView::ForAll(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live) {
  MvccView view(db, std::move(kv), /*overlay=*/nullptr, live);
  view.snapshot_ = std::make_unique<rocksdb::ManagedSnapshot>(db);
  return view;
}

MvccView MvccView::ForWarmUp(rocksdb::DB* db, FamilyHandle kv, LiveIndex* live) {
  MvccView view(db, std::move(kv), /*overlay=*/nullptr, live);
  view.caches_blocks_ = false;
  // Releasing a snapshot makes RocksDB rewrite tables, which a mere start should not cause.
  view.PointIterator();
  view.ScanIterator();
  return view;
}

MvccView MvccView::ForBulk(rocksdb::DB* db, FamilyHandle kv, size_t readahead_bytes) {
  MvccView view = ForAll(db, std::move(kv));
  view.readahead_bytes_ = readahead_bytes;
  view.caches_blocks_ = false;
  return view;
}

MvccView MvccView::ForApply(rocksdb::DB* db, FamilyHandle kv, const Overlay* overlay,
                            LiveIndex* live) {
  return MvccView(db, std::move(kv), overlay, live);
}

void MvccView::Include(const SlicedVersions* sliced) {
  sliced_ = sliced;
  StopCaching();
}

void MvccView::StopCaching() {
  fills_index_ = false;
  if (std::exchange(caches_blocks_, false)) scan_.reset();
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
  options.fill_cache = caches_blocks_;
  options.readahead_size = readahead_bytes_;
  return options;
}

rocksdb::Iterator* MvccView::PointIterator() {
  if (!point_) {
    rocksdb::ReadOptions options = in_memory_ ? InMemoryPointOptions() : PointOptions();
    if (!in_memory_) options.max_skippable_internal_keys = kRemovedRunMax;
    if (snapshot_) options.snapshot = snapshot_->snapshot();
    options.fill_cache = fills_cache_ || has_scanned_;
    // A write looks for the version that it replaces, which nobody will want again. The index on the
    // way there is worth caching only if many writes must look.
    if (overlay_ != nullptr && live_->mostly_finds()) options.fill_cache = false;
    point_ = OpenIterator(db_, kv_.get(), options);
  }
  return point_.get();
}

rocksdb::Iterator* MvccView::ScanIterator() {
  if (!scan_) {
    const bool is_for_warm_up = !caches_blocks_;
    RAFTKV_CHECK(snapshot_ || live_ != nullptr || is_for_warm_up,
                 "a view for one key was asked for a range");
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
  if (!has_scanned_) return PointIterator();
  // A list of more than the cache holds would push out everything else, and then its own beginning.
  constexpr size_t kLargeScanBytes = 64 << 10;
  if (work_.bytes >= kLargeScanBytes && !std::exchange(is_large_, true) && IsCacheFull()) {
    fills_cache_ = false;
    values_.reset();
  }
  if (!values_) {
    rocksdb::ReadOptions options = ScanOptions();
    options.fill_cache = options.fill_cache && fills_cache_;
    constexpr uint64_t kStepsPerSeek = 16;
    options.max_skippable_internal_keys = kStepsPerSeek;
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

Status MvccView::ScanVersions(const KeyRange& range, int64_t at, const Visitor& visit) {
  rocksdb::Iterator* const it = ScanIterator();
  BoundScans(range.unbounded ? std::string(1, kDataKind + 1) : DataPrefix(range.end));
  std::string key;
  for (std::string from = DataPrefix(range.key);;) {
    for (it->Seek(from); it->Valid(); it->Next()) {
      Revision revision;
      KeyVersion version;
      RAFTKV_RETURN_IF_ERROR(DecodeDataKey(it->key().ToStringView(), &key, &revision));
      RAFTKV_RETURN_IF_ERROR(DecodeVersionAt(*it, revision, &version));
      version.key = key;
      if (revision.main <= at && !visit(version)) return Status::Ok();
      RAFTKV_RETURN_IF_ERROR(AddWork(it->value().size()));
    }
    if (!it->status().IsIncomplete()) return FromRocksDb(it->status(), "kv: scan");
    // RocksDB has given up in a run of removed records.
    RAFTKV_RETURN_IF_ERROR(
        FromRocksDb(it->GetProperty("rocksdb.iterator.internal-key", &from), "kv: scan"));
    RAFTKV_RETURN_IF_ERROR(AddWork(/*bytes=*/0, kRemovedRunMax));
  }
}

Status MvccView::AddWork(size_t bytes, size_t keys) {
  work_.keys += keys;
  work_.bytes += bytes;
  if (may_go_on_ == nullptr || !*may_go_on_ || (*may_go_on_)(work_)) return Status::Ok();
  return ErrReadCancelled();
}

Status MvccView::Get(std::string_view key, int64_t at, std::optional<KeyVersion>* found) {
  RAFTKV_RETURN_IF_ERROR(Find(key, at, Values::kLoad, found));
  return *found ? LoadValue(&**found) : Status::Ok();
}

Status MvccView::LoadValue(KeyVersion* version) {
  if (version->apart_bytes == 0) return Status::Ok();
  if (sliced_ != nullptr && sliced_->LoadValue(version, &value_)) return Status::Ok();
  bool is_loaded = false;
  if (version->apart_bytes >= kApartValueBytes) {
    RAFTKV_ASSIGN_OR_RETURN(is_loaded, SeekValue(version));
  }
  if (!is_loaded) RAFTKV_RETURN_IF_ERROR(GetValue(version));
  work_.bytes += std::exchange(version->apart_bytes, 0);
  if (live_ != nullptr && scanned_at_ != 0) live_->LearnValue(*version, scanned_at_);
  return Status::Ok();
}

// Loads a value that is kept apart. Returns false if it is not.
StatusOr<bool> MvccView::SeekValue(KeyVersion* version) {
  target_.clear();
  AppendDataPrefix(&target_, version->key);
  AppendInvertedRevision(&target_, version->mod);
  target_.front() = kValueKind;
  // The kernel caches blob files. Keeping a range's values here too would cost the first list more
  // than it saves the second.
  if (has_scanned_ && version->apart_bytes >= kLargeValueBytes &&
      std::exchange(fills_cache_, false)) {
    values_.reset();
  }
  rocksdb::Iterator* const it = ValueIterator();
  sought_.clear();
  // Values are in the order of their stubs. A step is cheapest, but loads what it finds.
  const bool is_next = std::exchange(stubs_passed_, 0) == 1 && it == values_.get();
  rocksdb::Status status;
  std::optional<std::string_view> record;
  if (is_next || !snapshot_) {
    const auto is_found = [&] { return it->Valid() && it->key() == target_; };
    if (is_next && it->Valid()) it->Next();
    if (!is_next || !is_found()) it->Seek(target_);
    if (is_found()) record = it->value().ToStringView();
    status = it->status();
  } else {
    // Unlike a seek, this ends at the first table that has the value.
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_->snapshot();
    options.fill_cache = caches_blocks_ && fills_cache_;
    status = db_->Get(options, kv_.get(), target_, &value_);
    if (status.ok()) record = value_;
  }
  if (!record) {
    missed_ = in_memory_ && status.IsIncomplete();
    if (live_ != nullptr) return false;  // it does not tell where a value is
    if (missed_ || !(status.IsIncomplete() || status.IsNotFound())) {
      RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "kv: read a value"));
    }
    return ErrValueMissing(DataKeyOf(target_));
  }
  target_.front() = kDataKind;
  RAFTKV_ASSIGN_OR_RETURN(version->value, DecodeApartValue(target_, *record, version->apart_bytes));
  return true;
}

Status MvccView::GetValue(KeyVersion* version) {
  rocksdb::ReadOptions options;
  if (snapshot_) options.snapshot = snapshot_->snapshot();
  rocksdb::PinnableSlice bytes;
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<KeyVersion> whole,
                          ReadVersion(db_, options, kv_, version->key, version->mod, &bytes));
  if (!whole || whole->value.size() != version->apart_bytes) {
    return ErrValueMissing(DataKey(version->key, version->mod));
  }
  version->value = value_.assign(whole->value);
  return Status::Ok();
}

// Works like Get, but `found` may lack the value.
Status MvccView::Find(std::string_view key, int64_t at, Values values,
                      std::optional<KeyVersion>* found) {
  const Overlay::Versions* versions = overlay_ != nullptr ? overlay_->Find(key) : nullptr;
  const KeyVersion* version = versions ? versions->At(at) : nullptr;
  if (version == nullptr) return FindStored(key, at, values, found);
  found->reset();
  if (!version->tombstone) *found = *version;
  return Status::Ok();
}

Status MvccView::FindStored(std::string_view key, int64_t at, Values values,
                            std::optional<KeyVersion>* found) {
  if (sliced_ != nullptr && (*found = sliced_->Find(key, at, &value_))) {
    if ((*found)->tombstone) found->reset();
    return Status::Ok();
  }
  std::string* const value = values == Values::kSkip ? nullptr : &value_;
  if (live_ != nullptr && live_->Find(key, at, found, value)) return Status::Ok();
  return FindOnDisk(key, at, found);
}

Status MvccView::FindOnDisk(std::string_view key, int64_t at, std::optional<KeyVersion>* found) {
  found->reset();
  target_.clear();
  AppendDataPrefix(&target_, key);
  AppendInvertedRevision(&target_, LastOf(at));
  rocksdb::Iterator* it = PointIterator();
  // A transaction mostly writes the key that it has just compared, so one seek serves both.
  if (target_ != sought_) it->Seek(target_);
  if (overlay_ != nullptr) sought_ = target_;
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
  return Find(key, at, Values::kSkip, found);
}

Status MvccView::Scan(const KeyRange& range, int64_t at, Values values, const Visitor& visit) {
  if (values != Values::kLoad) return ScanKeys(range, at, values, visit);
  Status loaded = Status::Ok();
  RAFTKV_RETURN_IF_ERROR(ScanKeys(range, at, values, [&](const KeyVersion& found) {
    if (found.apart_bytes == 0) return visit(found);
    KeyVersion version = found;
    loaded = LoadValue(&version);
    return loaded.ok() && visit(version);
  }));
  return loaded;
}

Status MvccView::ScanKeys(const KeyRange& range, int64_t at, Values values, const Visitor& visit) {
  if (range.single) {
    std::optional<KeyVersion> version;
    RAFTKV_RETURN_IF_ERROR(Find(range.key, at, values, &version));
    if (!version) return Status::Ok();
    visit(*version);
    return AddWork(version->value.size());
  }
  if (!range.unbounded && range.key >= range.end) return Status::Ok();
  has_scanned_ = true;
  scanned_at_ = at;
  stubs_passed_ += 2;
  Status status = overlay_ != nullptr && !overlay_->versions().empty()
                      ? ScanMerged(range, at, values, visit)
                      : ScanBelowOverlay(range, at, values, visit);
  scanned_at_ = 0;
  return status;
}

Status MvccView::ScanMerged(const KeyRange& range, int64_t at, Values values,
                            const Visitor& visit) {
  auto written = overlay_->versions().lower_bound(range.key);
  const auto last = overlay_->versions().end();
  const auto next_written = [&] {
    // A version of this batch hides every stored one; if all of them are too new, none does.
    const KeyVersion* version = nullptr;
    while (version == nullptr && written != last && IsBelowEnd(written->first, range.end)) {
      version = (written++)->second.At(at);
    }
    return version;
  };
  const auto scan_older = [&](const Visitor& to) {
    return ScanBelowOverlay(range, at, values, to);
  };
  return MergedScan(next_written, scan_older, visit);
}

Status MvccView::ScanBelowOverlay(const KeyRange& range, int64_t at, Values values,
                                  const Visitor& visit) {
  const auto scan_stored = [&](const Visitor& to) {
    return Cursor(this, at, values, to).Run(range.key, range.end);
  };
  if (sliced_ == nullptr) return scan_stored(visit);
  SlicedVersions::Reader sliced(*sliced_, range.key, range.end, at);
  return MergedScan([&] { return sliced.Next(); }, scan_stored, visit);
}

StatusOr<std::optional<std::string>> MvccView::CountKnown(const KeyRange& range, int64_t at,
                                                          int64_t* count) {
  if (!IsBelowEnd(range.key, range.end)) return std::optional<std::string>();
  if (live_ == nullptr || sliced_ != nullptr) return std::optional<std::string>(range.key);
  std::optional<std::string> rest = live_->Count(range.key, range.end, at, count);
  if (overlay_ == nullptr || rest == range.key) return rest;
  const std::string_view end = rest ? *rest : range.end;
  const Overlay::Map& written = overlay_->versions();
  for (auto it = written.lower_bound(range.key); it != written.end() && IsBelowEnd(it->first, end);
       ++it) {
    const KeyVersion* const version = it->second.At(at);
    if (version == nullptr) continue;
    std::optional<KeyVersion> stored;
    RAFTKV_RETURN_IF_ERROR(FindStored(it->first, at, Values::kSkip, &stored));
    *count += (version->tombstone ? 0 : 1) - (stored ? 1 : 0);
  }
  return rest;
}

}  // namespace raftkv::store
