// Keeps the files of a backup in a directory.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "backup/place/place.h"

namespace raftkv::backup {

// Returns how many bytes can still be written to the disk of an open file.
using FreeBytesOf = std::function<StatusOr<uint64_t>(int fd)>;

// Asks the system. A disk that does not know its size counts as having any amount of room.
StatusOr<uint64_t> FreeBytesOnDisk(int fd);

// A missing `root` gives kUnavailable, and a lack of room gives kResourceExhausted.
std::unique_ptr<Place> MakeDirectoryPlace(std::string name, std::string root,
                                          uint64_t keep_free_bytes,
                                          FreeBytesOf free_bytes = FreeBytesOnDisk);

}  // namespace raftkv::backup
