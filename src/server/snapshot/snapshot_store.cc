#include "server/snapshot/snapshot_store.h"

#include <algorithm>
#include <utility>

#include "common/random_id.h"
#include "server/net/descriptors.h"
#include "store/files/engine_files.h"
#include "store/snapshot/snapshot_sink.h"
#include "store/snapshot/snapshot_source.h"
#include "wal/log_store.h"

namespace raftkv::server {
namespace {

// Removes the checkpoint, and with it the hard links that keep deleted files alive.
class Source : public ChunkSource {
 public:
  Source(std::string path, std::unique_ptr<store::SnapshotSource> source,
         const store::KvStore* state, rocksdb::Env* env)
      : path_(std::move(path)), source_(std::move(source)), state_(state), env_(env) {}
  ~Source() override {
    source_.reset();
    (void)store::RemoveTree(path_, env_);  // the next checkpoint tries again
  }

  uint64_t id() const override { return source_->header().id; }
  LogPosition last() const override { return source_->header().applied.position; }
  uint64_t bytes_expected() const override { return source_->header().bytes_expected; }
  StatusOr<bool> Next(std::string* chunk) override {
    StatusOr<bool> more = source_->Next(chunk);
    if (state_ != nullptr) (void)state_->NoteDamage(more.status());
    return more;
  }
  Status Rewind(uint64_t number) override { return source_->Rewind(number); }

 private:
  const std::string path_;
  std::unique_ptr<store::SnapshotSource> source_;
  const store::KvStore* const state_;
  rocksdb::Env* const env_;
};

class Sink : public ChunkSink {
 public:
  Sink(store::Engine* engine, const std::string& directory, uint64_t id)
      : engine_(engine), sink_(directory, id, nullptr, engine->env()) {
    sink_.ExpectDigest(store::DigestKind::kQuick);
  }

  Status Add(std::string_view chunk) override {
    const bool first = sink_.next_chunk() == 0;
    RAFTKV_RETURN_IF_ERROR(sink_.Add(chunk));
    if (first && sink_.header().cluster != engine_->identity().cluster) {
      return {Code::kFailedPrecondition, "the snapshot is of another cluster"};
    }
    return Status::Ok();
  }
  uint64_t next_chunk() const override { return sink_.next_chunk(); }
  bool complete() const override { return sink_.has_trailer(); }
  StatusOr<raft::SnapshotMeta> Finish() override {
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> tables, sink_.Finish());
    RAFTKV_ASSIGN_OR_RETURN(const uint64_t id, engine_->StageKv(tables));
    return raft::SnapshotMeta{sink_.header().applied.position, sink_.header().membership, id};
  }

 private:
  store::Engine* const engine_;
  store::SnapshotSink sink_;
};

StatusOr<std::unique_ptr<ChunkSource>> MakeSource(store::Engine* engine, const std::string& path,
                                                  const store::KvStore* state) {
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(path, engine->env()));
  RAFTKV_RETURN_IF_ERROR(engine->MakeCheckpoint(path));
  RAFTKV_ASSIGN_OR_RETURN(auto source,
                          OpenCheckpointSource(CheckpointOptions(*engine, path), RandomId()));
  source->UseDigest(store::DigestKind::kQuick);
  return std::unique_ptr<ChunkSource>(
      std::make_unique<Source>(path, std::move(source), state, engine->env()));
}

}  // namespace

store::EngineOptions CheckpointOptions(const store::Engine& engine, const std::string& path) {
  store::EngineOptions options;
  options.path = path;
  options.env = engine.env();
  options.scan_buffers_bytes = engine.scan_buffers_bytes();
  // The cache can be small, because the checkpoint is read once, in order.
  options.block_cache_bytes = std::min<uint64_t>(8 << 20, options.scan_buffers_bytes);
  options.kv_memtable_bytes = engine.kv_memtable_bytes();
  options.log_memtable_bytes = engine.log_memtable_bytes();
  options.open_tables_max = CheckpointTablesMax(engine.open_tables_max());
  options.merges_tables = false;
  // The log may have been written to while its file was linked: a cut-off write at its end is no
  // damage here, and what the applied state holds does not depend on it.
  options.wal_recovery = store::WalRecovery::kTornTail;
  return options;
}

StatusOr<std::unique_ptr<store::SnapshotSource>> OpenCheckpointSource(
    const store::EngineOptions& options, uint64_t id) {
  store::EngineOptions scanned = options;
  scanned.is_scanned = true;
  RAFTKV_ASSIGN_OR_RETURN(auto checkpoint, store::Engine::OpenReadOnly(scanned));
  // In force where no configuration entry was ever applied: then none was cut off the log either,
  // and its start still has the first configuration.
  RAFTKV_ASSIGN_OR_RETURN(const Membership base, wal::LogStore(checkpoint.get()).BaseMembership());
  return store::SnapshotSource::Open(std::move(checkpoint), base, id);
}

OpenChunkSource StoreChunkSource(store::Engine* engine, std::string directory,
                                 const store::KvStore* state) {
  return [engine, state, path = std::move(directory)]() -> StatusOr<std::unique_ptr<ChunkSource>> {
    auto source = MakeSource(engine, path, state);
    if (!source.ok()) (void)store::RemoveTree(path, engine->env());
    return source;
  };
}

OpenChunkSink StoreChunkSink(store::Engine* engine) {
  return
      [engine](const std::string& directory, uint64_t id) -> StatusOr<std::unique_ptr<ChunkSink>> {
        return std::unique_ptr<ChunkSink>(std::make_unique<Sink>(engine, directory, id));
      };
}

}  // namespace raftkv::server
