// Compares the counts under quotas, and the growth that is foretold for a write, with a list of all keys.
#include "store/quotas/prefix_counts.h"

#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "store/quotas/growth.h"
#include "store/random_requests.h"
#include "store/records/rules.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class CountingRun {
 public:
  explicit CountingRun(uint64_t seed)
      : requests_(seed),
        node_(nullptr, {}, LiveIndexLimits{size_t{1000} << (seed % 3 * 3), 4},
              seed % 2 == 0 ? SliceLimits() : SliceLimits{kVersionBytes, kVersionBytes}) {
    std::set<std::string> prefixes;
    for (const std::string& key : RandomRequests::Keys()) {
      for (size_t size = 0; size <= key.size(); ++size) prefixes.insert(key.substr(0, size));
    }
    prefixes_.assign(prefixes.begin(), prefixes.end());
    etcdserverpb::Member member;  // lets large values be kept apart
    member.set_id(1);
    member.set_feature_level(kFeatureLevel);
    node_.AppendConfig({.voters = {NodeId(1)}});
    node_.Append(CommandType::kMemberAttributes, member);
    node_.ApplyPending();
  }

  // Applies a batch of writes. A count may begin before it, and end after it.
  void Batch() {
    Rng& rng = requests_.rng();
    const auto pass = store().prefix_counts()->BeginPass(AnyPrefix());
    for (uint64_t i = rng.Between(1, 6); i > 0; --i) {
      const RandomCommand command = Next();
      node_.Append(command.type, *command.request, command.session, command.time_ms);
      if (rng.Percent(20)) node_.Append(CommandType::kRule, AnyChange());
    }
    if (rng.Percent(20)) {
      const std::string large(rng.Between(500, 3000), 'v');
      node_.Append(CommandType::kPut, PutOf(AnyPrefix() + "large", large));
    }
    node_.ApplyPending(0, /*awaited=*/rng.Percent(50));
    const auto run = [&](MvccView* view, const ReadBounds& bounds) {
      if (!pass || bounds.compact_revision > pass->revision) return Status::Ok();
      return store().prefix_counts()->RunPass(*pass, view);
    };
    ASSERT_TRUE(store().ReadInBulk(nullptr, run).ok());
    ASSERT_TRUE(store().CountPrefix(AnyPrefix()).ok());
    if (rng.Percent(2)) node_.Restart();
  }

  // Returns how many complete counts it has compared.
  int CheckCounts() {
    int compared = 0;
    const std::vector<KeysAndBytes> expected = UseByListing();
    for (size_t i = 0; i < prefixes_.size(); ++i) {
      const PrefixCounts::Count count = store().prefix_counts()->Of(prefixes_[i]);
      EXPECT_LE(count.use.bytes, expected[i].bytes);
      if (!count.is_complete) continue;
      EXPECT_EQ(count.use, expected[i]) << Printable(prefixes_[i]);
      ++compared;
    }
    return compared;
  }

  // Returns whether the next command was a transaction that changed the use.
  bool CheckGrowth() {
    const RandomCommand command = Next();
    const std::vector<KeysAndBytes> before = UseByListing();
    PrefixChanges foretold(std::make_shared<PrefixSet>(prefixes_));
    PrefixChanges most = foretold;
    const auto* const txn = dynamic_cast<const etcdserverpb::TxnRequest*>(command.request.get());
    if (txn != nullptr) {
      AddMostGrowth(*txn, &most);
      const auto add = [&](MvccView* view, const ReadBounds& bounds) {
        return AddGrowth(view, bounds, *txn, &foretold);
      };
      EXPECT_TRUE(store().ReadView(nullptr, add).ok());
    }
    if (!node_.Apply(command.type, *command.request).status.ok() || txn == nullptr) return false;
    const std::vector<KeysAndBytes> after = UseByListing();
    for (size_t i = 0; i < prefixes_.size(); ++i) {
      const KeysAndBytes growth = after[i] - before[i];
      EXPECT_LE(foretold.sums()[i].bytes, most.sums()[i].bytes);
      EXPECT_LE(growth.bytes, foretold.sums()[i].bytes);
      if (!DeletesToTheEnd(*txn)) {
        EXPECT_EQ(growth, foretold.sums()[i]) << txn->ShortDebugString();
      }
    }
    return before != after;
  }

 private:
  // Only such a delete may remove what its own transaction has put.
  static bool DeletesToTheEnd(const etcdserverpb::TxnRequest& txn) {
    for (const auto* branch : {&txn.success(), &txn.failure()}) {
      for (const etcdserverpb::RequestOp& op : *branch) {
        if (op.request_delete_range().range_end() == std::string(1, '\0')) return true;
        if (op.has_request_txn() && DeletesToTheEnd(op.request_txn())) return true;
      }
    }
    return false;
  }

  KvStore& store() { return node_.store(); }
  RandomCommand Next() { return requests_.Next(store().revision(), store().compact_revision()); }
  const std::string& AnyPrefix() { return prefixes_[requests_.rng().Below(prefixes_.size())]; }

  raftkvpb::RuleChange AnyChange() {
    raftkvpb::RuleChange change;
    change.mutable_rule()->mutable_quota()->set_prefix(AnyPrefix());
    change.mutable_rule()->mutable_quota()->set_max_keys(1);
    change.set_remove(requests_.rng().Percent(30));
    return change;
  }

  std::vector<KeysAndBytes> UseByListing() {
    std::vector<KeysAndBytes> use(prefixes_.size());
    const auto all = node_.GetRange(std::string(1, '\0'), std::string(1, '\0'));
    for (const mvccpb::KeyValue& kv : all->kvs()) {
      for (size_t i = 0; i < prefixes_.size(); ++i) {
        if (kv.key().starts_with(prefixes_[i]))
          use[i] += {1, std::ssize(kv.key()) + std::ssize(kv.value())};
      }
    }
    return use;
  }

  RandomRequests requests_;
  TestNode node_;
  std::vector<std::string> prefixes_;
};

TEST(PrefixCounts, AgreeWithAListOfAllKeys) {
  for (uint64_t seed = 1; seed <= 6 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    CountingRun run(seed);
    int compared = 0;
    int changes = 0;
    for (int i = 0; i < 150 && !HasFailure(); ++i) {
      run.Batch();
      changes += run.CheckGrowth() ? 1 : 0;
      compared += run.CheckCounts();
    }
    EXPECT_GT(compared, 100);
    EXPECT_GT(changes, 0);
  }
}

}  // namespace
}  // namespace raftkv::store
