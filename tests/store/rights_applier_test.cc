// Tests how replicas check rights when they apply commands; and that users and roles survive
// restarts, snapshots and restores.
#include "store/rights_applier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "store/records/auth.h"
#include "store/records/mvcc.h"
#include "store/rights_changes.h"
#include "store/snapshot/restore.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr auto kReadWrite = authpb::Permission::READWRITE;

// Authentication is on. The user u may read and write [a, b), and write w.
class RightsApplierTest : public testing::Test {
 protected:
  RightsApplierTest() {
    for (const rights::Change& change :
         {AddUser("root", "1"), GrantRole("root", "root"), AddUser("u", "2"), AddRole("r"),
          Grant("r", kReadWrite, "a", "b"), Grant("r", authpb::Permission::WRITE, "w", ""),
          GrantRole("u", "r"), Enable()}) {
      EXPECT_EQ(node_.Apply(CommandType::kAuth, change).status, Status::Ok());
    }
  }

  // As a user who has just logged in.
  Caller As(const std::string& user) {
    return {user, node_.store().auth()->FindUser(user)->credential};
  }
  Status Change(const rights::Change& change) {
    return node_.ApplyAs(As("root"), CommandType::kAuth, change).status;
  }
  Status PutAs(const std::optional<Caller>& caller, const std::string& key, int64_t lease = 0) {
    etcdserverpb::PutRequest put = PutOf(key, "v");
    put.set_lease(lease);
    return node_.ApplyAs(caller, CommandType::kPut, put).status;
  }
  Status GrantLease(const std::optional<Caller>& caller, int64_t id) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(id);
    grant.set_ttl(60);
    return node_.ApplyAs(caller, CommandType::kLeaseGrant, grant).status;
  }
  Status RevokeLease(const std::optional<Caller>& caller, int64_t id) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(id);
    return node_.ApplyAs(caller, CommandType::kLeaseRevoke, revoke).status;
  }
  // What `other` holds must be what node_ holds.
  static void ExpectSameAuth(const AuthState& a, const AuthState& b) {
    EXPECT_EQ(a.enabled(), b.enabled());
    EXPECT_EQ(a.revision(), b.revision());
    EXPECT_EQ(a.token_key(), b.token_key());
    EXPECT_EQ(a.users().size(), b.users().size());
    EXPECT_EQ(a.roles().size(), b.roles().size());
    ASSERT_NE(b.FindUser("u"), nullptr);
    EXPECT_EQ(a.FindUser("u")->rights->writes, b.FindUser("u")->rights->writes);
  }

  TestNode node_;
};

TEST_F(RightsApplierTest, ARefusedWriteChangesNothing) {
  EXPECT_EQ(PutAs(As("u"), "a"), Status::Ok());
  const int64_t revision = node_.store().revision();
  EXPECT_EQ(PutAs(As("u"), "b"), ErrPermissionDenied());
  EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kDeleteRange, DeleteOf("a", "c")).status,
            ErrPermissionDenied());
  EXPECT_EQ(node_
                .ApplyAs(As("u"), CommandType::kTxn, Proto<etcdserverpb::TxnRequest>(R"(
                success { request_put { key: 'a' } } failure { request_put { key: 'b' } })"))
                .status,
            ErrPermissionDenied())
      << "whichever branch would run";
  EXPECT_EQ(node_.store().revision(), revision);
  EXPECT_EQ(node_.GetRange("a", "z")->count(), 1);
  EXPECT_EQ(PutAs(As("root"), "b"), Status::Ok());
}

// Such commands were sent before authentication was turned on, or by a member that did not know of
// it yet.
TEST_F(RightsApplierTest, ACommandWithoutACallerIsRefused) {
  EXPECT_EQ(PutAs(std::nullopt, "a"), ErrUserEmpty());
  EXPECT_EQ(node_.Compact(1).status, ErrUserEmpty());
  EXPECT_EQ(node_.Apply(CommandType::kAuth, Disable()).status, ErrUserEmpty());
  EXPECT_EQ(GrantLease(std::nullopt, 1), ErrUserEmpty());
  EXPECT_EQ(Change(Disable()), Status::Ok());
  EXPECT_EQ(PutAs(std::nullopt, "a"), Status::Ok());
}

