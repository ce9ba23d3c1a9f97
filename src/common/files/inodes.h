// Counts the inodes of a file system. Without a free one it takes no new file, however many bytes are
// free.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace raftkv {

struct Inodes {
  uint64_t free = 0;
  uint64_t reserve = 0;  // with fewer free, the disk counts as full
};

// Returns none if the file system of `directory` has no fixed number of them, or does not tell.
std::optional<Inodes> CountInodes(const std::string& directory);

// Returns the descriptor of a new file without a name, or -1 with errno set.
int OpenUnnamedFile(const std::string& directory);

}  // namespace raftkv
