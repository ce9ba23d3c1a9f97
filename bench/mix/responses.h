// Scans encoded responses in place. Protobuf's parser would allocate and copy each value, on the
// processors that the members need.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "bench/mix/objects.h"

namespace raftkv::bench::mix {

struct Page {
  int64_t revision = 0;
  std::vector<Version> versions;
  std::string_view last_key;  // points into the response
  bool has_more = false;

  Version first() const { return versions.empty() ? Version() : versions.front(); }
};

struct TxnOutcome {
  int64_t revision = 0;
  bool succeeded = false;
  Version found;  // by the get that follows a failed comparison
};

struct WatchBatch {
  std::vector<Event> events;
  bool is_canceled = false;
  int64_t compact_revision = 0;
};

// These stop at malformed bytes. The ledger then reports what is missing.
Page ScanRange(const Objects& objects, Resource resource, std::string_view response);
TxnOutcome ScanTxn(const Objects& objects, Resource resource, std::string_view response);
WatchBatch ScanWatch(const Objects& objects, Resource resource, std::string_view response);

}  // namespace raftkv::bench::mix
