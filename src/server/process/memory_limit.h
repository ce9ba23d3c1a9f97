// Finds the memory limit that a container or systemd has set for this process.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

namespace raftkv::server {

// Returns the lowest limit of the process's control group and those above it, in cgroup v1 or v2.
// Returns nothing if there is none. `root` holds the folders proc and sys.
std::optional<uint64_t> MemoryLimitBytes(const std::filesystem::path& root = "/");

}  // namespace raftkv::server
