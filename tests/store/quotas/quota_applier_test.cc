// A write that does not fit its quotas does nothing, on every replica.
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/errors/reason.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class QuotaApplierTest : public testing::Test {
 protected:
  // The quota is applied together with the next write.
  void SetQuota(const std::string& prefix, uint64_t keys, uint64_t bytes = 9999,
                bool remove = false) {
    raftkvpb::RuleChange change;
    raftkvpb::Quota* const quota = change.mutable_rule()->mutable_quota();
    quota->set_prefix(prefix);
    quota->set_max_keys(keys);
    quota->set_max_bytes(bytes);
    change.set_remove(remove);
    node_.Append(CommandType::kRule, change);
  }
  void Append(CommandType type, const google::protobuf::MessageLite& request,
              const SessionRef& session = {}) {
    node_.AppendEncoded(EncodeCommand(type, 1, session, request.SerializeAsString(), {}, named_));
  }
  // Applies a write at once with what was appended before it. Returns whether it was carried out.
  bool Fits(CommandType type, const google::protobuf::MessageLite& request,
            const SessionRef& session = {}) {
    Append(type, request, session);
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
  std::vector<CountedQuota> named_{{"", 0}, {"p/", 0}};
};

TEST_F(QuotaApplierTest, ATransactionIsJudgedByTheBranchThatItReallyTakes) {
  SetQuota("p/", 0, 0);
  EXPECT_TRUE(Fits(CommandType::kTxn, TwoKeysIfFlagged()));
  node_.Append(CommandType::kPut, PutOf("flag", ""));
  SetQuota("p/", 1, 8);
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged()));
  SetQuota("p/", 2, 7);
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged()));
  SetQuota("p/", 2, 8);
  SetQuota("", 3, 99);
  EXPECT_FALSE(Fits(CommandType::kTxn, TwoKeysIfFlagged()));
  EXPECT_FALSE(Has("other"));
  EXPECT_EQ(node_.store().revision(), 2);
  SetQuota("", 4, 18);
  EXPECT_TRUE(Fits(CommandType::kTxn, TwoKeysIfFlagged()));
  EXPECT_TRUE(Has("p/b"));
}

TEST_F(QuotaApplierTest, ADeleteCountsOnlyWhileItsKeyIsThere) {
  const auto replace_old_by = [this](const std::string& key) {
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_delete_range() = DeleteOf("p/o", "p/p");
    *txn.add_success()->mutable_request_put() = PutOf(key, "v");
    return Fits(CommandType::kTxn, txn);
  };
  node_.Put("p/old", "v");
  SetQuota("p/", 1);
  EXPECT_TRUE(replace_old_by("p/a"));
  EXPECT_FALSE(replace_old_by("p/b"));
}

TEST_F(QuotaApplierTest, AnUpdateHasAMarginButDoesNotBringBackADeletedKey) {
  node_.Put("p/a", std::string(2997, 'v'));
  SetQuota("p/", 0, 3000);
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", std::string(2997 + 151, 'v'))));
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", std::string(2997 + 150, 'v'))));
  named_ = {{"p/", 3001}};
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", std::string(2997 + 151, 'v'))));
  node_.Append(CommandType::kDeleteRange, DeleteOf("p/a"));
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", "")));
  EXPECT_FALSE(Has("p/a"));
}

TEST_F(QuotaApplierTest, OnlyAQuotaThatIsNamedAndStillExistsRefuses) {
  SetQuota("p/", 0);
  SetQuota("q/", 0);
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("q/a", "")));
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", "")));
  SetQuota("p/", 0, 0, /*remove=*/true);
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", "")));
}

TEST_F(QuotaApplierTest, ASessionRemembersOnlyTheTryThatFitted) {
  const SessionRef session{"c", 1};
  SetQuota("p/", 0);
  EXPECT_FALSE(Fits(CommandType::kPut, PutOf("p/a", ""), session));
  SetQuota("p/", 1);
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", ""), session));
  node_.Delete("p/a");
  SetQuota("p/", 0);
  EXPECT_TRUE(Fits(CommandType::kPut, PutOf("p/a", ""), session));
  EXPECT_FALSE(Has("p/a"));
}

// Replicas differ in their batches, and in when they have counted.
TEST_F(QuotaApplierTest, AReplayInOtherBatchesRefusesTheSameWrites) {
  constexpr unsigned kSeed = 1;
  std::mt19937 random(kSeed);
  SCOPED_TRACE(testing::Message() << "seed " << kSeed);
  const auto any_key = [&] {
    return (random() % 4 == 0 ? "q/" : "p/") + std::to_string(random() % 12);
  };
  int refused = 0;
  for (int step = 0; step < 1500; ++step) {
    const auto kind = random() % 40;
    if (kind == 0) {
      SetQuota(random() % 2 == 0 ? "" : "p/", 3 + random() % 8, 5000 + random() % 9000,
               random() % 4 == 0);
    } else if (kind < 8) {
      node_.Append(CommandType::kDeleteRange, DeleteOf(any_key(), kind == 1 ? any_key() : ""));
    } else {
      Append(CommandType::kPut, PutOf(any_key(), std::string(random() % 3000, 'v')));
    }
    if (random() % 20 != 0) continue;
    for (const ApplyResult& result : node_.ApplyPending())
      refused += result.status.reason() == Reason::kQuotaExceeded ? 1 : 0;
    if (step < 700) {
      ASSERT_TRUE(node_.engine().FlushKv().ok());
    }
  }
  node_.ApplyPending();
  EXPECT_GT(refused, 100);

  const auto applied = node_.LogicalContent();
  for (const size_t batch : {size_t{1}, size_t{7}, size_t{1000}}) {
    node_.Crash();
    node_.Replay(batch);
    EXPECT_EQ(node_.LogicalContent(), applied) << batch;
  }
}

}  // namespace
}  // namespace raftkv::store