TEST_F(RightsApplierTest, WhatMembersDoForTheClusterGoesOn) {
  EXPECT_EQ(PutAs(Caller{}, "b"), Status::Ok());
  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_memberid(1);
  alarm.set_alarm(etcdserverpb::NOSPACE);
  EXPECT_EQ(node_.ApplyAs(Caller{}, CommandType::kAlarm, alarm).status, Status::Ok());
  EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kAlarm, alarm).status, ErrPermissionDenied());
  // These carry no caller in any version.
  node_.SetSessionLimits({.sessions_max = 7, .ttl_ms = 1'000});
  const auto member = Proto<etcdserverpb::Member>("ID: 1 name: 'n1'");
  EXPECT_EQ(node_.Apply(CommandType::kMemberAttributes, member).status, Status::Ok());
  EXPECT_EQ(node_.store().Members().size(), 1u);
}

TEST_F(RightsApplierTest, LeasesEndWhoeverIsLoggedIn) {
  ASSERT_EQ(GrantLease(As("root"), 5), Status::Ok());
  ASSERT_EQ(PutAs(As("root"), "d", 5), Status::Ok());
  const LeaseExpiry expiry{Term(1), {{5, node_.store().FindLease(5).value()->granted}}};
  node_.AppendRaw(CommandType::kLeaseExpire, EncodeLeaseExpiry(expiry));
  node_.ApplyPending();
  EXPECT_EQ(node_.Get("d")->count(), 0);
}

// The rights at the time when the command was sent don't count.
TEST_F(RightsApplierTest, RightsAreThoseOfTheMomentItIsApplied) {
  const Caller u = As("u");
  ASSERT_EQ(PutAs(u, "a"), Status::Ok());
  ASSERT_EQ(Change(Revoke("r", "a", "b")), Status::Ok());
  EXPECT_EQ(PutAs(u, "a"), ErrPermissionDenied());
  EXPECT_EQ(PutAs(u, "w"), Status::Ok());
  ASSERT_EQ(Change(ChangePassword("u", "new")), Status::Ok());
  EXPECT_EQ(PutAs(u, "w"), ErrInvalidAuthToken());
  EXPECT_EQ(PutAs(As("u"), "w"), Status::Ok());
  EXPECT_EQ(PutAs(Caller{"u"}, "w"), Status::Ok()) << "by certificate: no password counts";
  const Caller before = As("u");
  ASSERT_EQ(Change(DeleteUser("u")), Status::Ok());
  EXPECT_EQ(PutAs(before, "w"), ErrPermissionDenied());
  ASSERT_EQ(Change(AddUser("u", "new")), Status::Ok());
  ASSERT_EQ(Change(GrantRole("u", "r")), Status::Ok());
  EXPECT_EQ(PutAs(before, "w"), ErrInvalidAuthToken()) << "another user of that name";
}

// The same in one batch, in which the changes are not yet written.
TEST_F(RightsApplierTest, ABatchSeesItsOwnChanges) {
  const auto append = [&](const Caller& caller, CommandType type, const auto& request) {
    node_.AppendRaw(type, request.SerializeAsString(), {}, 0, caller);
  };
  const Caller u = As("u");
  const Caller root = As("root");
  append(u, CommandType::kPut, PutOf("a", "1"));
  append(root, CommandType::kAuth, Revoke("r", "a", "b"));
  append(u, CommandType::kPut, PutOf("a", "2"));
  append(root, CommandType::kAuth, Grant("r", kReadWrite, "a", ""));
  append(u, CommandType::kPut, PutOf("a", "3"));
  append(root, CommandType::kAuth, Disable());
  append(u, CommandType::kPut, PutOf("z", "4"));
  std::vector<Code> codes;
  for (const ApplyResult& result : node_.ApplyPending()) codes.push_back(result.status.code());
  EXPECT_THAT(codes, ElementsAre(Code::kOk, Code::kOk, Code::kPermissionDenied, Code::kOk,
                                 Code::kOk, Code::kOk, Code::kOk));
}

TEST_F(RightsApplierTest, OnlyRootChangesUsersAndCompacts) {
  EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kAuth, AddUser("x")).status, ErrPermissionDenied());
  etcdserverpb::CompactionRequest compaction;
  EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kCompact, compaction).status,
            ErrPermissionDenied());
  EXPECT_EQ(node_.ApplyAs(As("root"), CommandType::kCompact, compaction).status, Status::Ok());
  EXPECT_EQ(node_.store().auth()->FindUser("x"), nullptr);
}

