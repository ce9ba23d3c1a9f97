// Leases in the applied state: what etcd answers, what is deleted in which revision, and that every
// replica comes to the same.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "store/lease_applier.h"
#include "store/records/lease.h"
#include "store/records/mvcc.h"
#include "store/snapshot/restore.h"
#include "store/store_harness.h"
#include "store/tables/lease_reader.h"

namespace raftkv::store {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr int64_t kLowestId = std::numeric_limits<int64_t>::min();

etcdserverpb::LeaseGrantRequest GrantOf(int64_t id, int64_t ttl) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(ttl);
  return request;
}

etcdserverpb::LeaseRevokeRequest RevokeOf(int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  return request;
}

etcdserverpb::PutRequest PutWith(const std::string& key, int64_t lease) {
  etcdserverpb::PutRequest request = PutOf(key, "v");
  request.set_lease(lease);
  return request;
}

class LeaseTest : public testing::Test {
 protected:
  ApplyResult Grant(int64_t id, int64_t ttl = 60) {
    return node_.Apply(CommandType::kLeaseGrant, GrantOf(id, ttl));
  }
  ApplyResult Revoke(int64_t id) { return node_.Apply(CommandType::kLeaseRevoke, RevokeOf(id)); }
  ApplyResult Put(const std::string& key, int64_t lease) {
    return node_.Apply(CommandType::kPut, PutWith(key, lease));
  }
  Lease Find(int64_t id) { return node_.store().FindLease(id).value().value_or(Lease()); }
  std::vector<std::string> Keys(int64_t id) { return KeysOfLease(node_.store(), id).value(); }

  // As the leader of term 1, which all entries here are of.
  void Expire(const std::vector<int64_t>& ids, Term term = Term(1)) {
    LeaseExpiry expiry;
    expiry.term = term;
    for (const int64_t id : ids) expiry.leases.push_back({id, Find(id).granted});
    Apply(CommandType::kLeaseExpire, EncodeLeaseExpiry(expiry));
  }
  void Apply(CommandType type, const std::string& body) {
    node_.AppendRaw(type, body);
    ASSERT_TRUE(node_.ApplyPending().at(0).status.ok());
  }

  // The keys that exist.
  std::vector<std::string> Live() {
    std::vector<std::string> keys;
    const std::string all(1, '\0');
    const StatusOr<etcdserverpb::RangeResponse> range = node_.GetRange(all, all);
    for (const auto& kv : range->kvs()) keys.push_back(kv.key());
    return keys;
  }

  TestNode node_;
};

TEST_F(LeaseTest, DoesNotStepOverTheKeysOfLeasesThatHaveEnded) {
  for (int64_t id = 1; id <= 100; ++id) {
    Grant(id);
    Put(std::to_string(id), id);
    if (id > 1) Revoke(id);
  }
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  EXPECT_THAT(Keys(1), ElementsAre("1"));
  Revoke(1);
  EXPECT_EQ(rocksdb::get_perf_context()->internal_delete_skipped_count, 0u);
}

TEST_F(LeaseTest, ManyPutsReadTheirLeaseOnceAndStillNoticeItsEnd) {
  Grant(1);
  ASSERT_TRUE(Put("first", 1).status.ok());
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Put(std::to_string(i), 1).status.ok());
  EXPECT_EQ(rocksdb::get_perf_context()->get_from_memtable_count, 0u);
  Revoke(1);
  EXPECT_EQ(Put("late", 1).status, ErrLeaseNotFound());
}

TEST_F(LeaseTest, FindsTheKeysOfTheLastIdsOfEachSign) {
  for (const int64_t id : {int64_t{-1}, std::numeric_limits<int64_t>::max()}) {
    Grant(id);
    Put("\xff\xff", id);
    EXPECT_THAT(Keys(id), ElementsAre("\xff\xff"));
    Revoke(id);
    EXPECT_THAT(Live(), IsEmpty());
  }
}

