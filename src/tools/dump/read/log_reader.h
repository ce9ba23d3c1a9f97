// Reads raft_log and raft_meta record by record, so that one damaged record does not hide the rest.
// (wal::LogStore::Recover, which a node starts with, stops at the first.)
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <rocksdb/iterator.h>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"
#include "store/records/command.h"
#include "wal/entry_codec.h"

namespace raftkv::tools::dump {

// Holds each record of raft_meta, or the reason why it could not be read.
struct LogMeta {
  StatusOr<HardState> hard_state = Status(Code::kNotFound, "no hard state");
  StatusOr<Membership> membership = Status(Code::kNotFound, "no membership");
  StatusOr<LogPosition> before_first = Status(Code::kNotFound, "no log start");
};
LogMeta ReadLogMeta(store::Engine* engine);

// Holds the first and last index of the log, taken from its keys. If it is empty, first > last.
struct LogBounds {
  Index first;
  Index last;
};
StatusOr<LogBounds> ReadLogBounds(store::Engine* engine, const LogMeta& meta);

// Returns the term of the last entry; nothing if the log is empty or that entry is damaged.
StatusOr<std::optional<Term>> ReadLastTerm(store::Engine* engine, const LogBounds& bounds);

// Holds the record at one index, or describes a run of indexes that have no record.
struct LogRecord {
  Index index;
  Index missing_to = {};      // set: there is no entry from `index` up to and including this
  std::string_view raw = {};  // the record
  StatusOr<wal::EntryView> entry = Status(Code::kNotFound, "missing");
};

// Calls `each` for every entry from `from` to `to` and for every gap, in order. The entry is valid
// only during that call. Returns RocksDB's error, if there is one.
Status ForEachRecord(store::Engine* engine, Index from, Index to,
                     const std::function<void(const LogRecord&)>& each);
// Works like ForEachRecord, but stops when `each` returns false.
Status ForEachRecordWhile(store::Engine* engine, Index from, Index to,
                          const std::function<bool(const LogRecord&)>& each);

// Works like ForEachRecord, but passes over damage and over entries that are no commands.
Status ForEachReadableCommand(store::Engine* engine, Index from, Index to,
                              const std::function<void(Index, const store::Command&)>& each);

}  // namespace raftkv::tools::dump
