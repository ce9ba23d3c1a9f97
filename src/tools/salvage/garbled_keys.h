// Finds keys whose names are damaged in etcd's databases, which have no checksums, by comparing the sources.
#pragma once

#include <set>
#include <string>

#include "tools/salvage/sources.h"

namespace raftkv::tools::dump {

// Both hold data keys.
struct GarbledKeys {
  std::set<std::string> wrong;
  std::set<std::string>
      in_doubt;  // neither source has a checksum, so either name may be the right one
};

// Gives a source with a wrong name a gap in its place. Fails if the sources differ too much for that.
StatusOr<GarbledKeys> FindGarbledKeys(const Sources& sources);

}  // namespace raftkv::tools::dump
