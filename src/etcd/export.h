// Writes raftkv's applied state as a snapshot of etcd, which etcd 3.4 to 3.7 restores.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::etcd {

// Gives the file to `write` piece by piece; the last piece is its SHA-256. Nobody may write to
// `checkpoint` meanwhile. Needs no disk space, but reads the state twice, because the file begins
// with its size. During the first reading `write` gets empty pieces, so that it can end the work.
// `on_size` then gets the size without the SHA-256. Returns kCorruption if records are damaged or
// missing.
Status Export(store::Engine* checkpoint, const store::WritePiece& write,
              const std::function<void(uint64_t)>& on_size = nullptr);

}  // namespace raftkv::etcd
