#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/shares/fair_queue.h"
#include "common/shares/holder.h"
#include "common/shares/share_ledger.h"

namespace raftkv {
namespace {

TEST(ClientKey, IsTheUserElseTheCertificateElseTheHost) {
  EXPECT_EQ(ClientKey("app", "a", "10.0.0.1"), ClientKey("app", "b", "10.0.0.2"));
  EXPECT_EQ(ClientKey("", "app", "10.0.0.1"), ClientKey("app", "", "10.0.0.2"));
  EXPECT_NE(ClientKey("", "", "10.0.0.1"), ClientKey("", "", "10.0.0.2"));
  EXPECT_NE(ClientKey("10.0.0.1", "", ""), ClientKey("", "", "10.0.0.1"));
}

// Lets the connections take one at a time in turn, until all are refused. Returns what they got.
uint64_t TakeAll(ShareLedger* ledger, uint64_t client, uint64_t first, uint64_t connections) {
  constexpr uint64_t kCapacity = 8000;
  const uint64_t before = ledger->total();
  for (bool has_taken = true; std::exchange(has_taken, false);) {
    for (Holder holder{client, first}; holder.connection < first + connections;
         ++holder.connection) {
      if (!ledger->Admits(holder, 1, kCapacity, ledger->total())) continue;
      ledger->Add(holder, 1);
      has_taken = true;
    }
  }
  return ledger->total() - before;
}

TEST(ShareLedger, AClientThatIsAloneGetsExactlyTheCapacity) {
  for (const uint64_t connections : {1, 2, 100, 8000}) {
    ShareLedger ledger;
    EXPECT_EQ(TakeAll(&ledger, 1, 0, connections), 8000U) << connections;
  }
}

TEST(ShareLedger, EachLaterClientGetsHalfOfWhatIsLeftOfTheReserve) {
  ShareLedger ledger;
  TakeAll(&ledger, 1, 0, 100);
  EXPECT_EQ(TakeAll(&ledger, 2, 0, 100), 500U);
  EXPECT_EQ(TakeAll(&ledger, 3, 0, 1), 250U);
  EXPECT_EQ(ledger.LargestClient(), 1U);
}

TEST(ShareLedger, NewConnectionsOfTheLargestClientLeaveHalfOfTheReserve) {
  ShareLedger ledger;
  TakeAll(&ledger, 1, 0, 100);
  EXPECT_EQ(TakeAll(&ledger, 1, 100, 1), 40U);
  EXPECT_LE(TakeAll(&ledger, 1, 101, 5000), 460U);
  EXPECT_GE(TakeAll(&ledger, 2, 0, 1), 250U);
}

TEST(ShareLedger, ForgetsThoseThatHoldNothing) {
  ShareLedger ledger;
  ledger.Add({1, 1}, 5);
  ledger.Add({1, 2}, 7);
  ledger.Remove({1, 1}, 5);
  EXPECT_EQ(ledger.OfClient(1), 7U);
  EXPECT_EQ(ledger.OfConnection({1, 1}), 0U);
  ledger.Remove({1, 2}, 7);
  EXPECT_EQ(ledger.LargestClient(), std::nullopt);
}

TEST(FairQueue, AClientGainsNothingByMoreConnections) {
  FairQueue<std::string> queue;
  for (uint64_t i = 0; i < 1000; ++i) queue.Push({1, i % 100}, 1, "many");
  for (int i = 0; i < 1000; ++i) queue.Push({2, 0}, 1, "one");
  std::map<std::string, int> served;
  for (int i = 0; i < 200; ++i) ++served[queue.Pop()];
  EXPECT_EQ(served["one"], 100);
}

TEST(FairQueue, ASmallItemOvertakesTheLargeOnesOfOtherConnections) {
  FairQueue<int> queue;
  for (int i = 0; i < 100; ++i) queue.Push({1, static_cast<uint64_t>(i)}, 1000, i);
  EXPECT_EQ(queue.Pop(), 0);
  queue.Push({2, 0}, 1, -1);
  queue.Push({1, 100}, 1, -2);
  EXPECT_THAT((std::vector{queue.Pop(), queue.Pop()}), testing::UnorderedElementsAre(-1, -2));
}

TEST(FairQueue, ALargeItemWaitsOnlyUntilTheOthersHaveHadAboutAsMuch) {
  FairQueue<bool> queue;
  queue.Push({1, 0}, 50, true);
  int overtaken = 0;
  for (queue.Push({2, 0}, 1, false); !queue.Pop() && overtaken < 1000; ++overtaken)
    queue.Push({2, 0}, 1, false);
  EXPECT_THAT(overtaken, testing::AllOf(testing::Ge(49), testing::Le(100)));
}

TEST(FairQueue, TakesUnwantedItemsAndKeepsTheOrderOfTheRest) {
  FairQueue<int> queue;
  for (int i = 0; i < 6; ++i) queue.Push({1, 0}, 1, i);
  queue.Push({2, 0}, 1, 1);
  EXPECT_THAT(queue.TakeIf([](int item) { return item % 3 < 2; }),
              testing::ElementsAre(0, 1, 3, 4, 1));
  for (const int expected : {2, 5}) EXPECT_EQ(queue.Pop(), expected);
  EXPECT_TRUE(queue.empty());
}

}  // namespace
}  // namespace raftkv
