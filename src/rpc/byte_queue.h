// Queues bytes that wait to be sent.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace raftkv::rpc {

// Copies short pieces together, so that one system call sends many, and keeps pointers to long
// ones.
class ByteQueue {
 public:
  void Add(std::string_view bytes);
  void Add(std::shared_ptr<const std::string> bytes);

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // Returns the first bytes: at least one if the queue is not empty.
  std::string_view Front() const;
  // Fills `pieces` with the first ones, and returns how many there are.
  size_t Fronts(std::span<iovec> pieces) const;
  // Removes the first `size` bytes.
  void Pop(size_t size);
  // Moves the first `size` bytes to the end of `other`, which `is_gathered` if one call sends many pieces.
  void MoveTo(size_t size, ByteQueue* other, bool is_gathered = false);
  // Frees the buffer that is kept for the next piece.
  void FreeSpare() { std::string().swap(spare_); }

 private:
  // The size of the longest shared piece that is copied.
  static constexpr size_t kCopiedMax = 8 << 10;
  // The size at which a copied piece stops growing.
  static constexpr size_t kPieceMax = 64 << 10;

  struct Piece {
    std::string copied;                         // used if `shared` is null
    std::shared_ptr<const std::string> shared;  // may be used by other queues at the same time
    std::string_view rest() const {
      return std::string_view(shared != nullptr ? *shared : copied).substr(begin, end - begin);
    }
    size_t begin = 0;
    size_t end = 0;
  };
  void AddShared(std::shared_ptr<const std::string> bytes, size_t begin, size_t end);

  std::list<Piece> pieces_;  // each call has a queue, and a deque allocates twice even while empty
  size_t size_ = 0;
  std::string spare_;  // memory for the next piece
};

}  // namespace raftkv::rpc
