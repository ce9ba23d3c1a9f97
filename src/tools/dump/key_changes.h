// What a log entry may do to one key, as far as the entry alone tells.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

#include "common/types.h"

namespace raftkv::tools::dump {

struct KeyEffect {
  bool tombstone = false;
  uint64_t value_bytes = 0;
  uint32_t value_crc = 0;    // CRC-32C
  bool keeps_value = false;  // a put with ignore_value: the value is that before
  int64_t lease = 0;         // a put's, or the one whose end deletes the key
};

// All that an entry may do to `key`, in either branch of a transaction: empty when it can't change
// it. An entry that does not decode changes nothing here. `leases` are those that the key may have:
// their end deletes it.
std::vector<KeyEffect> EffectsOn(EntryKind kind, std::string_view payload, std::string_view key,
                                 const std::set<int64_t>& leases);

}  // namespace raftkv::tools::dump
