#include <gtest/gtest.h>

#include <cstddef>
#include <deque>

#include "server/watch/hub_node.h"

namespace raftkv::server {
namespace {

class WatchSharesRun {
 public:
  explicit WatchSharesRun(const WatchHubOptions& options) : node_(options) {}

  // Opens a stream, and creates up to `count` watches on it. Returns how many it got.
  size_t Take(Holder holder, size_t count) {
    FakeClient& client = clients_.emplace_back();
    client.owner = holder;
    node_.Open(&client);
    for (size_t taken = 0; taken < count; ++taken) {
      if (client.finished) return taken;
      node_.Create(&client, "key: 'k'");
      node_.Acknowledge(&client);
      if (client.responses.back().canceled()) return taken;
    }
    return count;
  }
  void CloseAll() { node_.hub.CloseAll(Status::Ok()); }

 private:
  std::deque<FakeClient> clients_;
  HubNode node_;
};

TEST(WatchShares, OthersStillGetWatchesWhenOneClientHasAll) {
  WatchSharesRun run({.watches_max = 800});
  for (int round = 0; round < 2; ++round, run.CloseAll()) {
    EXPECT_EQ(run.Take({1, 1}, 1000), 800U);
    EXPECT_EQ(run.Take({1, 1}, 1000), 0U);
    EXPECT_EQ(run.Take({1, 2}, 10), 10U);
    EXPECT_EQ(run.Take({2, 3}, 1000), 45U);
  }
}

TEST(WatchShares, TheSameHoldsForTheirMemory) {
  const MemoryBudget memory(8 << 20, 0, [] { return 7 << 20; });
  WatchSharesRun run({.memory = &memory});
  const size_t taken = run.Take({1, 1}, 100'000);
  EXPECT_LT(taken, 100'000U);
  EXPECT_EQ(run.Take({1, 1}, 10), 0U);
  EXPECT_EQ(run.Take({2, 2}, 10), 10U);
  EXPECT_LT(run.Take({3, 3}, 100'000), taken / 8);
}

TEST(WatchCountTest, AClientLearnsOfEachWatchThatComesOrGoes) {
  FakeClient client;
  HubNode node;
  node.Open(&client);
  for (const char* watch : {"key: 'a'", "key: 'b'", "key: 'c'", "key: 'z' range_end: 'a'"})
    node.Create(&client, watch);
  EXPECT_EQ(client.watches, 3) << "an empty range is refused";
  node.hub.CancelForbidden(
      &client, [](const WatchedKeys& keys) { return keys.key != "b"; }, InvalidArgument("no"));
  EXPECT_EQ(client.watches, 2);
  node.hub.Close(&client, Status::Ok());
  EXPECT_EQ(client.watches, 0);
  EXPECT_TRUE(node.hub.Clients().empty());
}

}  // namespace
}  // namespace raftkv::server
