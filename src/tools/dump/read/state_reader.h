// Reads the applied state of the kv column family record by record.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "store/records/mvcc.h"

namespace raftkv::tools::dump {

// Returns the applied record in the directory. A read-only engine sees the last flushed one,
// because kv is written without the WAL. Returns kNotFound if nothing was ever flushed.
StatusOr<store::AppliedRecord> ReadApplied(store::Engine* engine);
// Works like ReadApplied, but returns the record of an empty store if nothing was flushed.
StatusOr<store::AppliedRecord> ReadAppliedOrInitial(store::Engine* engine);

using RecordVisitor = std::function<bool(std::string_view key, std::string_view record)>;

// Calls `each` with every key of `kind` (store/engine/kv_kinds.h) and its record, in order, until
// it returns false. The views are valid only during that call. Returns RocksDB's error, if there is
// one.
Status ForEachKvRecord(store::Engine* engine, char kind, const RecordVisitor& each);

// Selects the data keys (store/records/mvcc.h) from `from` up to but not including `end`.
struct DataRange {
  std::string from;
  std::string end;
  std::string name = "the keys";  // for an error

  static DataRange StartingWith(const std::string& prefix);
  // Returns the range of the user keys from `from` up to but not including `end`. An empty `end`
  // means no upper bound.
  static DataRange Between(const std::string& from, const std::string& end);
};

// Holds a version of a key. It points into memory that is valid only during the callback.
struct KeyState {
  std::string key;
  store::Revision mod;
  store::DataRecord record;
};

// Calls `each` for every version of every key, tombstones too, in the order of keys, newest first,
// until it returns false. Calls `damaged` for every record that can't be decoded. Returns
// RocksDB's error, if there is one.
Status ForEachVersion(store::Engine* engine, const DataRange& range,
                      const std::function<bool(const KeyState&)>& each,
                      const std::function<void(const Status&)>& damaged);

// Calls `each` for every key as it exists at `revision`, in key order, until it returns false, and
// `damaged` for every record that can't be decoded. A damaged version hides its key, because
// showing an older version in its place would be wrong.
Status ForEachKey(store::Engine* engine, const DataRange& range, int64_t revision,
                  const std::function<bool(const KeyState&)>& each,
                  const std::function<void(const Status&)>& damaged);

// Counts the keys that ForEachKey would visit.
StatusOr<uint64_t> CountLiveKeys(store::Engine* engine, int64_t revision,
                                 const std::function<void(const Status&)>& damaged);

}  // namespace raftkv::tools::dump
