// Notices that etcd's folder was replaced after its conversion, even by one with the same content.
//
// A new file has another time of birth or of change. But so has every file after the whole directory
// was copied. So etcd's database is compared with a file of raftkv's: a copy treats both alike.
#pragma once

#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::etcd {

// Returns what the file system says about the two files, for storing.
StatusOr<std::string> StampFiles(const std::string& etcd_file, const std::string& own_file);

// Compares two results of StampFiles. Returns false if `before` is empty.
bool WasReplacedAlone(std::string_view before, std::string_view now);

}  // namespace raftkv::etcd
