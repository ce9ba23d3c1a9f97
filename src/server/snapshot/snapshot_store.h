// Connects the transfer of snapshots to the store: reads snapshots from it, and writes received
// ones to it.
#pragma once

#include <string>

#include "server/snapshot/snapshot_stream.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "store/snapshot/snapshot_source.h"

namespace raftkv::server {

// The folders in a data directory for snapshots that are being received and sent.
inline constexpr char kIncomingSnapshotFolder[] = "snapshot.in";
inline constexpr char kOutgoingSnapshotFolder[] = "snapshot.out";

// Returns the options for opening a checkpoint of `engine` in `path`, or a copy of one.
store::EngineOptions CheckpointOptions(const store::Engine& engine, const std::string& path);

// Opens a checkpoint that Engine::MakeCheckpoint made as the snapshot `id`. A snapshot contains only
// the applied state, so the checkpoint's Raft log is ignored.
StatusOr<std::unique_ptr<store::SnapshotSource>> OpenCheckpointSource(
    const store::EngineOptions& options, uint64_t id);

// Returns a function that makes a checkpoint of `engine` below `directory`, which must have no
// other use. The checkpoint is removed with its source. The first call removes what an earlier
// process left there. Damage that a snapshot meets is reported to `state`, unless that is null.
OpenChunkSource StoreChunkSource(store::Engine* engine, std::string directory,
                                 const store::KvStore* state = nullptr);

// Returns a function that receives snapshots. ChunkSink::Finish stages the tables in `engine`.
// Snapshots of another cluster are refused.
OpenChunkSink StoreChunkSink(store::Engine* engine);

}  // namespace raftkv::server
