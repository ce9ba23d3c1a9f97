// Finds out what a log entry may do to one key, as far as the entry alone tells.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

#include "store/records/command.h"

namespace raftkv::tools::dump {

struct KeyEffect {
  bool tombstone = false;
  uint64_t value_bytes = 0;
  uint32_t value_crc = 0;    // CRC-32C
  bool keeps_value = false;  // a put with ignore_value: keeps the previous value
  int64_t lease = 0;         // a put's, or the one whose end deletes the key
};

// Returns every effect that a command may have on `key`, in either branch of a transaction. The
// result is empty if the command can't change the key, or its request does not parse. `leases` are the
// leases that the key may have; the end of such a lease deletes the key.
std::vector<KeyEffect> EffectsOn(const store::Command& command, std::string_view key,
                                 const std::set<int64_t>& leases);

}  // namespace raftkv::tools::dump
