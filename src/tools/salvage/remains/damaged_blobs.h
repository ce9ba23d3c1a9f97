// Reads the values in blob files (store/files/blob_file.h) one by one, whatever else is damaged.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "tools/salvage/remains/damaged_file.h"
#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

class BlobReader {
 public:
  explicit BlobReader(std::string db_path) : db_path_(std::move(db_path)) {}

  // Reads the value to which a table refers, without checking it. It is empty if it is unreadable.
  Status Read(std::string_view reference, std::string* value);
  // Adds the intact versions whose keys are in `gaps`, where their references may be lost.
  Status FindVersionsIn(const KeySpans& gaps, SortedRemains* found) const;

 private:
  const std::string db_path_;
  std::map<uint64_t, DamagedFile> open_;
  std::string stored_;
};

}  // namespace raftkv::tools::dump
