// Compares reads whose keys go through a temporary file with the same reads in memory.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "common/files/spill_files.h"
#include "common/message_reader.h"
#include "store/random_requests.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

template <typename Read>
void ExpectSameWhenEncoded(EncodedKeys* keys, int* spilled, const Read& read) {
  keys->Clear();
  const auto expected = read(ReadLimits{});
  const auto rest = read(ReadLimits{.encoded = keys});
  ASSERT_EQ(rest.status().code(), expected.status().code());
  if (!rest.ok()) return;
  if (keys->has_spilled()) ++*spilled;
  EXPECT_TRUE(MessageReader(keys->TakeAnswer(*rest)).ReadRest().value() ==
              expected->SerializeAsString());
}

// The memory is for one to a few keys, so sorting takes many passes. The seed is fixed, so running
// the test again replays it.
TEST(SpilledReadsTest, RandomRangesAndTransactionsHaveTheSameBytes) {
  RandomRequests requests(1);
  // Now and then the disk is full, and the other keys stay in memory.
  SpillSpace space(testing::TempDir(), 0,
                   [&] { return requests.rng().Percent(10) ? 0 : uint64_t{1} << 40; });
  TestNode node;
  const KvStore& store = node.store();
  int spilled = 0;
  for (int step = 0; step < 1000 && !HasFailure(); ++step) {
    const RandomCommand command = requests.Next(store.revision(), store.compact_revision());
    node.Apply(command.type, *command.request, command.session, command.time_ms);
    const auto keys_there_are = RandomRequests::Keys();
    node.Put(keys_there_are[requests.rng().Below(keys_there_are.size())] + "x",
             std::string(requests.rng().Below(3000), 'v'));
    etcdserverpb::TxnRequest txn;
    const auto add_range = [&](etcdserverpb::TxnRequest* to) {
      *to->add_success()->mutable_request_range() =
          requests.Range(store.revision(), store.compact_revision());
    };
    add_range(&txn);
    add_range(txn.add_success()->mutable_request_txn());
    txn.add_success()->mutable_request_txn();
    add_range(&txn);
    SCOPED_TRACE("step " + std::to_string(step) + ": " + txn.ShortDebugString());
    EncodedKeys keys;
    keys.SpillTo(&space, requests.rng().Below(600));
    ExpectSameWhenEncoded(&keys, &spilled,
                          [&](const ReadLimits& limits) { return store.ReadOnlyTxn(txn, limits); });
    ExpectSameWhenEncoded(&keys, &spilled, [&](const ReadLimits& limits) {
      return store.Range(txn.success(0).request_range(), limits);
    });
  }
  EXPECT_GT(spilled, 100);
}

TEST(SpilledReadsTest, FilesLeaveRoomOnTheDiskAndGiveWayToWrites) {
  constexpr uint64_t kReserve = 1000;
  uint64_t free = 2 * kReserve + 600;
  SpillSpace space(testing::TempDir(), kReserve, [&] { return free; });
  const auto file = std::make_shared<SpillFile>(&space);
  const std::string bytes(100, 'x');
  const auto first = file->Write(bytes);
  for (free -= bytes.size(); file->Write(bytes) != nullptr;) free -= bytes.size();
  EXPECT_EQ(space.used_bytes(), 300u);
  EXPECT_EQ(*first->Read(0).value().bytes, bytes);
  free = kReserve + 400;
  EXPECT_EQ(first->Read(0).status().code(), Code::kUnavailable);
}

}  // namespace
}  // namespace raftkv::store
