#include "server/admission/rooms/watch_room.h"

#include <string>

namespace raftkv::server {
namespace {

// Every so many bytes of a watch's keys count as one more watch.
size_t WeightOfWatch(size_t key_bytes) { return 1 + key_bytes / 512; }

// These estimate the memory of a watch without its keys, and of a stream with its call.
constexpr size_t kWatchBytes = 400;
constexpr size_t kWatchStreamBytes = 3 << 10;

// Keys count twice, because measuring a large revision copies them.
size_t MemoryOfWatch(size_t key_bytes) { return kWatchBytes + 2 * key_bytes; }

}  // namespace

Status WatchRoom::CheckMemory(Holder holder, size_t bytes, Code code) {
  const size_t used = bytes_.total();
  // The share shrinks as connections grow, but each of those may want a watch.
  const size_t most = budget_->limit_bytes() / 8;
  if (used + bytes <= budget_->ForWatches(UINT64_MAX) ||
      (used + bytes <= most && bytes <= budget_->SpareBytes())) {
    reserve_.OnFit(used + bytes);
    return Status::Ok();
  }
  if (bytes_.MayUseReserve(holder, bytes, ShareLedger::ReserveFor(most), reserve_.Taken(used)) &&
      bytes <= budget_->HeadroomBytes()) {
    return Status::Ok();
  }
  budget_->refusals().Note(Limit::kWatchMemory, bytes_.Culprit());
  return {code, "raftkv: this node has too many watches for its memory limit of " +
                    std::to_string(budget_->limit_bytes() >> 20) +
                    " MiB; cancel some, use another node, or give it more memory"};
}

Status WatchRoom::AddStream(Holder holder) {
  // A stream is of no use without room for a few watches. Go's client tries again only after this code.
  RAFTKV_RETURN_IF_ERROR(CheckMemory(holder, 2 * kWatchStreamBytes, Code::kUnavailable));
  bytes_.Add(holder, kWatchStreamBytes);
  return Status::Ok();
}

void WatchRoom::RemoveStream(Holder holder) { bytes_.Remove(holder, kWatchStreamBytes); }

Status WatchRoom::AddWatch(Holder holder, size_t key_bytes) {
  if (!weights_.Admits(holder, WeightOfWatch(key_bytes), watches_max_, weights_.total())) {
    budget_->refusals().Note(Limit::kWatches, weights_.Culprit());
    return {Code::kResourceExhausted,
            "raftkv: this node has too many watches; use another node, or raise --max-watches"};
  }
  RAFTKV_RETURN_IF_ERROR(CheckMemory(holder, MemoryOfWatch(key_bytes), Code::kResourceExhausted));
  weights_.Add(holder, WeightOfWatch(key_bytes));
  bytes_.Add(holder, MemoryOfWatch(key_bytes));
  return Status::Ok();
}

void WatchRoom::RemoveWatch(Holder holder, size_t key_bytes) {
  weights_.Remove(holder, WeightOfWatch(key_bytes));
  bytes_.Remove(holder, MemoryOfWatch(key_bytes));
}

bool WatchRoom::MayLendToEvents(const MemoryBudget& budget, size_t usual_bytes, size_t half_bytes) {
  // Nothing takes it back from a client that has stopped reading, so most of it must stay free.
  return budget.ForWatchEvents(usual_bytes) < usual_bytes && half_bytes <= usual_bytes / 2 &&
         2 * half_bytes <= budget.SpareBytes();
}

}  // namespace raftkv::server
