#include "store/slices/sliced_batch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <rocksdb/sst_file_writer.h>

#include "store/engine/added_tables.h"
#include "store/engine/kv_kinds.h"
#include "store/engine/long_keys.h"
#include "store/slices/state_write.h"

namespace raftkv::store {
namespace {

struct RecordsByKind : rocksdb::WriteBatch::Handler {
  rocksdb::Status PutCF(uint32_t /*family*/, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    kinds[key[0]].push_back({key.ToStringView(), value.ToStringView()});
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteCF(uint32_t family, const rocksdb::Slice& key) override {
    return PutCF(family, key, {});
  }

  std::map<char, std::vector<RunRecord>> kinds;
};

// Keeps only the last record of each key.
void SortRunRecords(std::vector<RunRecord>* records) {
  if (std::ranges::adjacent_find(*records, std::greater_equal(), &RunRecord::key) == records->end())
    return;
  std::ranges::reverse(*records);
  std::ranges::stable_sort(*records, {}, &RunRecord::key);
  records->erase(std::ranges::unique(*records, {}, &RunRecord::key).begin(), records->end());
}

// If the last tables of a batch are lost, salvage must not take the rest for a whole state. It notices
// missing revisions and values, so the last table must have some of those.
bool MayBeginTable(char kind) { return kind <= kRevisionKind || kind == kValueKind; }

}  // namespace

SortedRun SlicedBatch::NewRun() {
  return {engine_->db()->GetEnv(), NewPath(), limits_.block_bytes};
}

void SlicedBatch::Add(rocksdb::WriteBatch* slice) {
  RecordsByKind records;
  CheckStateWritten(slice->Iterate(&records));
  for (auto& [kind, of_kind] : records.kinds) {
    SortRunRecords(&of_kind);
    AddInOrder(of_kind.size(), [sorted = std::span(of_kind)](size_t i) { return sorted[i]; });
  }
  *slice = rocksdb::WriteBatch();  // unlike Clear, frees its memory
}

void SlicedBatch::AddInOrder(size_t count, const std::function<RunRecord(size_t)>& make) {
  const RunRecord first = make(0);
  std::vector<SortedRun>& runs = runs_[first.key.front()];
  if (runs.empty() || first.key <= runs.back().last_key()) runs.push_back(NewRun());
  runs.back().Append(first);
  for (size_t i = 1; i < count; ++i) runs.back().Append(make(i));
  runs.back().EndBlock();

  // Each run costs two descriptors and a reader's memory, so their number must grow only slowly.
  constexpr size_t kRunsPerMerge = 4;
  while (runs.size() >= kRunsPerMerge) {
    const std::span newest = std::span(runs).last(kRunsPerMerge);
    if (newest.front().merges != newest.back().merges) break;
    SortedRun merged = NewRun();
    merged.merges = newest.front().merges + 1;
    for (RunReader reader(newest, ""); const RunRecord* record = reader.Next();)
      merged.Append(*record);
    merged.EndBlock();
    for (SortedRun& run : newest) run.Remove();
    runs.erase(runs.end() - kRunsPerMerge, runs.end());
    runs.push_back(std::move(merged));
  }
}

std::span<const SortedRun> SlicedBatch::RunsOf(char kind) const {
  const auto runs = runs_.find(kind);
  return runs == runs_.end() ? std::span<const SortedRun>() : runs->second;
}

void SlicedBatch::Commit(const std::function<void(std::string_view key)>& announce) {
  const FamilyHandle kv = engine_->kv();
  const uint64_t sequence = engine_->db()->GetLatestSequenceNumber();
  std::vector<std::string> paths;
  std::optional<rocksdb::SstFileWriter> table;
  size_t bytes = 0;
  const auto begin_table = [&] {
    if (table) CheckStateWritten(table->Finish());
    paths.push_back(NewPath());
    const rocksdb::Options options =
        AddedTableOptions(engine_->db()->GetEnv(), sequence + paths.size());
    table.emplace(rocksdb::EnvOptions(options), options, kv.get(), /*invalidate_page_cache=*/false);
    CheckStateWritten(table->Open(paths.back()));
    bytes = 0;
  };
  // Each table brings the next merge of level 0 closer, so records that compress well share one.
  const auto is_table_full = [&](std::string_view next_key) {
    constexpr size_t kUnwrittenBytes = 8 << 10;  // FileSize leaves out the open block
    const size_t most = limits_.table_bytes;
    if (next_key.size() >= kLongKeyBytes) return bytes >= 4 * most;
    return bytes >= most && (table->FileSize() + kUnwrittenBytes >= most || bytes >= 8 * most);
  };
  begin_table();
  for (auto& [kind, runs] : runs_) {
    for (RunReader reader(runs, ""); const RunRecord* record = reader.Next();) {
      if (MayBeginTable(kind) && is_table_full(record->key)) begin_table();
      announce(record->key);
      CheckStateWritten(record->is_deletion() ? table->Delete(record->key)
                                              : table->Put(record->key, record->value));
      bytes += record->key.size() + record->value.size();
    }
    for (SortedRun& run : runs) run.Remove();
  }
  runs_.clear();
  CheckStateWritten(table->Finish());
  table.reset();
  CheckStateWritten(engine_->AddKvTables(paths));
}

}  // namespace raftkv::store