// Whoever revokes a lease, or attaches a key to it, may cause all its keys to be deleted.
TEST_F(RightsApplierTest, ALeaseWithKeysOfOthersIsTheirs) {
  ASSERT_EQ(GrantLease(As("u"), 5), Status::Ok());
  ASSERT_EQ(PutAs(As("u"), "a1", 5), Status::Ok());
  ASSERT_EQ(PutAs(As("root"), "d", 5), Status::Ok());
  EXPECT_EQ(PutAs(As("u"), "a2", 5), ErrPermissionDenied());
  EXPECT_EQ(RevokeLease(As("u"), 5), ErrPermissionDenied());
  const auto nested = Proto<etcdserverpb::TxnRequest>(
      "failure { request_txn { success { request_put { key: 'a2' lease: 5 } } } }");
  EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kTxn, nested).status, ErrPermissionDenied());
  EXPECT_EQ(PutAs(As("u"), "a2"), Status::Ok()) << "without the lease";
  ASSERT_EQ(node_.ApplyAs(As("root"), CommandType::kDeleteRange, DeleteOf("d")).status,
            Status::Ok());
  EXPECT_EQ(PutAs(As("u"), "a2", 5), Status::Ok()) << "all its keys are u's now";
  EXPECT_EQ(RevokeLease(As("u"), 5), Status::Ok());
  EXPECT_EQ(RevokeLease(As("u"), 5), ErrLeaseNotFound());
  EXPECT_EQ(PutAs(As("u"), "a", 5), ErrLeaseNotFound());
}

TEST_F(RightsApplierTest, TheLeasesOfAllPutsAreChecked) {
  const auto txn = Proto<etcdserverpb::TxnRequest>(R"(
      success { request_put { key: 'a' lease: 1 } }
      success { request_put { key: 'a1' } }
      success { request_txn { failure { request_put { key: 'a2' lease: -2 } } } }
      failure { request_put { key: 'a' lease: 3 } })");
  for (const int64_t lease : {1, -2, 3, 4}) ASSERT_EQ(GrantLease(As("root"), lease), Status::Ok());
  for (const int64_t lease : {1, -2, 3, 4}) {
    ASSERT_EQ(PutAs(As("root"), "d", lease), Status::Ok());
    EXPECT_EQ(node_.ApplyAs(As("u"), CommandType::kTxn, txn).status,
              lease == 4 ? Status::Ok() : ErrPermissionDenied())
        << "the foreign key has lease " << lease;
  }
}

// The lease's keys count as they are at each command, also within a batch.
TEST_F(RightsApplierTest, ALeaseThatGetsAKeyInTheSameBatch) {
  ASSERT_EQ(GrantLease(As("root"), 5), Status::Ok());
  etcdserverpb::PutRequest of_root = PutOf("d", "1");
  etcdserverpb::PutRequest of_u = PutOf("a", "1");
  of_root.set_lease(5);
  of_u.set_lease(5);
  const Caller u = As("u");
  node_.AppendRaw(CommandType::kPut, of_u.SerializeAsString(), {}, 0, u);
  node_.AppendRaw(CommandType::kPut, of_root.SerializeAsString(), {}, 0, As("root"));
  node_.AppendRaw(CommandType::kPut, of_u.SerializeAsString(), {}, 0, u);
  const std::vector<ApplyResult> results = node_.ApplyPending();
  EXPECT_EQ(results[0].status, Status::Ok());
  EXPECT_EQ(results[2].status, ErrPermissionDenied());
}

// Whoever guesses a client's id must not get the answers to its writes.
TEST_F(RightsApplierTest, SessionsBelongToTheirUsers) {
  ASSERT_EQ(Change(AddUser("v", "3")), Status::Ok());
  const SessionRef session{"client", 1};
  etcdserverpb::PutRequest put = PutOf("a", "1");
  put.set_prev_kv(true);
  const auto send = [&](const std::string& user) {
    return node_.ApplyAs(As(user), CommandType::kPut, put, session);
  };
  EXPECT_EQ(send("u").status, Status::Ok());
  const ApplyResult again = send("u");
  EXPECT_EQ(again.status, Status::Ok());
  EXPECT_TRUE(again.from_session);
  const ApplyResult other = send("v");
  EXPECT_EQ(other.status, ErrPermissionDenied());
  EXPECT_FALSE(other.from_session);
  EXPECT_EQ(HeaderRevision(other), 0);
  EXPECT_EQ(send("root").status, ErrPermissionDenied()) << "not even root gets the first answer";
}

