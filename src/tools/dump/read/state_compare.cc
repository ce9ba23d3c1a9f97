#include "tools/dump/read/state_compare.h"

#include <memory>
#include <utility>

#include "store/engine/kv_kinds.h"
#include "store/mvcc/whole_records.h"
#include "store/records/record_frame.h"

namespace raftkv::tools::dump {
namespace {

// The records of one kind, in key order.
class Records {
 public:
  Records(store::Engine* engine, char kind) : kind_(kind), kv_(engine->kv()) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.readahead_size = 2 << 20;
    it_ = std::make_unique<store::WholeRecords>(engine->db(), kv_.get(), options);
    it_->Seek(std::string(1, kind));
  }

  bool Valid() const { return it_->Valid() && it_->key()[0] == kind_; }
  void Next() { it_->Next(); }
  std::string_view key() const { return it_->key(); }
  std::string_view value() const { return it_->value(); }
  Status status() const { return store::FromRocksDb(it_->status(), "reading the applied state"); }

 private:
  const char kind_;
  const store::FamilyHandle kv_;
  std::unique_ptr<store::WholeRecords> it_;
};

// Those versions of the keys that can be read at a revision from `floor` to `revision`.
class Versions {
 public:
  Versions(store::Engine* engine, int64_t floor, int64_t revision)
      : floor_(floor), revision_(revision), records_(engine, store::kDataKind) {
    SkipToVisible();
  }

  bool Valid() const { return records_.Valid(); }
  void Next() {
    records_.Next();
    SkipToVisible();
  }
  std::string_view key() const { return floor_key_.empty() ? records_.key() : floor_key_; }
  // The checksum covers the key.
  std::string_view value() const {
    return records_.value().substr(floor_key_.empty() ? 0 : store::kRecordHeaderBytes);
  }
  Status status() const { return records_.status(); }

 private:
  void SkipToVisible() {
    while (records_.Valid() && !IsVisible()) records_.Next();
  }

  // Asked once for each, in order.
  bool IsVisible() {
    const std::string_view key = records_.key();
    floor_key_.clear();
    // What is no version is shown, so that it is compared byte by byte.
    std::string user_key;
    store::Revision revision;
    if (!store::DecodeDataKey(key, &user_key, &revision).ok()) return true;
    if (revision.main > revision_) return false;
    if (revision.main > floor_) return true;
    // At the floor the newest version stands, and a deletion is as good as nothing.
    const std::string_view prefix = store::DataPrefixOf(key);
    if (prefix == at_floor_) return false;
    at_floor_.assign(prefix);
    store::DataRecord record;
    if (!store::DecodeDataRecord(key, records_.value(), &record).ok()) return true;
    floor_key_ = store::DataKey(user_key, {revision.main, 0});
    return !record.tombstone;
  }

  const int64_t floor_;
  const int64_t revision_;
  std::string at_floor_;  // prefix of the key whose version at the floor was met
  // Set for that version: its key without the place within its transaction. A migration changes that
  // place if other changes of the transaction are compacted.
  std::string floor_key_;
  Records records_;
};

// The keys that exist at the newest revision.
class NewestKeys {
 public:
  explicit NewestKeys(store::Engine* engine) : records_(engine, store::kDataKind) { SkipToLive(); }

  bool Valid() const { return damage_.ok() && records_.Valid(); }
  void Next() {
    records_.Next();
    SkipToLive();
  }
  std::string_view key() const { return key_; }
  std::pair<std::string_view, int64_t> value() const { return {record_.value, record_.lease}; }
  Status status() const { return damage_.ok() ? records_.status() : damage_; }

 private:
  void SkipToLive() {
    for (std::string key; records_.Valid(); records_.Next()) {
      store::Revision revision;
      damage_ = store::DecodeDataKey(records_.key(), &key, &revision);
      if (!damage_.ok()) return;
      if (key == key_) continue;  // an older version
      key_ = key;
      damage_ = store::DecodeDataRecord(records_.key(), records_.value(), &record_);
      if (!damage_.ok() || !record_.tombstone) return;
    }
  }

  Records records_;
  std::string key_;
  store::DataRecord record_;
  Status damage_;
};

template <typename Side>
StatusOr<uint64_t> Merge(Side a, Side b, const OnDifference& on_difference) {
  for (uint64_t compared = 0;; ++compared) {
    // An end that comes of an error would make all the rest look like a difference.
    RAFTKV_RETURN_IF_ERROR(a.status());
    RAFTKV_RETURN_IF_ERROR(b.status());
    if (!a.Valid() && !b.Valid()) return compared;
    // Below 0: only a has it; above 0: only b.
    const int order = !b.Valid() ? -1 : !a.Valid() ? 1 : a.key().compare(b.key());
    if (order != 0) {
      on_difference({std::string(order < 0 ? a.key() : b.key()), order < 0, order > 0});
    } else if (a.value() != b.value()) {
      on_difference({std::string(a.key()), true, true});
    }
    if (order <= 0) a.Next();
    if (order >= 0) b.Next();
  }
}

}  // namespace

StatusOr<uint64_t> CompareVersions(store::Engine* a, store::Engine* b, int64_t floor,
                                   int64_t revision, const OnDifference& on_difference) {
  return Merge(Versions(a, floor, revision), Versions(b, floor, revision), on_difference);
}

StatusOr<uint64_t> CompareNewest(store::Engine* a, store::Engine* b,
                                 const OnDifference& on_difference) {
  return Merge(NewestKeys(a), NewestKeys(b), on_difference);
}

StatusOr<uint64_t> CompareRecords(store::Engine* a, store::Engine* b, char kind,
                                  const OnDifference& on_difference) {
  return Merge(Records(a, kind), Records(b, kind), on_difference);
}

}  // namespace raftkv::tools::dump
