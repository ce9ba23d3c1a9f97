// Finds the calls for keys that a rate limit must not hold up. Clients unlock, resign, compact and check
// their health with ordinary reads, deletes and transactions.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>

namespace raftkv::server {

enum class Pace : uint8_t {
  kUsual,
  kReadingTxn,  // it has the usual pace, but the writes behind it on its connection need not wait for that
  // It waits only for the client's earlier deletions that found nothing to delete. So a flood of those is
  // limited too.
  kDeletion,
  kExempt,
};

// Larger requests are not worth parsing twice, and have the usual pace.
inline constexpr size_t kPacedRequestBytesMax = 64 << 10;

Pace PaceOf(const google::protobuf::Message& request);
bool HasDeleted(const google::protobuf::Message& response);

}  // namespace raftkv::server
