#include "tools/salvage/remains/node_log.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/core.h>

#include "common/sealed_record.h"
#include "store/files/engine_files.h"
#include "tools/dump/read/wal_records.h"
#include "tools/salvage/remains/chunked_file.h"
#include "tools/support/progress.h"
#include "wal/entry_codec.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

// The WAL has numbers for column families, which RocksDB gives out as Engine::Bootstrap makes them.
constexpr uint32_t kRaftMetaId = 1;
constexpr uint32_t kRaftLogId = 2;

class NodeLogReader {
 public:
  NodeLogReader(TableRemains* meta, TableRemains* entries, NodeLog* out)
      : meta_(meta),
        entries_(entries),
        meta_flushed_(meta->flushed()),
        log_flushed_(entries->flushed()),
        out_(out) {}

  Status ReadTables() {
    out_->is_meta_current = meta_->gaps.empty();
    RAFTKV_RETURN_IF_ERROR(meta_->Read({})->ForEach([this](const FoundRecord& record) {
      TakeMeta(record.key, record.value);
      return Status::Ok();
    }));
    if (!entries_->gaps.empty()) {
      out_->last_unreadable =
          wal::ParseLogKey(entries_->gaps.spans().back().to.substr(0, wal::kLogKeyBytes))
              .value_or(Index());
    }
    return entries_->Read({wal::LogKey(out_->log.cut + 1)})
        ->ForEach([this](const FoundRecord& record) {
          const Index index = wal::ParseLogKey(record.key).value_or(Index());
          if (record.trust == Trust::kCurrent) return TakeEntry(index, record.value);
          if (!std::exchange(has_dropped_, true)) {
            out_->notes.push_back(fmt::format(
                "a newer log entry {} may have been in a damaged table", index.value()));
          }
          return Status::Ok();
        });
  }

  Status ReadWal(const store::WalFile& file) {
    out_->newest_wal = file.number;
    is_new_file_ = true;
    return ReadChunkedFile(
        file.path, [this](std::string_view batch) { return TakeBatch(batch); },
        [&](uint64_t offset) {
          const std::string name = std::filesystem::path(file.path).filename();
          if (out_->torn_end.empty()) out_->torn_end = fmt::format("{} at offset {}", name, offset);
        });
  }

 private:
  Status TakeBatch(std::string_view bytes) {
    const WalRecord record = ReadBatch(bytes);
    if (!record.status.ok() || record.sequence < sequence_) return Status::Ok();
    const uint64_t before = std::exchange(sequence_, record.sequence);
    if (!out_->torn_end.empty()) {
      damage_after_ = std::max(before, log_flushed_);
      out_->notes.push_back("the WAL is damaged (" + std::exchange(out_->torn_end, "") + ")");
      lacks_writes_ = sequence_ > log_flushed_ + 1;
      out_->is_meta_current = false;
    }
    for (const WalUpdate& update : record.updates) {
      const bool is_put = update.kind == WalUpdateKind::kPut;
      if (update.family == kRaftMetaId && is_put &&
          (sequence_ > meta_flushed_ || out_->Meta(update.key).empty())) {
        TakeMeta(update.key, update.value);
      }
      // What the tables have, an older WAL file is needed for only where they are damaged.
      if (update.family != kRaftLogId ||
          (sequence_ <= log_flushed_ && !entries_->gaps.Contains(update.key)))
        continue;
      const Index index = wal::ParseLogKey(update.key).value_or(Index());
      if (is_put) RAFTKV_RETURN_IF_ERROR(TakeEntry(index, update.value));
      if (update.kind == WalUpdateKind::kDelete) out_->log.Drop(index, index);
    }
    return Status::Ok();
  }

  void TakeMeta(std::string_view name, std::string_view record) {
    if (!OpenSealed(name, record)) {
      out_->is_meta_current = false;
      return;
    }
    out_->meta[std::string(name)] = record;
    if (name == wal::kLogStartKey) {
      if (const auto start = wal::DecodeLogStart(record); start.ok()) out_->log.cut = start->index;
    } else if (const auto state = wal::DecodeHardState(record); state.ok()) {
      if (lacks_writes_) Resume(state->term);
      out_->log.commit = state->commit;
    }
  }

  Status TakeEntry(Index index, std::string_view record) {
    progress_.Add();
    const StatusOr<wal::EntryView> entry = wal::DecodeEntryView(index, record);
    if (entry.status().code() == Code::kFailedPrecondition) return entry.status();
    if (!entry.ok()) {
      out_->log.Drop(index, index);
      out_->last_unreadable = std::max(out_->last_unreadable, index);
      return Status::Ok();
    }
    // Each term begins with a no-op. If that is not there, a file or the end of one is lost.
    const bool may_lack_file =
        std::exchange(is_new_file_, false) && entry->kind == EntryKind::kCommand;
    if (may_lack_file && !lacks_writes_) damage_after_ = sequence_;
    if (lacks_writes_ || may_lack_file) Resume(entry->term);
    return out_->log.Add({index, entry->term}, entry->kind, entry->payload);
  }

  void Resume(Term term) {
    lacks_writes_ = false;
    // A commit index from the tables may be newer than the lost writes.
    out_->log.ResumeIn(term, damage_after_ + 1 >= meta_flushed_ ? out_->log.commit : Index());
  }

  TableRemains* const meta_;
  TableRemains* const entries_;
  const uint64_t meta_flushed_;
  const uint64_t log_flushed_;
  NodeLog* const out_;

  uint64_t sequence_ = 0;
  uint64_t damage_after_ = 0;  // the sequence number after which writes are lost
  bool lacks_writes_ = false;
  bool is_new_file_ = false;
  bool has_dropped_ = false;
  Progress progress_{"reading the log", "entries"};
};

}  // namespace

StatusOr<NodeLog> ReadNodeLog(const std::string& db_path, TableRemains* meta, TableRemains* entries,
                              const std::string& scratch) {
  NodeLog found{LogRemains(scratch)};
  NodeLogReader reader(meta, entries, &found);
  RAFTKV_RETURN_IF_ERROR(reader.ReadTables());
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<store::WalFile> files, store::WalFiles(db_path));
  for (const store::WalFile& file : files) RAFTKV_RETURN_IF_ERROR(reader.ReadWal(file));
  found.log.Drop(Index(), found.log.cut);
  return found;
}

}  // namespace raftkv::tools::dump
