// Reads the records of a WAL file or a MANIFEST (store/files/wal_format.h), and goes on after damage.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::tools::dump {

// Calls `on_damage` with the offset at which each damaged stretch begins. Zeros at the end of the file
// are no damage.
Status ReadChunkedFile(const std::string& path,
                       const std::function<Status(std::string_view)>& on_record,
                       const std::function<void(uint64_t)>& on_damage);

}  // namespace raftkv::tools::dump
