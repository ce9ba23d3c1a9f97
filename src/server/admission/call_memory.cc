#include "server/admission/call_memory.h"

#include <optional>

#include "server/admission/parse_request.h"
#include "server/admission/txn_excerpt.h"
#include "server/admission/wire_fields.h"

namespace raftkv::server {
namespace {

// Returns whether a message belongs to locks or elections.
bool HasQueue(std::string_view full_name) {
  return full_name.starts_with("v3lockpb.") || full_name.starts_with("v3electionpb.");
}

}  // namespace

CallCost CallCost::Of(CallClass kind, MemoryBudget* budget, int txn_ops_max) {
  switch (kind) {
    case CallClass::kStream:
      return {budget, txn_ops_max, MemoryBudget::kStream, 6 << 10};
    case CallClass::kQueue:
      return {budget, txn_ops_max, MemoryBudget::kStream, 12 << 10};
    case CallClass::kRenewal:
      return {budget, txn_ops_max, MemoryBudget::kRenewal, 6 << 10};
    default:
      return {budget, txn_ops_max, IsVital(kind) ? MemoryBudget::kProbe : MemoryBudget::kCall,
              4 << 10};
  }
}

bool CallMemory::Reserve(size_t bytes) {
  const bool is_large = bytes > 2 * MemoryBudget::kSmallBytes;
  // A stream has one request at a time, and a refusal would end all its watches.
  if (is_stream()) return Hold(0, is_large ? bytes : 0);
  return is_large ? Hold(0, bytes) : Hold(bytes, 0);
}

bool CallMemory::Hold(size_t kept_bytes, size_t pool_bytes) {
  // A request of this cost is a part of call_bytes, so an open stream can always send one.
  constexpr size_t kIncludedBytes = 2 << 10;
  const size_t extra = kept_bytes <= kIncludedBytes ? 0 : kept_bytes;
  // Open streams go before new ones, but nobody gets the probes' room for a larger request.
  const MemoryBudget::Rank rank = extra == 0    ? cost_.rank
                                  : is_stream() ? MemoryBudget::kRenewal
                                                : MemoryBudget::kCall;
  bool fits = call_.TryResize(cost_.call_bytes - renewal_.bytes() + extra, rank);
  // A higher rank in place of this reserve would let idle streams of renewals lock out all puts.
  if (!fits && extra == 0 && rank == MemoryBudget::kRenewal)
    fits = renewal_.TryResize(cost_.call_bytes);
  fits = fits && request_.TryResize(pool_bytes);
  if (!fits) is_refused_.store(true, std::memory_order_relaxed);
  return fits;
}

bool CallMemory::Parse(std::string_view bytes, google::protobuf::Message* request) {
  constexpr size_t kTinyBytes = 48;
  constexpr size_t kExcerptFromBytes = 1 << 20;
  if (bytes.size() <= kTinyBytes) return ParseGrpcRequest(bytes, request);
  const std::optional<size_t> overhead = ParsingOverhead(bytes, request->GetDescriptor());
  if (!overhead) return false;
  if (*overhead >= kExcerptFromBytes &&
      request->GetDescriptor() == etcdserverpb::TxnRequest::descriptor()) {
    if (auto excerpt = ExcerptOfInvalidTxn(bytes, cost_.txn_ops_max)) {
      static_cast<etcdserverpb::TxnRequest*>(request)->Swap(&*excerpt);
      return Reserve(2 * request->SpaceUsedLong());
    }
  }
  // The gate may keep a copy, and a transaction's response has a part for each operation.
  const size_t cost = 2 * (bytes.size() + *overhead);
  const google::protobuf::Descriptor* const type = request->GetDescriptor();
  if (!is_stream() || type == etcdserverpb::WatchRequest::descriptor())
    return Reserve(cost) && ParseGrpcRequest(bytes, request);
  const bool is_large = cost > 2 * MemoryBudget::kSmallBytes;
  // A stream of pages keeps its whole request.
  if (type == etcdserverpb::RangeRequest::descriptor())
    return (is_large ? Hold(0, cost) : Hold(cost, 0)) && ParseGrpcRequest(bytes, request);
  // Other streams keep only some strings. The name of a lock is also in its key, its transaction, its
  // ranges and its watch.
  const size_t copies = HasQueue(type->full_name()) ? 16 : 2;
  const bool is_parsed =
      Hold(copies * bytes.size(), is_large ? cost : 0) && ParseGrpcRequest(bytes, request);
  ReleaseRequest();
  return is_parsed;
}

}  // namespace raftkv::server
