#include "rpc/byte_queue.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "common/heap_bytes.h"
#include "common/rng.h"

namespace raftkv::rpc {
namespace {

std::string TakeAll(ByteQueue* queue) {
  std::string all;
  while (!queue->empty()) {
    all += queue->Front();
    queue->Pop(queue->Front().size());
  }
  EXPECT_EQ(queue->Front(), "");
  return all;
}

TEST(ByteQueueTest, KeepsTheOrderOfShortAndLongPieces) {
  Rng rng(3);
  for (int round = 0; round < 200; ++round) {
    ByteQueue queue;
    ByteQueue other;
    std::string added;
    std::string moved;
    for (int i = 0; i < 30; ++i) {
      const size_t size = rng.Below(2) == 0 ? rng.Below(100) : rng.Below(40'000);
      const std::string bytes(size, static_cast<char>('a' + i % 26));
      if (rng.Below(2) == 0) {
        queue.Add(bytes);
      } else {
        queue.Add(std::make_shared<const std::string>(bytes));
      }
      added += bytes;
      const size_t to_move = std::min<size_t>(queue.size(), rng.Below(30'000));
      queue.MoveTo(to_move, &other);
      moved += added.substr(0, to_move);
      added.erase(0, to_move);
      ASSERT_EQ(queue.size(), added.size());
    }
    ASSERT_EQ(TakeAll(&queue), added);
    ASSERT_EQ(TakeAll(&other), moved);
  }
}

// As of a client that is always a little behind.
TEST(ByteQueueTest, AQueueThatIsNeverEmptyFreesWhatWasSent) {
  ByteQueue queue;
  const std::string bytes(1000, 'x');
  queue.Add(bytes);
  const size_t before = HeapBytesInUse();
  for (int i = 0; i < 20'000; ++i) {
    queue.Add(bytes);
    queue.Pop(bytes.size());
  }
  EXPECT_EQ(queue.size(), bytes.size());
  EXPECT_LT(HeapBytesInUse(), before + (1 << 20));
}

TEST(ByteQueueTest, ALongPieceIsNotCopied) {
  const auto bytes = std::make_shared<const std::string>(100'000, 'x');
  ByteQueue queue;
  queue.Add("head");
  queue.Add(bytes);
  ByteQueue other;
  queue.MoveTo(50'000, &other);
  EXPECT_EQ(other.Front(), "head");
  other.Pop(4);
  EXPECT_EQ(other.Front().data(), bytes->data());
  EXPECT_EQ(queue.Front().data(), bytes->data() + 49'996);
}

}  // namespace
}  // namespace raftkv::rpc
