// Describes one version of a key, as the store passes it around in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/records/mvcc.h"

namespace raftkv::store {

// Its views point into whatever holds the version; the function that returns a version says how long
// they are valid.
struct KeyVersion {
  std::string_view key;
  Revision mod;
  bool tombstone = false;
  int64_t create_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;
  std::string_view value;
  // If not 0, the value has this size, and was not read (MvccView::LoadValue).
  size_t apart_bytes = 0;

  size_t value_bytes() const { return value.size() + apart_bytes; }
  KeyVersion WithoutValue() const {
    return {key, mod, tombstone, create_revision, version, lease, {}, value_bytes()};
  }
};

}  // namespace raftkv::store