TEST_F(LeaseTest, GrantsAndFindsByIdAndInOrder) {
  const ApplyResult granted = Grant(7, 60);
  ASSERT_TRUE(granted.status.ok());
  const auto& response = std::get<etcdserverpb::LeaseGrantResponse>(granted.response);
  EXPECT_EQ(response.id(), 7);
  EXPECT_EQ(response.ttl(), 60);
  EXPECT_EQ(response.header().revision(), 1) << "a grant makes no revision";
  EXPECT_EQ(Find(7), (Lease{.id = 7, .ttl_s = 60, .granted = Index(1)}));
  EXPECT_EQ(node_.store().FindLease(8).value(), std::nullopt);

  EXPECT_EQ(Grant(7).status, ErrLeaseExists());
  for (const int64_t id : {int64_t{300}, int64_t{-3}, kLowestId})
    ASSERT_TRUE(Grant(id).status.ok());
  const auto ids = [&](std::optional<int64_t> after, size_t max) {
    std::vector<int64_t> found;
    const std::vector<Lease> leases = node_.store().Leases(after, max).value();
    for (const Lease& lease : leases) found.push_back(lease.id);
    return found;
  };
  EXPECT_THAT(ids(std::nullopt, 10), ElementsAre(kLowestId, -3, 7, 300));
  EXPECT_THAT(ids(std::nullopt, 2), ElementsAre(kLowestId, -3));
  EXPECT_THAT(ids(-3, 10), ElementsAre(7, 300));
  EXPECT_THAT(ids(std::numeric_limits<int64_t>::max(), 10), IsEmpty());
  EXPECT_EQ(node_.store().applied().leases, 4u);
}

TEST_F(LeaseTest, ARevokeDeletesTheKeysInByteOrderInOneRevision) {
  Grant(7);
  Grant(8);
  Put("z2", 7);
  Put("z1", 7);
  Put("other", 8);
  const int64_t before = node_.store().revision();
  EXPECT_EQ(HeaderRevision(Revoke(7)), before + 1);
  EXPECT_EQ(node_.store().revision(), before + 1);
  EXPECT_THAT(Live(), ElementsAre("other"));
  std::vector<std::string> deleted;
  for (uint32_t sub = 0; sub < 2; ++sub) {
    const std::string key = RevisionKey({before + 1, sub});
    RevisionRecord record;
    const auto content = node_.RawContent();
    ASSERT_TRUE(DecodeRevisionRecord(key, content.at(key), &record).ok());
    EXPECT_TRUE(record.tombstone);
    deleted.emplace_back(record.user_key);
  }
  EXPECT_THAT(deleted, ElementsAre("z1", "z2"));

  EXPECT_EQ(Revoke(7).status, ErrLeaseNotFound());
  Grant(9);
  EXPECT_EQ(HeaderRevision(Revoke(9)), before + 1) << "without keys there is no revision";
}

TEST_F(LeaseTest, AKeyHasTheLeaseOfItsLastPut) {
  for (const int64_t id : {1, 2, 3}) Grant(id);
  Put("moved", 1);
  Put("moved", 2);
  Put("detached", 1);
  node_.Put("detached", "v");
  Put("deleted", 1);
  node_.Delete("deleted");
  Put("kept", 1);
  etcdserverpb::PutRequest keeps = PutOf("kept", "new");
  keeps.set_ignore_lease(true);
  node_.Apply(CommandType::kPut, keeps);
  node_.Restart();
  EXPECT_THAT(Keys(1), ElementsAre("kept"));
  EXPECT_THAT(Keys(2), ElementsAre("moved"));
  Revoke(1);
  EXPECT_THAT(Live(), ElementsAre("detached", "moved"));
  Revoke(2);
  EXPECT_THAT(Live(), ElementsAre("detached"));
  EXPECT_EQ(node_.CountKind(kLeaseKeyKind), 0u);
  EXPECT_EQ(node_.CountKind(kLeaseKind), 1u);
}

TEST_F(LeaseTest, APutWithAMissingLeaseChangesNothing) {
  EXPECT_EQ(Put("a", 7).status, ErrLeaseNotFound());
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = PutOf("b", "v");
  *txn.add_success()->mutable_request_put() = PutWith("a", 7);
  EXPECT_EQ(node_.Apply(CommandType::kTxn, txn).status, ErrLeaseNotFound());
  EXPECT_EQ(node_.store().revision(), 1);

  // A put looks for its lease first, a transaction for its keys.
  etcdserverpb::PutRequest both = PutWith("a", 7);
  both.clear_value();
  both.set_ignore_value(true);
  EXPECT_EQ(node_.Apply(CommandType::kPut, both).status, ErrLeaseNotFound());
  txn.Clear();
  *txn.add_success()->mutable_request_put() = both;
  EXPECT_EQ(node_.Apply(CommandType::kTxn, txn).status, ErrKeyNotFound());
}

