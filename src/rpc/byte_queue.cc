#include "rpc/byte_queue.h"

#include <algorithm>
#include <utility>

namespace raftkv::rpc {

void ByteQueue::Add(std::string_view bytes) {
  if (bytes.empty()) return;
  // What was sent of a piece is freed with all of it, so a piece must not grow for ever.
  if (pieces_.empty() || pieces_.back().shared != nullptr ||
      pieces_.back().copied.size() >= kPieceMax) {
    pieces_.emplace_back().copied = std::exchange(spare_, std::string());
  }
  Piece& last = pieces_.back();
  last.copied += bytes;
  last.end = last.copied.size();
  size_ += bytes.size();
}

void ByteQueue::Add(std::shared_ptr<const std::string> bytes) {
  const size_t size = bytes->size();
  AddShared(std::move(bytes), 0, size);
}

void ByteQueue::AddShared(std::shared_ptr<const std::string> bytes, size_t begin, size_t end) {
  if (end - begin <= kCopiedMax) {
    Add(std::string_view(*bytes).substr(begin, end - begin));
    return;
  }
  pieces_.push_back({{}, std::move(bytes), begin, end});
  size_ += end - begin;
}

std::string_view ByteQueue::Front() const {
  return pieces_.empty() ? std::string_view() : pieces_.front().rest();
}

size_t ByteQueue::Fronts(std::span<iovec> pieces) const {
  const size_t count = std::min(pieces.size(), pieces_.size());
  auto piece = pieces_.begin();
  for (size_t i = 0; i < count; ++i, ++piece) {
    const std::string_view bytes = piece->rest();
    pieces[i] = {const_cast<char*>(bytes.data()), bytes.size()};
  }
  return count;
}

void ByteQueue::Pop(size_t size) {
  size_ -= size;
  while (size > 0) {
    Piece& first = pieces_.front();
    const size_t popped = std::min(size, first.end - first.begin);
    first.begin += popped;
    size -= popped;
    if (first.begin < first.end) continue;
    // Memory for an unusually long piece is not kept.
    if (first.shared == nullptr && first.copied.capacity() <= 16 * kCopiedMax) {
      spare_ = std::move(first.copied);
      spare_.clear();
    }
    pieces_.pop_front();
  }
}

void ByteQueue::MoveTo(size_t size, ByteQueue* other, bool is_gathered) {
  // Go's clients take frames of 16 KiB. Copying one costs less than the two system calls that it and
  // its header would need as pieces of their own.
  constexpr size_t kFrameCopiedMax = 16 << 10;
  while (size > 0) {
    const Piece& first = pieces_.front();
    const size_t moved = std::min(size, first.end - first.begin);
    if (first.shared != nullptr && (is_gathered || moved > kFrameCopiedMax)) {
      other->AddShared(first.shared, first.begin, first.begin + moved);
    } else {
      other->Add(first.rest().substr(0, moved));
    }
    Pop(moved);
    size -= moved;
  }
}

}  // namespace raftkv::rpc
