// Large values are kept apart from their keys.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "store/mvcc/encoded_keys.h"
#include "store/records/value_record.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

class ValueLayoutTest : public testing::Test {
 protected:
  static std::string Large(char letter) { return std::string(kApartValueBytes, letter); }

  KvStore& store() { return node_.store(); }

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

TEST_F(ValueLayoutTest, ANewStoreHasFormat2FromItsFirstEntry) {
  node_.AppendNoop();
  node_.ApplyPending();
  node_.Restart();
  EXPECT_EQ(store().applied().layout, ValueLayout::kApart);
}

TEST_F(ValueLayoutTest, AnInstalledSnapshotHasFormat2AlsoWithoutLargeValues) {
  node_.Put("k", std::string(kApartValueBytes - 1, 'v'));
  TestNode other;
  other.store().SwitchTo(Stage(&other, ChunksOf(&node_, 7)));
  EXPECT_EQ(other.store().applied().layout, ValueLayout::kApart);
  EXPECT_EQ(other.CountKind(kValueKind), 0u);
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
