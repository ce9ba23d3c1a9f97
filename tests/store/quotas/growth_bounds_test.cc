// A write that would add more than its bounds allow does nothing, on every replica.
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/errors/reason.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class GrowthBoundsTest : public testing::Test {
 protected:
  // Applies a write in one batch with what was appended before it. Returns whether it was carried out.
  bool Fits(CommandType type, const google::protobuf::MessageLite& request,
            const std::vector<GrowthBound>& bounds, const SessionRef& session = {}) {
    node_.AppendEncoded(EncodeCommand(type, 1, session, request.SerializeAsString(), {}, bounds));
    const Status status = node_.ApplyPending().back().status;
    EXPECT_TRUE(status.ok() || status.reason() == Reason::kQuotaExceeded) << status;
    return status.ok();
  }
  bool Has(const std::string& key) { return node_.Get(key)->count() == 1; }

  static etcdserverpb::TxnRequest TwoKeysIfFlagged() {
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare* const compare = txn.add_compare();
    compare->set_key("flag");
    compare->set_result(etcdserverpb::Compare::GREATER);
    for (const char* key : {"other", "p/a", "p/b"})
      *txn.add_success()->mutable_request_put() = PutOf(key, "v");
    return txn;
  }

  TestNode node_;
};

TEST_F(GrowthBoundsTest, ATransactionIsHeldToTheBranchThatItReallyTakes) {
  EXPECT_TRUE(Fits(CommandType::kTxn, TwoKeysIfFlagged(), {{"p/", 0, 0}}));
  node_.Append(CommandType::kPut, PutOf("flag", ""));
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged(), {{"p/", 1, 8}}));
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged(), {{"p/", 2, 7}}));
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged(), {{"", 2, 99}, {"p/", 2, 8}}));
  EXPECT_FALSE(Has("other"));
  EXPECT_EQ(node_.store().revision(), 2);
  EXPECT_TRUE(Fits(CommandType::kTxn, TwoKeysIfFlagged(), {{"", 3, 14}, {"p/", 2, 8}}));
  EXPECT_TRUE(Has("p/b"));

  const auto applied = node_.LogicalContent();
  node_.Crash();
  node_.Replay(/*batch=*/1);
  EXPECT_EQ(node_.LogicalContent(), applied);
}

TEST_F(GrowthBoundsTest, ADeleteCountsOnlyWhileItsKeyIsThere) {
  const auto replace_old_by = [this](const std::string& key) {
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_delete_range() = DeleteOf("p/o", "p/p");
    *txn.add_success()->mutable_request_put() = PutOf(key, "v");
    return Fits(CommandType::kTxn, txn, {{"p/", 0, 0}});
  };
  node_.Put("p/old", "v");
  EXPECT_TRUE(replace_old_by("p/a"));
  EXPECT_FALSE(replace_old_by("p/b"));
}

TEST_F(GrowthBoundsTest, AnUpdateDoesNotBringBackADeletedKey) {
  node_.Put("p/a", std::string(3000, 'v'));
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", std::string(3002, 'v')), {{"p/", 0, 1}}));
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", std::string(3001, 'v')), {{"p/", 0, 1}}));
  node_.Append(CommandType::kDeleteRange, DeleteOf("p/a"));
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", ""), {{"p/", 0, 9999}}));
  EXPECT_FALSE(Has("p/a"));
}

TEST_F(GrowthBoundsTest, ASessionRemembersOnlyTheTryThatFitted) {
  const SessionRef session{"c", 1};
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", ""), {{"p/", 0, 0}}, session));
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", ""), {{"p/", 1, 3}}, session));
  node_.Delete("p/a");
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", ""), {{"p/", 0, 0}}, session));
  EXPECT_FALSE(Has("p/a"));
}

}  // namespace
}  // namespace raftkv::store