TEST_F(LeaseTest, EntriesOfOneBatchSeeEachOther) {
  node_.Append(CommandType::kLeaseGrant, GrantOf(7, 60));
  node_.Append(CommandType::kPut, PutWith("b", 7));
  node_.Append(CommandType::kPut, PutWith("a", 7));
  node_.Append(CommandType::kPut, PutWith("c", 7));
  node_.Append(CommandType::kPut, PutOf("c", "without"));
  node_.Append(CommandType::kLeaseGrant, GrantOf(7, 60));
  node_.Append(CommandType::kLeaseRevoke, RevokeOf(7));
  node_.Append(CommandType::kPut, PutWith("d", 7));
  node_.Append(CommandType::kLeaseGrant, GrantOf(7, 90));
  const std::vector<ApplyResult> results = node_.ApplyPending();
  EXPECT_EQ(results[5].status, ErrLeaseExists());
  EXPECT_EQ(HeaderRevision(results[6]), 6);
  EXPECT_EQ(results[7].status, ErrLeaseNotFound());
  EXPECT_THAT(Live(), ElementsAre("c"));
  EXPECT_EQ(Find(7), (Lease{.id = 7, .ttl_s = 90, .granted = Index(9)}));
  EXPECT_THAT(Keys(7), IsEmpty());
}

TEST_F(LeaseTest, AnExpiryGivesEachLeaseItsRevision) {
  for (const int64_t id : {1, 2, 3, 4}) Grant(id);
  Put("a", 1);
  Put("b", 2);
  Put("c", 2);
  Put("d", 4);
  const int64_t before = node_.store().revision();
  Expire({2, 3, 1});
  EXPECT_EQ(node_.store().revision(), before + 2);
  EXPECT_EQ(node_.Get("b", before + 1)->kvs_size(), 0);
  EXPECT_EQ(node_.Get("a", before + 1)->kvs_size(), 1) << "the second lease goes after the first";
  EXPECT_THAT(Live(), ElementsAre("d"));
  EXPECT_EQ(node_.store().applied().leases, 1u);
}

TEST_F(LeaseTest, AnExpiryOfAnotherTermOrGrantDoesNothing) {
  Grant(7);
  Put("a", 7);
  Expire({7}, Term(2));
  EXPECT_THAT(Live(), ElementsAre("a"));

  LeaseExpiry expiry{Term(1), {{7, Find(7).granted}}};
  Revoke(7);
  Grant(7);
  Put("b", 7);
  Apply(CommandType::kLeaseExpire, EncodeLeaseExpiry(expiry));
  EXPECT_THAT(Live(), ElementsAre("b")) << "it was meant for the lease before";
}

TEST_F(LeaseTest, ACheckpointIsKeptOverARestart) {
  Grant(7, 600);
  const Index granted = Find(7).granted;
  Apply(CommandType::kLeaseCheckpoint, EncodeLeaseCheckpoint({Term(2), {{7, granted, 100}}}));
  Apply(CommandType::kLeaseCheckpoint, EncodeLeaseCheckpoint({Term(1), {{7, granted + 1, 100}}}));
  EXPECT_EQ(Find(7).remaining_s, 0);
  Apply(CommandType::kLeaseCheckpoint, EncodeLeaseCheckpoint({Term(1), {{7, granted, 300}}}));
  node_.Restart();
  EXPECT_EQ(Find(7), (Lease{.id = 7, .ttl_s = 600, .remaining_s = 300, .granted = granted}));
}

TEST_F(LeaseTest, ReplicasAgreeOnNegativeIdsAcrossARestart) {
  TestNode other;
  for (const int64_t id : {int64_t{-3}, kLowestId}) {
    for (TestNode* node : {&node_, &other}) {
      node->Apply(CommandType::kLeaseGrant, GrantOf(id, 60));
      node->Apply(CommandType::kPut, PutWith("key" + std::to_string(id), id));
    }
  }
  other.Restart();
  for (const int64_t id : {int64_t{-3}, kLowestId}) {
    for (TestNode* node : {&node_, &other}) {
      ASSERT_TRUE(node->Apply(CommandType::kLeaseRevoke, RevokeOf(id)).status.ok());
    }
    const KvStore::Hash a = node_.store().HashAt(0, nullptr).value();
    const KvStore::Hash b = other.store().HashAt(0, nullptr).value();
    EXPECT_EQ(a.hash, b.hash);
    EXPECT_EQ(a.leases_hash, b.leases_hash);
    EXPECT_EQ(a.leases_index, b.leases_index);
  }
  EXPECT_THAT(Live(), IsEmpty());
  EXPECT_EQ(node_.LogicalContent(), other.LogicalContent());
}

