// The command by which a migration appends the revisions of another cluster.
#include <gtest/gtest.h>

#include "common/etcd_errors.h"
#include "revisions.pb.h"
#include "store/copy_applier.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

raftkvpb::CopyRequest CopyAfter(int64_t after, int64_t compact_revision = 0) {
  raftkvpb::CopyRequest request;
  request.set_source(7);
  request.set_after(after);
  request.set_compact_revision(compact_revision);
  return request;
}

raftkvpb::CopiedRevision CopiedPut(int64_t revision, const std::string& key, int64_t version = 1) {
  raftkvpb::CopiedRevision copied;
  copied.set_revision(revision);
  raftkvpb::CopiedChange* const change = copied.add_changes();
  change->set_key(key);
  change->set_version(version);
  change->set_create_revision(revision - version + 1);
  return copied;
}

TEST(CopyCommand, KeepsRevisionsAndIsSafeToRepeat) {
  TestNode node;
  raftkvpb::CopyRequest request = CopyAfter(1, 50);
  *request.add_revisions() = CopiedPut(20, "old", 5);
  *request.add_revisions() = CopiedPut(51, "new");
  EXPECT_FALSE(ValidateCopy(request).ok()) << "revision 50 is missing";
  request.mutable_revisions(1)->CopyFrom(CopiedPut(50, "new"));
  ASSERT_TRUE(ValidateCopy(request).ok());
  node.Append(CommandType::kCopy, request);
  node.Append(CommandType::kCopy, request);
  for (const ApplyResult& result : node.ApplyPending()) EXPECT_EQ(HeaderRevision(result), 50);
  node.CompactAll();
  node.Restart();
  const mvccpb::KeyValue old = node.Get("old")->kvs(0);
  EXPECT_EQ(std::tuple(old.create_revision(), old.mod_revision(), old.version()),
            std::tuple(16, 20, 5));
  EXPECT_EQ(node.Get("old", 49).status(), ErrCompacted());
}

TEST(CopyCommand, IsRefusedOnceAnybodyElseHasWritten) {
  TestNode node;
  raftkvpb::CopyRequest request = CopyAfter(1);
  *request.add_revisions() = CopiedPut(2, "k");
  ASSERT_TRUE(node.Apply(CommandType::kCopy, request).status.ok());
  raftkvpb::CopyRequest other = CopyAfter(2);
  other.set_source(8);
  EXPECT_EQ(node.Apply(CommandType::kCopy, other).status.code(), Code::kFailedPrecondition);
  node.Put("stray", "v");
  EXPECT_EQ(node.Apply(CommandType::kCopy, CopyAfter(3)).status.code(), Code::kFailedPrecondition);
}

TEST(CopyCommand, AProtectedCopyRefusesOtherWritesUntilItIsFinished) {
  TestNode node;
  raftkvpb::ProtectCopyRequest protect;
  protect.set_source(7);
  etcdserverpb::TxnRequest txn;
  etcdserverpb::PutRequest* const put = txn.add_failure()->mutable_request_put();
  put->set_key("stray");
  node.Append(CommandType::kProtectCopy, protect);
  node.Append(CommandType::kPut, *put);
  EXPECT_EQ(node.ApplyPending().back().status, ErrReadOnlyCopy()) << "in the same batch";

  raftkvpb::CopyRequest part = CopyAfter(1);
  part.set_part(1);
  *part.mutable_part_changes() = CopiedPut(2, "j");
  ASSERT_TRUE(node.Apply(CommandType::kCopy, part).status.ok());
  raftkvpb::CopyRequest request = CopyAfter(1);
  *request.add_revisions() = CopiedPut(2, "k");
  ASSERT_TRUE(node.Apply(CommandType::kCopy, request).status.ok());
  node.Restart();
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key("k");
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(5);
  raftkvpb::RaiseCommand raise;
  raise.set_revision(100);
  node.Append(CommandType::kTxn, txn);
  node.Append(CommandType::kDeleteRange, deletion);
  node.Append(CommandType::kLeaseGrant, grant);
  node.Append(CommandType::kRaiseRevision, raise);
  for (const ApplyResult& result : node.ApplyPending()) EXPECT_EQ(result.status, ErrReadOnlyCopy());
  EXPECT_EQ(HeaderRevision(node.Apply(CommandType::kTxn, etcdserverpb::TxnRequest())), 2);

  raftkvpb::CopyRequest last = CopyAfter(2);
  last.set_finish(true);
  node.Append(CommandType::kCopy, last);
  node.Append(CommandType::kProtectCopy, protect);  // too late, and must not stop the clients
  node.Append(CommandType::kPut, *put);
  EXPECT_EQ(HeaderRevision(node.ApplyPending().back()), 3);
}

TEST(CopyCommand, PartsMakeOneRevisionInBatchesOfAnySize) {
  std::map<std::string, std::string> first;
  for (const size_t batch : {1, 2, 0}) {
    TestNode node;
    const auto append_part = [&node](uint32_t number, const std::string& key) {
      raftkvpb::CopyRequest request = CopyAfter(1);
      request.set_part(number);
      *request.mutable_part_changes() = CopiedPut(2, key);
      node.Append(CommandType::kCopy, request);
    };
    for (const uint32_t number : {1, 2, 3}) append_part(number, "of an interrupted run");
    append_part(1, "a");
    append_part(3, "out of order");
    append_part(2, "b");
    raftkvpb::CopyRequest last = CopyAfter(1);
    *last.add_revisions() = CopiedPut(2, "c");
    last.set_parts_before(2);
    last.set_finish(true);
    node.Append(CommandType::kCopy, last);
    EXPECT_EQ(node.ApplyPending(batch)[4].status.code(), Code::kOutOfRange);
    EXPECT_EQ(node.store().revision(), 2);
    EXPECT_EQ(node.GetRange("a", "z")->count(), 3);
    EXPECT_EQ(node.CountKind(kCopyKind), 0U);
    if (first.empty()) first = node.LogicalContent();
    EXPECT_EQ(node.LogicalContent(), first);
  }
}

TEST(CopyCommand, CountsStayRightWhenKeysArriveWithoutTheirCreation) {
  TestNode node(nullptr, {.span_keys = 2});
  etcdserverpb::RangeRequest count;
  count.set_key("k");
  count.set_range_end("l");
  count.set_count_only(true);
  for (int64_t revision = 100; revision < 130; ++revision) {
    raftkvpb::CopyRequest request = CopyAfter(node.store().revision(), 1000);
    *request.add_revisions() = CopiedPut(revision, "k" + std::to_string(revision * 7 % 30), 3);
    node.Apply(CommandType::kCopy, request);
    ASSERT_EQ(node.store().Range(count)->count(), revision - 99);
  }
}

}  // namespace
}  // namespace raftkv::store
