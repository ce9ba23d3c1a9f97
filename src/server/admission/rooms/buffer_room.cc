#include "server/admission/rooms/buffer_room.h"

#include <algorithm>

namespace raftkv {

// Only a loop that has more than its part acts, so that no modest client pays for another loop's.
bool BufferRoom::IsOverfull(size_t loop_bytes) const {
  const size_t max = std::min<size_t>(bytes_max, memory->pool_bytes() / 3 * 2);
  if (loop_bytes <= max / loops || buffered_bytes <= max) return false;
  return buffered_bytes > bytes_max || memory->IsShort();
}

bool BufferRoom::Admit(MemoryHold* buffers, size_t bytes, Holder holder) const {
  // Half, because a message is copied when it is decoded, and its buffer grows ahead of it.
  const uint64_t wanted = memory->used(MemoryBudget::kConnections) + bytes;
  const bool fits = wanted <= memory->RoomFor(MemoryBudget::kConnections) / 2 ||
                    wanted <= memory->SpareBytes() || buffers->GrowFromReserve(bytes);
  if (!fits) memory->CountRefusal(MemoryBudget::kConnections, holder);
  return fits;
}

bool BufferRoom::MustCancel(Holder holder) const {
  if (!memory->IsShort()) return false;
  memory->refusals().Note(Limit::kResponseMemory, holder.client);
  return true;
}

}  // namespace raftkv
