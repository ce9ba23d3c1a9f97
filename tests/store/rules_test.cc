// Quotas and limits on clients as replicated state.
#include "store/records/rules.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "revisions.pb.h"
#include "store/quotas/prefix_counts.h"
#include "store/rights_changes.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

raftkvpb::RuleChange SetQuota(const std::string& prefix, uint64_t keys = 5) {
  raftkvpb::RuleChange change;
  change.mutable_rule()->mutable_quota()->set_prefix(prefix);
  change.mutable_rule()->mutable_quota()->set_max_keys(keys);
  return change;
}

raftkvpb::RuleChange SetClientLimit(raftkvpb::ClientLimit::Kind kind, const std::string& name) {
  raftkvpb::RuleChange change;
  raftkvpb::ClientLimit* const limit = change.mutable_rule()->mutable_client_limit();
  limit->set_kind(kind);
  limit->set_name(name);
  limit->set_requests_per_second(10);
  return change;
}

raftkvpb::RuleChange Removal(raftkvpb::RuleChange change) {
  change.set_remove(true);
  return change;
}

class RulesTest : public testing::Test {
 protected:
  Status Change(const raftkvpb::RuleChange& change) {
    return node_.Apply(CommandType::kRule, change).status;
  }

  TestNode node_;
};

TEST_F(RulesTest, TheStampChangesWithEachChangeAndIsZeroWithoutRules) {
  EXPECT_EQ(node_.store().rules_stamp(), 0U);
  ASSERT_TRUE(Change(SetQuota("a")).ok());
  const uint64_t first = node_.store().rules_stamp();
  const auto rules = node_.store().rules();
  node_.Put("a", "1");
  EXPECT_EQ(node_.store().rules_stamp(), first);
  ASSERT_TRUE(Change(SetQuota("a", 9)).ok());
  EXPECT_THAT(node_.store().rules_stamp(), testing::AllOf(testing::Ne(0U), testing::Ne(first)));
  EXPECT_EQ(rules->quotas.at("a").max_keys(), 5U) << "a reader's copy stays as it is";
  ASSERT_TRUE(Change(Removal(SetQuota("a"))).ok());
  EXPECT_EQ(node_.store().rules_stamp(), 0U);
  EXPECT_EQ(node_.CountKind(kRuleKind), 0U);
  EXPECT_EQ(Change(Removal(SetQuota("a"))).code(), Code::kNotFound);
}

TEST_F(RulesTest, SurviveARestartAndComeWithASnapshot) {
  const std::string binary("\0\xff", 2);
  node_.Put("key", "value");
  for (const auto& change :
       {SetQuota(""), SetQuota(binary), SetClientLimit(raftkvpb::ClientLimit::USER, "x"),
        SetClientLimit(raftkvpb::ClientLimit::ADDRESS, "x")}) {
    ASSERT_TRUE(Change(change).ok());
  }
  node_.Restart();
  TestNode other;
  other.Apply(CommandType::kRule, SetQuota(""));
  ASSERT_TRUE(other.store().CountPrefix("").ok());
  other.store().SwitchTo(Stage(&other, ChunksOf(&node_, 1)));
  for (KvStore* const store : {&node_.store(), &other.store()}) {
    EXPECT_NE(store->rules_stamp(), 0U);
    EXPECT_EQ(store->rules()->quotas.at(binary).number(), 2U);
    EXPECT_EQ(store->rules()->client_limits.size(), 2U);
    EXPECT_FALSE(store->prefix_counts()->Of("").is_complete);
    ASSERT_TRUE(store->CountPrefix("").ok());
    EXPECT_EQ(store->prefix_counts()->Of("").use, (KeysAndBytes{1, 8}));
  }
}

TEST_F(RulesTest, TheirNumberAndTheirNamesAreBounded) {
  for (size_t i = 0; i < kQuotasMax; ++i)
    node_.Append(CommandType::kRule, SetQuota(std::to_string(i)));
  node_.ApplyPending();
  EXPECT_THAT(Change(SetQuota("more")).message(), testing::HasSubstr("at most 256 quotas"));
  EXPECT_TRUE(Change(SetQuota("7", 1)).ok());
  EXPECT_TRUE(Change(Removal(SetQuota("7"))).ok());
  EXPECT_EQ(Change(SetQuota(std::string(kRuleNameBytesMax + 1, 'p'))).code(),
            Code::kInvalidArgument);
  EXPECT_TRUE(Change(SetQuota("more")).ok());
  EXPECT_EQ(node_.store().rules()->quotas.at("more").number(), 8U);

  Rules rules;
  for (size_t i = 0; i <= kClientLimitsMax; ++i) {
    EXPECT_EQ(rules.Apply(SetClientLimit(raftkvpb::ClientLimit::USER, std::to_string(i))).ok(),
              i < kClientLimitsMax);
  }
}

TEST_F(RulesTest, ARuleThatLimitsNothingIsRefused) {
  raftkvpb::RuleChange quota = SetQuota("a");
  quota.mutable_rule()->mutable_quota()->clear_max_keys();
  for (const auto& change :
       {quota, raftkvpb::RuleChange(), SetClientLimit(raftkvpb::ClientLimit::USER, "")}) {
    EXPECT_EQ(Change(change).code(), Code::kInvalidArgument);
  }
  EXPECT_TRUE(node_.store().rules()->empty());
}

TEST_F(RulesTest, OnlyRootChangesThem) {
  for (const rights::Change& change :
       {AddUser("root"), AddRole("root"), GrantRole("root", "root"), AddUser("app"), Enable()}) {
    ASSERT_TRUE(node_.Apply(CommandType::kAuth, change).status.ok());
  }
  EXPECT_EQ(node_.ApplyAs(Caller{"app"}, CommandType::kRule, SetQuota("a")).status,
            ErrPermissionDenied());
  EXPECT_EQ(Change(SetQuota("a")), ErrUserEmpty());
  EXPECT_TRUE(node_.store().rules()->empty());
  EXPECT_TRUE(node_.ApplyAs(Caller{"root"}, CommandType::kRule, SetQuota("a")).status.ok());
}

TEST_F(RulesTest, AQuotaNeverDecidesWhatAWriteDoes) {
  ASSERT_TRUE(Change(SetQuota("", 0)).ok());
  ASSERT_TRUE(node_.store().CountPrefix("").ok());
  EXPECT_TRUE(node_.Put("a", "1").status.ok());
}

TEST_F(RulesTest, CopiedKeysCountWhateverTheirVersion) {
  ASSERT_TRUE(Change(SetQuota("")).ok());
  ASSERT_TRUE(node_.store().CountPrefix("").ok());
  raftkvpb::CopyRequest copy;
  copy.set_source(7);
  copy.set_after(1);
  copy.set_compact_revision(50);
  raftkvpb::CopiedRevision* const revision = copy.add_revisions();
  revision->set_revision(50);
  revision->add_changes()->set_key("deleted");
  raftkvpb::CopiedChange* const put = revision->add_changes();
  put->set_key("old");
  put->set_version(5);
  put->set_create_revision(10);
  ASSERT_TRUE(node_.Apply(CommandType::kCopy, copy).status.ok());
  EXPECT_EQ(node_.store().prefix_counts()->Of("").use, (KeysAndBytes{1, 3}));
}

TEST_F(RulesTest, ADamagedRuleStopsTheStart) {
  ASSERT_TRUE(Change(SetQuota("a")).ok());
  node_.Damage(RuleKey(SetQuota("a").rule()));
  EXPECT_EQ(node_.TryRestart().code(), Code::kCorruption);
}

}  // namespace
}  // namespace raftkv::store