TEST_F(RightsApplierTest, ARetryIsNoNewWriteWhenAuthenticationWasSwitchedMeanwhile) {
  const SessionRef session{"client", 1};
  const auto put = [&](const std::string& value, const std::optional<Caller>& caller) {
    return node_.ApplyAs(caller, CommandType::kPut, PutOf("a", value), session);
  };
  ASSERT_EQ(put("first", As("u")).status, Status::Ok());
  ASSERT_EQ(Change(Disable()), Status::Ok());
  EXPECT_TRUE(put("first", {}).from_session);
  const SessionRef open{"open", 1};
  const ApplyResult before = node_.ApplyAs({}, CommandType::kPut, PutOf("a", "later"), open);
  ASSERT_EQ(before.status, Status::Ok());
  ASSERT_EQ(Change(Enable()), Status::Ok());
  EXPECT_TRUE(put("first", As("u")).from_session);
  // The answer may be about keys that this user may not read now.
  const ApplyResult again = node_.ApplyAs(As("u"), CommandType::kPut, PutOf("a", "later"), open);
  EXPECT_EQ(again.status, ErrSessionAnswerWithheld(HeaderRevision(before)));
  EXPECT_TRUE(SaysApplied(again.status));
  EXPECT_EQ(again.response.index(), 0u);
}

TEST_F(RightsApplierTest, AWriteThatWasRefusedMayBeSentAgain) {
  const SessionRef session{"client", 1};
  const auto put = [&] {
    return node_.ApplyAs(As("u"), CommandType::kPut, PutOf("zz", "1"), session);
  };
  EXPECT_EQ(put().status, ErrPermissionDenied());
  ASSERT_EQ(Change(Grant("r", authpb::Permission::WRITE, "zz", "")), Status::Ok());
  EXPECT_EQ(put().status, Status::Ok());
}

// --- What stays -------------------------------------------------------------------------------

TEST_F(RightsApplierTest, AreThereAfterARestart) {
  const std::shared_ptr<const AuthState> before = node_.store().auth();
  const uint64_t stamp = node_.store().auth_stamp();
  EXPECT_EQ(stamp, before->revision());
  node_.Restart();
  ExpectSameAuth(*before, *node_.store().auth());
  EXPECT_EQ(node_.store().auth_stamp(), stamp);
  EXPECT_EQ(PutAs(As("u"), "b"), ErrPermissionDenied());
  ASSERT_EQ(Change(Disable()), Status::Ok());
  EXPECT_EQ(node_.store().auth_stamp(), 0u);
  node_.Restart();
  EXPECT_EQ(node_.store().auth_stamp(), 0u);
}

// etcd#11651: the auth revision and the applied position must move together.
TEST_F(RightsApplierTest, ACrashAtAnyFlushLosesNothingByHalves) {
  const std::shared_ptr<const AuthState> before = node_.store().auth();
  TestNode other;
  for (const Entry& entry : node_.log()) {
    const Command command = DecodeCommand(entry.bytes()).value();
    other.AppendRaw(command.type, command.body, command.session, command.time_ms, command.caller);
    other.ApplyPending();
    ASSERT_TRUE(other.engine().FlushKv().ok());
    other.Crash();
    ASSERT_EQ(other.store().applied().auth_revision, other.store().auth()->revision());
  }
  ExpectSameAuth(*before, *other.store().auth());
  EXPECT_EQ(other.LogicalContent(), node_.LogicalContent());
}

TEST_F(RightsApplierTest, ComeWithASnapshot) {
  TestNode late;
  int told = 0;
  late.store().SetAuthObserver([&] { ++told; });
  EXPECT_EQ(late.store().auth_stamp(), 0u);
  late.store().SwitchTo(Stage(&late, ChunksOf(&node_, 5)));
  ExpectSameAuth(*node_.store().auth(), *late.store().auth());
  EXPECT_EQ(late.store().auth_stamp(), node_.store().auth_stamp());
  EXPECT_EQ(told, 1);
}

