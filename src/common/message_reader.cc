#include "common/message_reader.h"

namespace raftkv {

Status ErrCompactedWhileSent() {
  return {Code::kUnavailable,
          "raftkv: a large response was cut off, because its data was compacted before the client "
          "had read it; call again"};
}

StatusOr<SharedBytes> MessageReader::Next() {
  if (!needs_disk()) return std::move(message_.rest[piece_++]);
  std::shared_ptr<const DeferredBytes>& source = message_.deferred[deferred_].bytes;
  RAFTKV_ASSIGN_OR_RETURN(DeferredBytes::Chunk chunk, source->Read(position_));
  position_ = chunk.next;
  bytes_read_ += chunk.bytes->size();
  const bool is_last = chunk.next == 0;
  if (is_last ? bytes_read_ != source->size() : bytes_read_ >= source->size())
    return ErrCompactedWhileSent();
  if (is_last) {
    source = nullptr;
    bytes_read_ = 0;
    ++deferred_;
  }
  return std::move(chunk.bytes);
}

StatusOr<std::string> MessageReader::ReadRest() {
  std::string rest;
  while (!is_done()) {
    RAFTKV_ASSIGN_OR_RETURN(const SharedBytes bytes, Next());
    rest += *bytes;
  }
  return rest;
}

}  // namespace raftkv
