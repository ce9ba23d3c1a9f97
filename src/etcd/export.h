// Writes raftkv's applied state as a snapshot of etcd, which etcd 3.4 to 3.7 restores.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "etcd/record_sorter.h"
#include "store/engine/engine.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::etcd {

// Gives the file to `write` piece by piece; the last piece is its SHA-256. Nobody may write to
// `checkpoint` meanwhile. The file begins with its size, so all keys are read first. Meanwhile
// `write` gets empty pieces, so that it can end the work. It is quicker with `room` on the disk.
// `on_size` then gets the size without the SHA-256. Returns kCorruption if records are damaged or
// missing.
Status Export(store::Engine* checkpoint, const store::WritePiece& write,
              const std::function<void(uint64_t)>& on_size = nullptr, const SortRoom& room = {});

}  // namespace raftkv::etcd
