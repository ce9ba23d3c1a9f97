// What raftkv-dump says of leases: leases, verify, history, log.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "store/records/lease.h"
#include "store/records/mvcc.h"
#include "tools/dump/dump_verify_fixture.h"

namespace raftkv::tools::dump {
namespace {

using nlohmann::json;
using testing::HasSubstr;
using testing::Not;

Entry Grant(uint64_t index, int64_t id) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(60);
  return CommandEntry(index, 2, store::CommandType::kLeaseGrant, request);
}

Entry PutWith(uint64_t index, const std::string& key, int64_t lease) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_lease(lease);
  return CommandEntry(index, 2, store::CommandType::kPut, request);
}

Entry Revoke(uint64_t index, int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  return CommandEntry(index, 2, store::CommandType::kLeaseRevoke, request);
}

class DumpLeasesTest : public DumpVerifyTest {
 protected:
  // Leases 7b (keys "l1" and "l2") and -3 (none), granted at 10 and 11.
  void MakeNodeWithLeases() {
    MakeNode();
    AppendAndApply(
        {Grant(10, 0x7b), Grant(11, -3), PutWith(12, "l2", 0x7b), PutWith(13, "l1", 0x7b)});
    node_->FlushAll();
  }
};

TEST_F(DumpLeasesTest, ListsLeasesAndTheirKeys) {
  MakeNodeWithLeases();
  Crash();
  const ProgramResult text = Dump({"leases", "--keys"});
  EXPECT_EQ(text.exit_code, kExitFine) << text.err;
  EXPECT_EQ(text.out,
            "-000000000000003  TTL 60 s, granted at index 11, 0 keys\n"
            "000000000000007b  TTL 60 s, granted at index 10, 2 keys\n"
            "  \"l1\"\n"
            "  \"l2\"\n"
            "2 leases\n");
  const std::vector<json> lines = Lines(Dump({"leases", "--id", "7b", "-o", "jsonl"}).out);
  ASSERT_EQ(lines.size(), 2u);
  EXPECT_EQ(lines[0]["id"], 0x7b);
  EXPECT_EQ(lines[0]["key_count"], 2);
  EXPECT_THAT(Dump({"leases", "--id", "xyz"}).err, HasSubstr("bad lease id"));
  EXPECT_THAT(Dump({"keys"}).out, HasSubstr("lease 000000000000007b"));
  EXPECT_THAT(Dump({"log"}).out, HasSubstr("lease-grant -000000000000003 for 60 s"));
}

TEST_F(DumpLeasesTest, AStateWithLeasesIsWhole) {
  MakeNodeWithLeases();
  const store::LeaseExpiry expiry{Term(2), {{0x7b, Index(10)}, {-3, Index(11)}, {5, Index(14)}}};
  AppendAndApply({Grant(14, 5), PutWith(15, "l3", 5),
                  RawCommandEntry(16, 2, store::CommandType::kLeaseExpire,
                                  store::EncodeLeaseExpiry(expiry), /*session=*/{}),
                  Grant(17, 5), PutWith(18, "l4", 5)});
  node_->FlushAll();
  Crash();
  ExpectWhole({"verify"});
  ExpectWhole({"verify", "--deep"});
  // Without its beginning, the log is compared with the revisions that its entries can have made.
  node_->Open();
  node_->Cut(9, 2);
  Crash();
  ExpectWhole({"verify", "--deep"});
}

TEST_F(DumpLeasesTest, AReplayStopsAtItsRevisionAlthoughOneEntryMakesSeveral) {
  MakeNodeWithLeases();
  const store::LeaseExpiry expiry{Term(2), {{0x7b, Index(10)}, {5, Index(14)}}};
  // The put at 15 makes revision 10, and the expiry 11 and 12.
  AppendAndApply({Grant(14, 5), PutWith(15, "l3", 5),
                  RawCommandEntry(16, 2, store::CommandType::kLeaseExpire,
                                  store::EncodeLeaseExpiry(expiry), /*session=*/{}),
                  PutWith(17, "a", 0), PutWith(18, "b", 0), PutWith(19, "c", 0)});
  Crash();
  const auto replay_to = [this](int revision) {
    const std::string name = std::to_string(revision);
    return Dump({"replay", "--to", "revision:" + name, "--out", temp_.path() + "/" + name, "--name",
                 "fresh", "-o", "json"});
  };
  for (const auto& [revision, index] : {std::pair(10, 15), {12, 16}, {13, 17}, {14, 18}}) {
    EXPECT_EQ(json::parse(replay_to(revision).out)["index"], index) << revision;
  }
  const ProgramResult within = replay_to(11);
  EXPECT_NE(within.exit_code, kExitFine);
  EXPECT_THAT(within.out + within.err, HasSubstr("use revision:10 or revision:12"));
}

TEST_F(DumpLeasesTest, AKeyThatIsNotListedUnderItsLease) {
  MakeNodeWithLeases();
  node_->Remove(Kv(), store::LeaseAttachmentKey(0x7b, "l1"));
  ExpectProblem("leases", "the key has lease 000000000000007b, but is not listed under it");
}

TEST_F(DumpLeasesTest, AKeyListedUnderALeaseThatItDoesNotHave) {
  MakeNodeWithLeases();
  const std::string key = store::LeaseAttachmentKey(-3, "l1");
  node_->Add(Kv(), key, store::EncodeEmptyRecord(key));
  ExpectProblem("leases", "the key is listed under lease -000000000000003, which it does not have");
}

TEST_F(DumpLeasesTest, ALeaseThatIsMissing) {
  MakeNodeWithLeases();
  node_->Remove(Kv(), store::LeaseKey(0x7b));
  ChangeApplied([](store::AppliedRecord* applied) { applied->leases = 1; });
  ExpectProblem("leases", "keys are attached to lease 000000000000007b, which does not exist");
}

TEST_F(DumpLeasesTest, ALeaseThatIsNotCounted) {
  MakeNodeWithLeases();
  ChangeApplied([](store::AppliedRecord* applied) { applied->leases = 1; });
  ExpectProblem("leases", "there are 2 leases, but the applied record counts 1");
}

TEST_F(DumpLeasesTest, ADamagedLease) {
  MakeNodeWithLeases();
  node_->Damage(Kv(), store::LeaseKey(-3));
  ExpectProblem("leases", "its checksum is wrong");
}

TEST_F(DumpLeasesTest, HistorySaysWhichLeaseDeletedAKey) {
  MakeNodeWithLeases();
  // The key had both leases that the expiry ends; it went with the second.
  const store::LeaseExpiry expiry{Term(2), {{0x7b, Index(10)}, {-3, Index(11)}}};
  AppendAndApply({PutWith(14, "l1", -3),
                  RawCommandEntry(15, 2, store::CommandType::kLeaseExpire,
                                  store::EncodeLeaseExpiry(expiry), /*session=*/{}),
                  Grant(16, 9), PutWith(17, "l1", 9), Revoke(18, 9)});
  Crash();
  const ProgramResult text = Dump({"history", "l1"});
  EXPECT_EQ(text.exit_code, kExitFine) << text.err;
  EXPECT_THAT(text.out, HasSubstr("deleted with lease -000000000000003  by index 15 term 2, "
                                  "lease_expire"));
  EXPECT_THAT(text.out,
              HasSubstr("deleted with lease 0000000000000009  by index 18 term 2, lease_revoke"));
  EXPECT_THAT(Dump({"history", "a"}).out, Not(HasSubstr("lease")));
}

}  // namespace
}  // namespace raftkv::tools::dump
