// Large values are kept apart from their keys, and a store of format 1 is migrated to that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "store/mvcc/encoded_keys.h"
#include "store/records/value_record.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class ValueLayoutTest : public testing::Test {
 protected:
  static std::string Large(char letter) { return std::string(kApartValueBytes, letter); }

  static void Publish(TestNode* node, uint64_t id, uint32_t feature_level) {
    etcdserverpb::Member member;
    member.set_id(id);
    member.set_feature_level(feature_level);
    node->Apply(CommandType::kMemberAttributes, member);
  }

  // Writes several versions of small, large and very large values, as format 1 stores them.
  void FillWhileAMemberIsOld() {
    Publish(&node_, 1, kFeatureLevel);
    Publish(&node_, 2, kFeatureLevelOfAuth);
    for (int i = 0; i < 30; ++i) {
      node_.Put("k" + std::to_string(i % 12),
                std::string(i % 5 * 1200, static_cast<char>('a' + i % 26)));
    }
    node_.Delete("k3");
  }

  // Returns all that can be read, at every revision.
  std::map<int64_t, std::string> History() {
    std::map<int64_t, std::string> history;
    for (int64_t at = std::max<int64_t>(store().compact_revision(), 1); at <= store().revision();
         ++at) {
      history[at] = node_.GetRange("k", "l", at).value().SerializeAsString();
    }
    return history;
  }

  size_t Stubs() {
    size_t stubs = 0;
    for (const auto& [key, record] : node_.RawContent()) {
      stubs += key.front() == kDataKind && IsStub(record) ? 1 : 0;
    }
    return stubs;
  }

  KvStore& store() { return node_.store(); }
  ValueLayout layout() { return store().applied().layout; }

  TestNode node_;
};

TEST_F(ValueLayoutTest, AStubHasTheDocumentedBytes) {
  node_.Put("k", Large('v'));
  const std::string key = DataKey("k", {2, 0});
  const auto records = node_.RawContent();
  EXPECT_EQ(records.at(key).front(), 2);
  EXPECT_EQ(records.at(key).substr(kRecordHeaderBytes), std::string("\0\1\0\x80\4", 5));
  std::string whole;
  EncodeDataRecord(key, 2, {.create_revision = 2, .version = 1, .value = Large('v')}, &whole);
  EXPECT_EQ(records.at("v" + key.substr(1)), whole);
  EXPECT_EQ(records.at(AppliedKey()).front(), 6);
}

