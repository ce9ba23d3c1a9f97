// Shrinks the default sizes of caches and memtables to fit a memory limit.
#pragma once

#include <cstdint>
#include <optional>

#include <CLI/CLI.hpp>

#include "server/config/options.h"

namespace raftkv::server {

// Changes only the sizes that no flag of `app` has set, and notes that for the log.
void FitDefaultsToMemory(uint64_t system_limit_bytes, const CLI::App& app, ParsedOptions* parsed);

}  // namespace raftkv::server
