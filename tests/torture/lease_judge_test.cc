// Leases that ended too early, or left keys behind.

#include "torture/judges/lease_judge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "torture/history_maker.h"

namespace raftkv::torture {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr int64_t kS = 1'000'000'000;

// Lease 7, granted at 1 s for 2 s and renewed at 2 s: it lasts until 4 s.
LeaseRecord Renewed() {
  LeaseRecord lease;
  lease.id = 7;
  lease.promises = {{1 * kS, 3 * kS, "grant"}, {2 * kS, 4 * kS, "renewal"}};
  return lease;
}

class LeaseJudgeTest : public testing::Test {
 protected:
  LeaseJudgeTest() {
    store.Next();
    store.Put("l/a", "", 7);
    store.Next();
    store.Put("l/b", "", 7);
    store.Next();
  }

  std::vector<std::string> Judge(const LeaseRecord& lease) {
    const LeaseVerdict verdict = JudgeLeases(store.history, "l/", {lease});
    latest_end_ns = verdict.latest_end_ns;
    return verdict.wrong;
  }

  HistoryMaker store;
  int64_t latest_end_ns = 0;
};

TEST_F(LeaseJudgeTest, AnEndAfterTheLastPromiseIsRight) {
  store.Delete("l/a", 5 * kS);
  store.Delete("l/b", 5 * kS);
  EXPECT_THAT(Judge(Renewed()), IsEmpty());
  EXPECT_EQ(latest_end_ns, 1 * kS);
}

TEST_F(LeaseJudgeTest, FindsKeysThatWentEarly) {
  store.Delete("l/a", 4 * kS - 1);
  store.Delete("l/b", 4 * kS - 1);
  EXPECT_THAT(Judge(Renewed()),
              ElementsAre(HasSubstr("early: a renewal that was sent at 2.000 s")));
  // Its holder had revoked it.
  LeaseRecord revoked = Renewed();
  revoked.revoked_ns = 3 * kS;
  EXPECT_THAT(Judge(revoked), IsEmpty());
}

TEST_F(LeaseJudgeTest, FindsWhatItsHolderMissedEarly) {
  LeaseRecord lease = Renewed();
  lease.losses = {{3 * kS, "a read did not find a"}};
  EXPECT_THAT(Judge(lease), ElementsAre(HasSubstr("1.000 s early")));
  lease.losses[0].seen_ns = 4 * kS;
  EXPECT_THAT(Judge(lease), IsEmpty());
}

TEST_F(LeaseJudgeTest, FindsAKeyThatStayed) {
  store.Delete("l/a", 5 * kS);
  store.Next();
  store.Delete("l/b", 5 * kS);
  EXPECT_THAT(Judge(Renewed()), ElementsAre(HasSubstr("at revision 3 and left \"l/b\"")));
}

TEST_F(LeaseJudgeTest, FindsADeletionOfAKeyWithoutLease) {
  store.Put("l/b", "");
  store.Next();
  store.Delete("l/a", 5 * kS);
  EXPECT_THAT(Judge(Renewed()), IsEmpty());
  store.Delete("l/b", 5 * kS);
  EXPECT_THAT(Judge(Renewed()), ElementsAre(HasSubstr("the key had no lease")));
}

TEST_F(LeaseJudgeTest, FindsAPutWithALeaseThatWasOver) {
  store.Delete("l/a", 5 * kS);
  store.Delete("l/b", 5 * kS);
  store.Next();
  store.Put("l/c", "", 7);
  EXPECT_THAT(Judge(Renewed()), ElementsAre(HasSubstr("has lease 7, which was over")));
}

}  // namespace
}  // namespace raftkv::torture
