// Finds the limits of memory and processors that a container or systemd has set for this process.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

namespace raftkv::server {

// Returns the lowest limit of the process's control group and those above it, in cgroup v1 or v2.
// That includes memory.high, and the machine's memory. `root` holds the folders proc and sys.
uint64_t MemoryLimitBytes(const std::filesystem::path& root = "/");

// Returns how many processors the quota of those groups is worth, rounded up, if there is one.
std::optional<size_t> ProcessorQuota(const std::filesystem::path& root = "/");
// Returns that, or the number that the process may run on if it is lower.
size_t UsableProcessors();

// Returns the memory of the process that the kernel can't take back. In a root without /proc, it
// returns what the allocator holds.
uint64_t HeldMemoryBytes();

// Keeps the allocator from holding on to more free pages than a small limit allows.
void ReturnFreeMemorySoon(uint64_t limit_bytes);
// The allocator returns an arena's free pages only while a thread uses that arena. This returns those
// that are due in all arenas, or all of them `at_once`.
void ReturnIdleArenasMemory(bool at_once);

}  // namespace raftkv::server
