// Checks that the records of a snapshot add up to what its applied record says.
//
// Checksums and the trailer prove that a snapshot arrived as it was read. They can't tell whether
// the reader left records out. The tally can, because the applied record counts sessions and
// leases and names the newest revision, and because each version of a key has one entry in the
// revision index.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

class RecordTally {
 public:
  // Counts a record. Keys must come in ascending order, and must not be empty.
  void Add(std::string_view key);

  // Returns kCorruption, and says what is missing, if the records are not those of `applied`.
  Status Check(const AppliedRecord& applied) const;

 private:
  uint64_t CountOf(char kind) const { return counts_[static_cast<uint8_t>(kind)]; }

  std::array<uint64_t, 256> counts_{};  // by kind
  std::string newest_revision_key_;
};

}  // namespace raftkv::store