TEST_F(ValueLayoutTest, NoFlushedTableBeginsOrEndsWithALongKey) {
  const std::string key(100'000, 'k');
  for (const char letter : {'a', 'b'}) {
    node_.Put(key, Large(letter));
    ASSERT_TRUE(node_.engine().FlushKv().ok());
  }
  node_.Compact(store().revision());
  node_.CompactAll();
  ASSERT_TRUE(node_.engine().FlushKv().ok());
  rocksdb::ColumnFamilyMetaData kv;
  node_.engine().db()->GetColumnFamilyMetaData(node_.engine().kv().get(), &kv);
  EXPECT_GE(kv.levels.front().files.size(), 3u);
  for (const auto& table : kv.levels.front().files)
    EXPECT_LT(table.smallestkey.size() + table.largestkey.size(), 100u);
  EXPECT_EQ(node_.CountKind(kValueKind), 1u);
}

TEST_F(ValueLayoutTest, AStoreWithOnlySmallValuesKeepsFormat1) {
  Publish(&node_, 1, kFeatureLevelOfAuth);
  node_.Put("k", std::string(kApartValueBytes - 1, 'v'));
  Publish(&node_, 1, kFeatureLevel);
  EXPECT_FALSE(store().MoveValuesStep(1 << 20));
  EXPECT_EQ(node_.RawContent().at(AppliedKey()).front(), kRecordVersion);
  node_.Restart();
  EXPECT_FALSE(store().has_values_to_move());
}

TEST_F(ValueLayoutTest, WhatReturnsNoValueReadsNone) {
  for (const char* key : {"k1", "k2"}) node_.Put(key, Large('v'));
  node_.WriteRaw(ValueKeyOf(DataKey("k1", {2, 0})), std::nullopt);
  node_.Damage(ValueKeyOf(DataKey("k2", {3, 0})));
  node_.Restart();
  using Range = etcdserverpb::RangeRequest;
  EXPECT_EQ(store().Range(Proto<Range>("key: 'k' range_end: 'l' count_only: true"))->count(), 2);
  EXPECT_EQ(store().Range(Proto<Range>("key: 'k' range_end: 'l' keys_only: true"))->kvs_size(), 2);
  EXPECT_EQ(store().Range(Proto<Range>("key: 'k1' keys_only: true"))->kvs(0).mod_revision(), 2);
  EXPECT_TRUE(store().Range(Proto<Range>("key: 'k' range_end: 'l' min_mod_revision: 9")).ok());

  EXPECT_THAT(node_.Get("k1").status().message(), testing::HasSubstr("value is missing"));
  for (const Status& status : {node_.Get("k1").status(), node_.Get("k2").status(),
                               node_.GetRange("k", "l").status(), store().HashAt(0, {}).status()}) {
    EXPECT_EQ(status.code(), Code::kCorruption);
  }
  const HistoryRequest all{.from = 2, .wanted = [](std::string_view) { return Wanted::kChange; }};
  EXPECT_EQ(store().ReadHistory(all).status().code(), Code::kCorruption);

  const ApplyResult result = node_.Apply(CommandType::kTxn, Proto<etcdserverpb::TxnRequest>(R"(
      compare { key: 'k' range_end: 'l' target: VERSION result: EQUAL version: 1 }
      success { request_put { key: 'k1' value: 'new' } }
      success { request_delete_range { key: 'k2' range_end: 'l' } })"));
  EXPECT_TRUE(std::get<etcdserverpb::TxnResponse>(result.response).succeeded());
  EXPECT_EQ(node_.GetRange("k", "l")->kvs_size(), 1);
}

TEST_F(ValueLayoutTest, ACompactionRemovesTheValuesToo) {
  for (const char letter : {'a', 'b', 'c'}) node_.Put("k", Large(letter));
  node_.Put("gone", Large('g'));
  node_.Restart();  // the cache is empty then
  node_.Put("k", Large('d'));
  node_.Delete("gone");
  node_.Compact(store().revision());
  node_.CompactAll();
  EXPECT_EQ(node_.CountKind(kValueKind), 1);
  EXPECT_EQ(node_.Get("k")->kvs(0).value(), Large('d'));
}

TEST_F(ValueLayoutTest, NothingMovesUntilTheLastMemberIsUpgraded) {
  FillWhileAMemberIsOld();
  node_.Restart();
  const auto before = History();
  EXPECT_FALSE(store().MoveValuesStep(1 << 20));
  EXPECT_EQ(layout(), ValueLayout::kInline);
  Publish(&node_, 2, kFeatureLevel);
  EXPECT_FALSE(store().MoveValuesStep(1 << 20));
  EXPECT_EQ(layout(), ValueLayout::kApart);
  EXPECT_EQ(Stubs(), 24);
  EXPECT_EQ(History(), before);
  node_.Restart();
  EXPECT_FALSE(store().has_values_to_move());
}

TEST_F(ValueLayoutTest, AReplayIntoAnEmptyStoreNoticesAnOldMember) {
  FillWhileAMemberIsOld();
  node_.Crash();
  node_.Replay();
  EXPECT_EQ(layout(), ValueLayout::kInline);
}

TEST_F(ValueLayoutTest, AMigrationSurvivesACrashAfterEveryStep) {
  FillWhileAMemberIsOld();
  Publish(&node_, 2, kFeatureLevel);
  const auto before = History();
  const uint32_t hash = store().HashAt(0, {})->hash;
  int crashes = 0;
  // Each round gets one step further, and every other one loses its last step.
  for (int steps = 1; layout() != ValueLayout::kApart; ++steps, ++crashes) {
    for (int i = 0; i < steps / 2; ++i) store().MoveValuesStep(1);
    ASSERT_TRUE(node_.engine().FlushKv().ok());
    store().MoveValuesStep(1);
    node_.Crash();
    ASSERT_TRUE(layout() != ValueLayout::kMixed || store().has_values_to_move());
    ASSERT_EQ(Stubs(), node_.CountKind(kValueKind));
    ASSERT_EQ(layout() == ValueLayout::kInline, Stubs() == 0);
    ASSERT_EQ(History(), before) << "after " << steps << " steps";
  }
  EXPECT_GT(crashes, 30);
  EXPECT_EQ(Stubs(), 24);
  EXPECT_EQ(store().HashAt(0, {})->hash, hash);
}

TEST_F(ValueLayoutTest, WritesAndCompactionsGoOnDuringAMigration) {
  FillWhileAMemberIsOld();
  Publish(&node_, 2, kFeatureLevel);
  for (int i = 0; store().MoveValuesStep(1); ++i) {
    node_.Put("k" + std::to_string(11 - i % 6), Large('z'));
    if (i % 4 == 0) node_.Compact(store().revision() - 3);
    store().CompactStep(2);
  }
  node_.Put("k3", Large('z'));
  node_.Compact(store().revision());
  node_.CompactAll();
  size_t large = 0;
  const etcdserverpb::RangeResponse all = node_.GetRange("k", "l").value();
  for (const auto& kv : all.kvs()) large += kv.value().empty() ? 0 : 1;
  EXPECT_EQ(node_.CountKind(kDataKind), 12);
  EXPECT_EQ(Stubs(), large);
  EXPECT_EQ(node_.CountKind(kValueKind), large);
}

TEST_F(ValueLayoutTest, DamageStopsAMigrationButNotTheNode) {
  FillWhileAMemberIsOld();
  node_.Damage(DataKey("k1", {3, 0}));
  Publish(&node_, 2, kFeatureLevel);
  EXPECT_FALSE(store().MoveValuesStep(1 << 20));
  EXPECT_FALSE(store().has_values_to_move());
  EXPECT_EQ(store().damaged_reads(), 1);
  EXPECT_EQ(node_.GetRange("k", "l")->kvs_size(), 11);
}

TEST_F(ValueLayoutTest, ASnapshotHasTheSameRecordsInEitherLayout) {
  FillWhileAMemberIsOld();
  Publish(&node_, 2, kFeatureLevel);
  etcdserverpb::AlarmRequest alarm;  // its record lies behind the values
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_alarm(etcdserverpb::NOSPACE);
  node_.Apply(CommandType::kAlarm, alarm);
  const std::string records = ChunksOf(&node_, 7).at(1);
  store().MoveValuesStep(1 << 20);
  const std::vector<std::string> chunks = ChunksOf(&node_, 7);
  EXPECT_EQ(chunks.at(1), records);

  TestNode other;
  other.store().SwitchTo(Stage(&other, chunks));
  EXPECT_EQ(other.RawContent(), node_.RawContent());
  EXPECT_FALSE(other.store().has_values_to_move());
}

TEST_F(ValueLayoutTest, EncodedKeysAreWhatProtobufWouldWrite) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(-5);
  grant.set_ttl(60);
  node_.Apply(CommandType::kLeaseGrant, grant);
  for (const size_t size : {0, 1, 127, 128, 600, 1'200'000, 20'000}) {
    etcdserverpb::PutRequest put = PutOf("k" + std::to_string(size), std::string(size, 'v'));
    put.set_lease(size % 2 == 0 ? 0 : grant.id());
    ASSERT_TRUE(node_.Apply(CommandType::kPut, put).status.ok());
  }
  const auto request = Proto<etcdserverpb::RangeRequest>("key: 'k' range_end: 'l' limit: 6");
  EncodedKeys encoded;
  const etcdserverpb::RangeResponse rest = store().Range(request, {.encoded = &encoded}).value();
  EXPECT_TRUE(rest.more());
  EXPECT_EQ(rest.count(), 7);
  EXPECT_EQ(rest.kvs_size(), 0);
  ASSERT_TRUE(store().Range(request, {.encoded = &encoded}).ok()) << "a read may begin again";
  EXPECT_EQ(encoded.keys(), 6);
  EXPECT_EQ(encoded.last_key(), "k20000");
  EXPECT_TRUE(Join(encoded.TakeAnswer(rest)) == store().Range(request)->SerializeAsString());
}

}  // namespace
}  // namespace raftkv::store
