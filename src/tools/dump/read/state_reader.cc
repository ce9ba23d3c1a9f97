#include "tools/dump/read/state_reader.h"

#include "common/usage/prefix_end.h"
#include "store/mvcc/whole_records.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

// Calls `each` for every record in `range`, until it returns false.
Status Walk(store::Engine* engine, const DataRange& range, const RecordVisitor& each) {
  const store::FamilyHandle kv = engine->kv();
  const rocksdb::Slice end(range.end);
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  options.iterate_upper_bound = &end;
  store::WholeRecords records(engine->db(), kv.get(), options);
  for (records.Seek(range.from); records.Valid(); records.Next()) {
    if (!each(records.key(), records.value())) break;
  }
  return store::FromRocksDb(records.status(), "reading " + range.name);
}

}  // namespace

StatusOr<store::AppliedRecord> ReadApplied(store::Engine* engine) {
  std::string record;
  const rocksdb::Status status =
      engine->db()->Get(rocksdb::ReadOptions(), engine->kv().get(), store::AppliedKey(), &record);
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, "reading the applied record"));
  return store::DecodeAppliedRecord(record);
}

StatusOr<store::AppliedRecord> ReadAppliedOrInitial(store::Engine* engine) {
  StatusOr<store::AppliedRecord> applied = ReadApplied(engine);
  if (applied.status().code() == Code::kNotFound) return store::AppliedRecord();
  return applied;
}

Status ForEachKvRecord(store::Engine* engine, char kind, const RecordVisitor& each) {
  const std::string from(1, kind);
  return Walk(engine, {from, PrefixEnd(from), "the records of kind '" + from + "'"}, each);
}

DataRange DataRange::StartingWith(const std::string& prefix) {
  const std::string from = store::DataKeysStartingWith(prefix);
  return {from, PrefixEnd(from)};
}

DataRange DataRange::Between(const std::string& from, const std::string& end) {
  return {store::DataPrefix(from),
          end.empty() ? PrefixEnd(store::DataKeysStartingWith("")) : store::DataPrefix(end)};
}

Status ForEachVersion(store::Engine* engine, const DataRange& range,
                      const std::function<bool(const KeyState&)>& each,
                      const std::function<void(const Status&)>& damaged) {
  KeyState state;
  return Walk(engine, range, [&](std::string_view key, std::string_view record) {
    Status status = store::DecodeDataKey(key, &state.key, &state.mod);
    if (status.ok()) status = store::DecodeDataRecord(key, record, &state.record);
    if (status.ok()) return each(state);
    damaged(status);
    return true;
  });
}

Status ForEachKey(store::Engine* engine, const DataRange& range, int64_t revision,
                  const std::function<bool(const KeyState&)>& each,
                  const std::function<void(const Status&)>& damaged) {
  // Versions of one key stand together, newest first: the first one at or below the revision is the
  // key's state, and the rest are history.
  std::string decided;
  KeyState state;
  return Walk(engine, range, [&](std::string_view key, std::string_view record) {
    if (const Status status = store::DecodeDataKey(key, &state.key, &state.mod); !status.ok()) {
      damaged(status);
      return true;
    }
    if (state.mod.main > revision) return true;
    const std::string_view data_prefix = store::DataPrefixOf(key);
    if (data_prefix == decided) return true;
    decided.assign(data_prefix);
    if (const Status status = store::DecodeDataRecord(key, record, &state.record); !status.ok()) {
      damaged(status);
      return true;
    }
    return state.record.tombstone || each(state);
  });
}

StatusOr<uint64_t> CountLiveKeys(store::Engine* engine, int64_t revision,
                                 const std::function<void(const Status&)>& damaged) {
  uint64_t keys = 0;
  Progress progress("counting keys", "keys");
  const auto count = [&](const KeyState&) {
    progress.Set(++keys);
    return true;
  };
  RAFTKV_RETURN_IF_ERROR(ForEachKey(engine, DataRange::StartingWith(""), revision, count, damaged));
  return keys;
}

}  // namespace raftkv::tools::dump
