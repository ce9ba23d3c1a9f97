// Reads the store of etcd's v2 API. It is not in etcd's database, but in a file TERM-INDEX.snap and in
// the log after that. `directory` is member/snap.
#pragma once

#include <cstddef>
#include <string>

#include "common/status.h"
#include "etcd/log_reader.h"

namespace raftkv::etcd {

// Returns the store at `position` as JSON, or "" if there is no such file.
StatusOr<std::string> ReadV2Store(const std::string& directory, const LogPosition& position);

// Counts clients' keys. It is an estimate, because it ignores TTLs and the conditions of the writes in the log.
StatusOr<size_t> CountV2Keys(const std::string& directory, const Log& log);

}  // namespace raftkv::etcd