// Keys alone don't tell: the lease has none.
TEST_F(LeaseTest, TheHashOfLeasesTellsOneThatIsMissing) {
  Grant(7);
  Grant(8);
  const KvStore::Hash before = node_.store().HashAt(0, nullptr).value();
  EXPECT_EQ(before.leases_index, Index(2));
  node_.WriteRaw(LeaseKey(8), std::nullopt);
  const KvStore::Hash after = node_.store().HashAt(0, nullptr).value();
  EXPECT_EQ(after.hash, before.hash);
  EXPECT_NE(after.leases_hash, before.leases_hash);
}

TEST_F(LeaseTest, LeaseAndKeysGoTogetherInACrash) {
  Grant(7);
  Put("a", 7);
  ASSERT_TRUE(node_.engine().FlushKv().ok());
  Revoke(7);
  node_.Crash();
  EXPECT_THAT(Live(), ElementsAre("a")) << "the log was not replayed yet";
  EXPECT_THAT(Keys(7), ElementsAre("a"));
  node_.Replay();
  EXPECT_THAT(Live(), IsEmpty());
  EXPECT_EQ(node_.store().FindLease(7).value(), std::nullopt);
}

TEST_F(LeaseTest, ARepeatedGrantInASessionGetsItsFirstAnswer) {
  const SessionRef session{"client", 1};
  const ApplyResult first = node_.Apply(CommandType::kLeaseGrant, GrantOf(7, 60), session);
  const ApplyResult again = node_.Apply(CommandType::kLeaseGrant, GrantOf(7, 60), session);
  ASSERT_TRUE(again.status.ok()) << again.status.ToString();
  EXPECT_TRUE(again.from_session);
  EXPECT_EQ(std::get<etcdserverpb::LeaseGrantResponse>(again.response).id(), 7);
  const SessionRef next{"client", 2};
  EXPECT_TRUE(node_.Apply(CommandType::kLeaseRevoke, RevokeOf(7), next).status.ok());
  EXPECT_TRUE(node_.Apply(CommandType::kLeaseRevoke, RevokeOf(7), next).status.ok());
}

TEST_F(LeaseTest, TheObserverLearnsWhatHappened) {
  std::vector<LeaseEvent> seen;
  node_.store().SetLeaseObserver([&](const std::vector<LeaseEvent>& events) {
    seen.insert(seen.end(), events.begin(), events.end());
    if (events[0].kind == LeaseEvent::Kind::kGranted) {
      EXPECT_EQ(Find(7), events[0].lease) << "it can be read by then";
    }
  });
  Grant(7, 600);
  Grant(7, 600);
  node_.Put("a", "v");
  Lease lease = Find(7);
  const LeaseCheckpoint checkpoint{Term(1), {{7, lease.granted, 300}}};
  Apply(CommandType::kLeaseCheckpoint, EncodeLeaseCheckpoint(checkpoint));
  const Lease checkpointed = Find(7);
  Expire({7});
  EXPECT_THAT(seen, ElementsAre(LeaseEvent{LeaseEvent::Kind::kGranted, lease},
                                LeaseEvent{LeaseEvent::Kind::kCheckpointed, checkpointed},
                                LeaseEvent{LeaseEvent::Kind::kGone, checkpointed}));
}

TEST_F(LeaseTest, ASnapshotBringsTheLeases) {
  Grant(-3, 60);
  Put("a", -3);
  TestNode other;
  std::vector<LeaseEvent> seen;
  other.store().SetLeaseObserver([&](std::vector<LeaseEvent> events) { seen = std::move(events); });
  other.store().SwitchTo(Stage(&other, ChunksOf(&node_, 5)));
  EXPECT_THAT(seen, ElementsAre(LeaseEvent{LeaseEvent::Kind::kReplaced}));
  EXPECT_EQ(other.store().FindLease(-3).value(), Find(-3));
  EXPECT_THAT(KeysOfLease(other.store(), -3).value(), ElementsAre("a"));
}

TEST_F(LeaseTest, ARestoreKeepsLeases) {
  Grant(1);
  Grant(7, 60);
  Put("a", 7);
  const TempDir dir;
  auto source = SnapshotSource::Open(CheckpointOf(&node_, dir.path() + "/checkpoint"), {}, 1);
  ASSERT_TRUE(source.ok());
  RestoreOptions options;
  options.engine.path = dir.path() + "/restored";
  options.identity.cluster = ClusterId(2);
  options.identity.node = NodeId(1);
  options.identity.node_name = "n1";
  ASSERT_TRUE(RestoreFrom(source->get(), options).ok());
  auto engine = Engine::Open(options.engine);
  ASSERT_TRUE(engine.ok()) << engine.status().ToString();
  auto store = KvStore::Open(engine->get());
  ASSERT_TRUE(store.ok()) << store.status().ToString();
  EXPECT_EQ((*store)->FindLease(7).value(),
            (Lease{.id = 7, .ttl_s = 60, .granted = kRestoredPosition.index}))
      << "indexes of the former log mean nothing in the new one";
  EXPECT_THAT(KeysOfLease(**store, 7).value(), ElementsAre("a"));
  EXPECT_EQ((*store)->applied().leases, 2u);
}

