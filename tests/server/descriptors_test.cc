#include "server/net/descriptors.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

TEST(DescriptorsTest, SmallestLimitLeavesSomeForEach) {
  const DescriptorShares shares = ShareDescriptors(kDescriptorsMin);
  EXPECT_GE(shares.clients_end, 128);
  EXPECT_GT(shares.peers_end, shares.clients_end);
  // The database keeps more than its open tables.
  EXPECT_GT(static_cast<int>(kDescriptorsMin) - shares.peers_end, shares.tables_max + 256);
}

TEST(DescriptorsTest, MostOfALargeLimitIsForClients) {
  EXPECT_GT(ShareDescriptors(20'000).clients_end, 18'000);
  const DescriptorShares unlimited = ShareDescriptors(RLIM_INFINITY);
  EXPECT_GT(unlimited.clients_end, 1'000'000'000);
  EXPECT_EQ(unlimited.tables_max, 4096);
}

TEST(DescriptorsTest, BackupsAndSnapshotsHaveRoomForTheirTables) {
  for (const int limit : {1024, 20'000, 65'536, 262'144}) {
    const DescriptorShares shares = ShareDescriptors(limit);
    EXPECT_GT(limit - shares.peers_end,
              shares.tables_max + 3 * CheckpointTablesMax(shares.tables_max));
  }
}

TEST(DescriptorsTest, ConnectionsPastTheirShareAreRefusedAndCounted) {
  ConnectionLimit limit("client", 100);
  const auto admits = [&limit](int descriptor) {
    return limit.room().Admit(&limit, descriptor, /*bytes=*/0) != nullptr;
  };
  EXPECT_TRUE(admits(99));
  EXPECT_EQ(limit.refused(), 0u);
  EXPECT_FALSE(admits(100));
  EXPECT_FALSE(admits(1000));
  EXPECT_TRUE(admits(7));
  EXPECT_EQ(limit.refused(), 2u);
}

}  // namespace
}  // namespace raftkv::server
