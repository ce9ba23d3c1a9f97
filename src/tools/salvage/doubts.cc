#include "tools/salvage/doubts.h"

#include <cstring>

#include "store/engine/iterator.h"
#include "store/files/open_database.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kNotingDoubts[] = "noting which keys are in doubt";

KeyDoubt DecodeDoubt(std::string_view bytes) {
  KeyDoubt doubt;
  std::memcpy(&doubt, bytes.data(), std::min(sizeof(doubt), bytes.size()));
  return doubt;
}

}  // namespace

StatusOr<KeyDoubt> Doubts::Of(std::string_view key) const {
  if (!db_) return KeyDoubt();
  std::string bytes;
  const rocksdb::Status status = db_->Get({}, key, &bytes);
  if (!status.IsNotFound()) RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, kNotingDoubts));
  return DecodeDoubt(bytes);
}

Status Doubts::Set(std::string_view key, const KeyDoubt& doubt) {
  if (!db_) {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.avoid_flush_during_shutdown = true;
    options.allow_fallocate = false;
    options.write_buffer_size = 8 << 20;
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
        rocksdb::DB::Open(options, path_, store::OpenInto(&db_)), kNotingDoubts));
  }
  has_unsure_keys_ = has_unsure_keys_ || doubt.unsure_to != 0;
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return store::FromRocksDb(
      db_->Put(options, key, {reinterpret_cast<const char*>(&doubt), sizeof(doubt)}),
      kNotingDoubts);
}

Status Doubts::ForEach(
    std::string_view from,
    const std::function<StatusOr<bool>(std::string_view, const KeyDoubt&)>& visit) const {
  if (!db_) return Status::Ok();
  const auto it = store::OpenIterator(db_.get(), db_->DefaultColumnFamily());
  for (it->Seek(from); it->Valid(); it->Next()) {
    RAFTKV_ASSIGN_OR_RETURN(const bool goes_on, visit(it->key().ToStringView(),
                                                      DecodeDoubt(it->value().ToStringView())));
    if (!goes_on) break;
  }
  return store::FromRocksDb(it->status(), kNotingDoubts);
}

int64_t Doubts::UnsureTo(const KeySpan& keys) const {
  int64_t revision = 0;
  for (const RangeDoubt& range : ranges) {
    if (range.keys.Overlaps(keys)) revision = std::max(revision, range.unsure_to);
  }
  return revision;
}

KeySpan VersionsOf(std::string_view key) {
  return {store::DataPrefix(key), store::DataPrefix(KeyAfter(key))};
}

}  // namespace raftkv::tools::dump
