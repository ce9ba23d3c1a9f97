// Reads the copies that the user has named, checks that they belong together, and joins their logs.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tools/salvage/remains/remains.h"

namespace raftkv::tools::dump {

struct Copies {
  std::vector<std::unique_ptr<Remains>> all;
  LogRemains* log =
      nullptr;  // the most recent of their logs, with its holes filled from the others
};

// `backup` says how to read a continuous backup, if a path is one.
StatusOr<Copies> ReadCopies(const std::vector<std::string>& paths, const BackupChoice& backup,
                            const std::string& scratch);

}  // namespace raftkv::tools::dump