TEST(LeaseEndRoom, IsWhatItWasForCommandsOfEarlierReleases) {
  Command command;
  EXPECT_EQ(LeaseEndRoom::Of(command).keys_max, 1'000'000u);
  EXPECT_EQ(LeaseEndRoom::Of(command).key_bytes_max, 100'000'000u);
  command.ends_leases_whole = true;
  EXPECT_EQ(LeaseEndRoom::Of(command).keys_max, UINT64_MAX);
  EXPECT_EQ(LeaseEndRoom::Of(command).key_bytes_max, UINT64_MAX);
}

// A lease with more keys than such a command may delete. The limits are constants, so the applier is
// driven by hand here.
class LargeLeaseTest : public LeaseTest {
 protected:
  // Applies what `change` does as the next entry, with room for two keys.
  template <typename ChangeFunction>
  std::vector<LeaseEvent> With(const ChangeFunction& change) {
    LeaseTable leases(node_.engine().db(), node_.engine().kv(), &no_index_, &slices_);
    rocksdb::WriteBatch batch;
    BatchWriter writer(node_.engine().db(), node_.engine().kv(), &no_index_, &leases,
                       applied_.revision, &batch, &slices_);
    LeaseApplier applier(&leases, &writer, &applied_);
    change(&applier);
    applied_.revision = writer.begin_revision();
    writer.Finish();
    leases.Flush(applied_.position.index, &batch);
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    EXPECT_TRUE(node_.engine().db()->Write(options, &batch).ok());
    return applier.events();
  }

  // The node's own index does not see these changes.
  std::vector<std::string> StoredKeys(int64_t id) {
    return ReadLeaseKeys({node_.engine().db(), node_.engine().kv()}, id).value();
  }

  static constexpr LeaseEndRoom kRoom{.keys_max = 2};

  AppliedRecord applied_;
  SlicedBatch slices_{&node_.engine()};
  LiveIndex no_index_{{}, 1000};  // it has no memory
};

TEST_F(LargeLeaseTest, GoesInSeveralRevisions) {
  Grant(7);
  Grant(8);
  for (const char* key : {"a", "b", "c", "d", "e"}) Put(key, 7);
  applied_ = node_.store().applied();
  const int64_t before = applied_.revision;
  std::vector<LeaseEvent> events =
      With([&](LeaseApplier* applier) { ASSERT_TRUE(applier->Revoke(7, kRoom).ok()); });
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].kind, LeaseEvent::Kind::kEnding);
  EXPECT_EQ(applied_.revision, before + 1);
  EXPECT_TRUE(Find(7).ending);
  EXPECT_THAT(StoredKeys(7), ElementsAre("c", "d", "e"));
  LeaseTable leases(node_.engine().db(), node_.engine().kv(), &no_index_, &slices_);
  EXPECT_FALSE(leases.Takes(7)) << "it takes no more keys";
  EXPECT_TRUE(leases.Takes(8));

  // The room is for all leases of an expiry together.
  const LeaseExpiry expiry{applied_.position.term, {{7, Find(7).granted}, {8, Find(8).granted}}};
  events = With([&](LeaseApplier* applier) { applier->Expire(expiry, kRoom); });
  ASSERT_EQ(events.size(), 2u);
  EXPECT_EQ(events[0].kind, LeaseEvent::Kind::kEnding);
  EXPECT_EQ(events[1].kind, LeaseEvent::Kind::kGone) << "it has no keys";
  EXPECT_THAT(StoredKeys(7), ElementsAre("e"));
  events = With([&](LeaseApplier* applier) { applier->Expire(expiry, kRoom); });
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].kind, LeaseEvent::Kind::kGone);
  EXPECT_THAT(StoredKeys(7), IsEmpty());
  EXPECT_EQ(applied_.leases, 0u);
  EXPECT_EQ(applied_.revision, before + 3);
}

}  // namespace
}  // namespace raftkv::store
