// Writes and reads the full copies of a series. Both functions are thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "backup/format.h"
#include "backup/place/place.h"
#include "common/status.h"
#include "store/snapshot/snapshot_file.h"

namespace raftkv::backup {

// Is told of bytes that were read. It may wait, and an error ends the reading.
using OnBytesRead = std::function<Status(uint64_t bytes)>;

// Writes a full copy of the state `header`, whose bytes `produce` gives. Returns the bytes written.
StatusOr<uint64_t> WriteFullCopy(Place* place, const std::string& series,
                                 const store::SnapshotHeader& header,
                                 const std::function<Status(const store::WritePiece&)>& produce);

// Reads and checks all of a copy. Errors name it. `sink` and `on_read` may be null.
Status ReadFullCopy(Place* place, const std::string& series, const FullCopy& copy,
                    store::SnapshotSink* sink, const OnBytesRead& on_read);

}  // namespace raftkv::backup