TEST_F(RightsApplierTest, ObserversHearOfEachChange) {
  int told = 0;
  node_.store().SetAuthObserver([&] { ++told; });
  ASSERT_EQ(PutAs(As("u"), "a"), Status::Ok());
  EXPECT_EQ(told, 0);
  ASSERT_EQ(Change(GrantRole("u", "root")), Status::Ok());
  EXPECT_EQ(told, 1);
  ASSERT_EQ(Change(GrantRole("u", "root")), Status::Ok());
  EXPECT_EQ(told, 1) << "nothing changed";
  ASSERT_EQ(Change(Disable()), Status::Ok());
  EXPECT_EQ(told, 2);
  ASSERT_EQ(Change(AddUser("x")), Status::Ok());
  EXPECT_EQ(told, 2) << "nobody's rights count";
}

TEST_F(RightsApplierTest, AStateThatLacksARecordIsRefused) {
  for (const std::string& key : {AuthKey(), UserKey("root")}) {
    TestNode node;
    node.store().SwitchTo(Stage(&node, ChunksOf(&node_, 5)));
    node.WriteRaw(key, std::nullopt);
    EXPECT_EQ(node.TryRestart().code(), Code::kCorruption) << key;
  }
}

TEST(AppliedRecord, KeepsTheAuthRevisionAfterTheLastUserIsGone) {
  TestNode node;
  ASSERT_EQ(node.Apply(CommandType::kAuth, AddUser("u")).status, Status::Ok());
  ASSERT_EQ(node.Apply(CommandType::kAuth, DeleteUser("u")).status, Status::Ok());
  EXPECT_EQ(node.store().applied().auth_revision, 3u);
  node.Restart();
  EXPECT_EQ(node.store().auth()->revision(), 3u);
}

// --- Restored to a new cluster ----------------------------------------------------------------

class RestoredRightsTest : public RightsApplierTest {
 protected:
  // Restores node_'s state for a member of a new cluster, and opens it.
  std::shared_ptr<const AuthState> Restore(ClusterId cluster, NodeId member, bool drop_auth) {
    const TempDir dir;
    RestoreOptions options;
    options.engine.path = dir.path() + "/restored";
    options.identity.cluster = cluster;
    options.identity.node = member;
    options.identity.node_name = "n";
    options.drop_auth = drop_auth;
    auto source = SnapshotSource::Open(CheckpointOf(&node_, dir.path() + "/c"), {}, 1).value();
    EXPECT_EQ(RestoreFrom(source.get(), options), Status::Ok());
    const auto engine = Engine::Open(options.engine).value();
    const auto store = KvStore::Open(engine.get());
    EXPECT_TRUE(store.ok()) << store.status();
    return (*store)->auth();
  }
};

TEST_F(RestoredRightsTest, HaveAnotherTokenKeyWhichAllMembersShare) {
  ASSERT_TRUE(node_.engine().FlushKv().ok());
  const std::shared_ptr<const AuthState> before = node_.store().auth();
  const auto one = Restore(ClusterId(9), NodeId(1), /*drop_auth=*/false);
  const auto two = Restore(ClusterId(9), NodeId(2), /*drop_auth=*/false);
  const auto elsewhere = Restore(ClusterId(8), NodeId(1), /*drop_auth=*/false);
  ExpectSameAuth(*one, *two);
  EXPECT_TRUE(one->enabled());
  EXPECT_EQ(one->revision(), before->revision());
  EXPECT_EQ(one->FindUser("u")->password_hash, "2");
  EXPECT_NE(one->token_key(), before->token_key());
  EXPECT_NE(one->token_key(), elsewhere->token_key());
}

TEST_F(RestoredRightsTest, AreLeftOutOnRequest) {
  ASSERT_TRUE(node_.engine().FlushKv().ok());
  const auto dropped = Restore(ClusterId(9), NodeId(1), /*drop_auth=*/true);
  EXPECT_FALSE(dropped->enabled());
  EXPECT_EQ(dropped->revision(), 1u);
  EXPECT_TRUE(dropped->users().empty());
  EXPECT_TRUE(dropped->roles().empty());
}

}  // namespace
}  // namespace raftkv::store
