// When the members are compared, and what is made of their answers; time is by hand.

#include "server/upkeep/replica_check.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "server/upkeep/fake_member.h"

namespace raftkv::server {
namespace {

using std::chrono::seconds;

const NodeId kSelf(1), kB(2), kC(3), kD(4);
using Ids = std::set<NodeId>;

using Answers = std::map<NodeId, HashKvAnswer>;

// Of a member that stands at revision 100.
HashKvAnswer Hashed(uint64_t hash) { return {hash, 100, Index(50), 100, 0}; }

// Of one with the right data for revision 100, if it has that.
HashKvAnswer At(uint64_t applied, uint64_t revision, uint64_t compacted = 0) {
  const bool has = revision >= 100;
  return {has ? 7u : 0u, has ? 100u : 0u, Index(applied), revision, compacted};
}

TEST(CorruptMembersTest, TheMajorityIsRightAndWithoutOneTheLeader) {
  const HashKvAnswer x = Hashed(7), y = Hashed(8), z = Hashed(9);
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, x}, {kB, x}, {kC, x}}, kSelf), Ids{});
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, x}, {kB, y}, {kC, x}}, kSelf), Ids{kB});
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, y}, {kB, x}, {kC, x}}, kSelf), Ids{kSelf})
      << "the leader itself";
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, x}, {kB, y}}, kSelf), Ids{kB});
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, x}, {kB, y}, {kC, y}, {kD, x}}, kSelf), (Ids{kB, kC}));
  EXPECT_EQ(CorruptMembers(Answers{{kSelf, x}, {kB, y}, {kC, z}}, kSelf), (Ids{kB, kC}));
  EXPECT_EQ(CorruptMembers(Answers{{kB, y}}, kSelf), Ids{}) << "nothing is known of the leader";
}

TEST(CorruptMembersTest, AtTheSameIndexMembersAreAtTheSameRevisions) {
  const HashKvAnswer right = At(50, 100, 10);
  const auto named = [&](const HashKvAnswer& self, const HashKvAnswer& b, const HashKvAnswer& c) {
    return CorruptMembers(Answers{{kSelf, self}, {kB, b}, {kC, c}}, kSelf);
  };
  EXPECT_EQ(named(right, right, At(50, 99, 10)), Ids{kC}) << "it lost a write";
  EXPECT_EQ(named(right, right, At(51, 99, 10)), Ids{kC}) << "and has applied more since";
  EXPECT_EQ(named(right, right, At(50, 101, 10)), Ids{kC}) << "it applied a write twice";
  EXPECT_EQ(named(right, right, At(50, 100, 9)), Ids{kC}) << "it lost a compaction";
  EXPECT_EQ(named(right, right, At(50, 100, 11)), Ids{kC});
  EXPECT_EQ(named(right, At(50, 101, 10), At(50, 101, 10)), Ids{kSelf}) << "the leader lost it";
  EXPECT_EQ(named(right, At(50, 99, 10), At(50, 99, 10)), Ids{kSelf});
}

TEST(CorruptMembersTest, WhoIsOnlyLateOrAheadIsRight) {
  const HashKvAnswer own = At(50, 100, 10);
  EXPECT_FALSE(Contradict(own, At(49, 99, 10)));
  EXPECT_FALSE(Contradict(own, At(51, 100, 10)));
  EXPECT_FALSE(Contradict(own, At(52, 101, 11)));
  // The leader or B is wrong. C, which has applied more since, fits both.
  const Answers unclear{{kSelf, own}, {kB, At(50, 101, 10)}, {kC, At(51, 102, 10)}};
  EXPECT_EQ(CorruptMembers(unclear, kSelf), Ids{});
}

TEST(CorruptMembersTest, LeasesAreComparedAtTheSameIndex) {
  HashKvAnswer own = At(50, 100);
  own.leases_index = Index(50);
  own.leases_hash = 1;
  HashKvAnswer other = own;
  EXPECT_FALSE(Contradict(own, other));
  other.leases_hash = 2;
  EXPECT_TRUE(Contradict(own, other));
  other.leases_index = Index(51);
  EXPECT_FALSE(Contradict(own, other)) << "an entry between them may have changed a lease";
  other.leases_index = own.leases_index = Index();
  EXPECT_FALSE(Contradict(own, other)) << "neither names an index";
}

// A leader of three, made of numbers. What is posted waits until Work.
class ReplicaCheckTest : public testing::Test {
 protected:
  struct Member {
    uint64_t applied = 50;
    uint64_t revision = 100;  // it is at
    uint64_t compacted = 0;
    uint64_t hash = 7;
    bool old_version = false;
    std::optional<Status> failure;
    int asked = 0;
  };

  ReplicaCheckTest() : check_(seconds(60), &local_, &executor_) {
    Membership three;
    three.voters = {kSelf, kB, kC};
    local_.replica.membership = std::make_shared<const Membership>(three);
    local_.on_hash_state = [this] { return Answer(&own_, own_.revision); };
    local_.on_ask_hash = [this](NodeId id, uint64_t revision) {
      return Answer(&members_.at(id), revision);
    };
    local_.ExpectAlarms(etcdserverpb::CORRUPT, [this](NodeId id, bool is_raised) {
      EXPECT_TRUE(is_raised);
      raised_.push_back(id);
    });
  }

  static StatusOr<HashKvAnswer> Answer(Member* member, uint64_t revision) {
    ++member->asked;
    if (member->failure) return *member->failure;
    const bool has = revision <= member->revision && revision >= member->compacted;
    if (!has && member->old_version) return Status(Code::kOutOfRange, "a future revision");
    HashKvAnswer answer;
    if (has) answer = {.hash = member->hash, .revision = revision};
    if (member->old_version) return answer;
    answer.applied = Index(member->applied);
    answer.current_revision = member->revision;
    answer.compact_revision = member->compacted;
    return answer;
  }

  // A step after `pause`; true when it posted something, which is then done.
  bool Step(ReplicaCheck::Clock::duration pause) {
    now_ += pause;
    check_.Step(now_);
    return Work();
  }
  bool Work() {
    const auto work = std::exchange(executor_.background, {});
    for (const auto& item : work) item();
    return !work.empty();
  }

  // Up to the first check.
  void Begin() {
    EXPECT_FALSE(Step(seconds(0)));
    EXPECT_TRUE(Step(seconds(60)));
  }

  // It has not applied the last write yet.
  void Late(NodeId id) {
    members_[id].revision = 99;
    members_[id].applied = 49;
  }

  FakeMember local_;
  Member own_;
  std::map<NodeId, Member> members_{{kB, {}}, {kC, {}}};
  std::vector<NodeId> raised_;
  FakeExecutor executor_;
  ReplicaCheck check_;
  ReplicaCheck::Clock::time_point now_ = ReplicaCheck::Clock::time_point{} + seconds(1000);
};

TEST_F(ReplicaCheckTest, OnlyALeaderComparesAndNotAtOnce) {
  local_.leading_term = Term();
  EXPECT_FALSE(Step(seconds(0)));
  EXPECT_FALSE(Step(seconds(120)));
  local_.leading_term = Term(6);
  EXPECT_FALSE(Step(seconds(59)));
  EXPECT_TRUE(Step(seconds(1)));
  EXPECT_FALSE(Step(seconds(59)));
  EXPECT_TRUE(Step(seconds(1)));
  EXPECT_EQ(check_.started(), 2u);
  EXPECT_TRUE(raised_.empty());
}

TEST_F(ReplicaCheckTest, NamesTheMemberThatDiffers) {
  members_[kC].hash = 8;
  Begin();
  EXPECT_EQ(raised_, std::vector<NodeId>{kC});
}

TEST_F(ReplicaCheckTest, AMemberThatLostAWriteIsNamedThoughNobodyWrites) {
  members_[kC].revision = 99;
  Begin();
  EXPECT_EQ(raised_, std::vector<NodeId>{kC});
  EXPECT_EQ(members_[kC].asked, 1) << "it will never get there";
}

TEST_F(ReplicaCheckTest, OneThatHasCompactedTheRevisionIsNotAskedAgain) {
  members_[kC] = {.applied = 60, .revision = 110, .compacted = 105};
  Begin();
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery));
  EXPECT_TRUE(raised_.empty());
}

TEST_F(ReplicaCheckTest, AMemberThatIsBehindIsAskedAgainForTheSameRevision) {
  Late(kC);
  members_[kC].hash = 8;
  Begin();
  EXPECT_TRUE(raised_.empty());
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery / 2)) << "not all the time";
  own_.revision = 200;  // writes go on
  members_[kC].revision = 100;
  members_[kC].applied = 50;
  EXPECT_TRUE(Step(ReplicaCheck::kAskAgainEvery));
  EXPECT_EQ(raised_, std::vector<NodeId>{kC});
  EXPECT_EQ(members_[kB].asked, 1) << "who has answered is not asked again";
  EXPECT_EQ(own_.asked, 1);
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery)) << "it is over until the next check";
}

TEST_F(ReplicaCheckTest, OneThatStaysBehindIsGivenUpAndTheOthersAreCompared) {
  EXPECT_FALSE(Step(seconds(0)));
  Late(kC);
  members_[kB].hash = 8;
  for (const bool old_version : {false, true}) {
    SCOPED_TRACE(old_version);
    members_[kC].old_version = old_version;
    members_[kC].asked = 0;
    raised_.clear();
    EXPECT_TRUE(Step(seconds(60)));
    int asked = 1;
    while (Step(ReplicaCheck::kAskAgainEvery)) ++asked;
    EXPECT_EQ(asked, ReplicaCheck::kAsksMax);
    EXPECT_EQ(members_[kC].asked, asked);
    EXPECT_EQ(raised_, std::vector<NodeId>{kB});
  }
}

TEST_F(ReplicaCheckTest, OneThatIsDownIsNotWaitedFor) {
  members_[kC].failure = Status(Code::kUnavailable, "nobody is there");
  Begin();
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery));
  EXPECT_EQ(members_[kC].asked, 1);
  EXPECT_TRUE(raised_.empty());
}

TEST_F(ReplicaCheckTest, OneThatFindsItsOwnDataDamagedIsNamed) {
  members_[kC].failure = Status(Code::kCorruption, "checksum");
  Begin();
  EXPECT_EQ(raised_, std::vector<NodeId>{kC});
  raised_.clear();
  own_.failure = Status(Code::kCorruption, "checksum");
  EXPECT_TRUE(Step(seconds(60)));
  EXPECT_EQ(raised_, std::vector<NodeId>{kSelf});
}

TEST_F(ReplicaCheckTest, OneThatIsRemovedMeanwhileIsNotNamed) {
  const auto three = local_.replica.membership;
  Membership two;
  two.voters = {kSelf, kB};
  const Member differs{.hash = 8};
  const Member is_damaged{.failure = Status(Code::kCorruption, "checksum")};
  const Member is_late{.applied = 49, .revision = 99};
  EXPECT_FALSE(Step(seconds(0)));
  for (const auto& [before, after] :
       {std::pair(is_late, differs), {is_late, is_damaged}, {differs, differs}}) {
    local_.replica.membership = three;
    members_ = {{kB, is_late}, {kC, before}};
    EXPECT_TRUE(Step(seconds(60)));
    local_.replica.membership = std::make_shared<const Membership>(two);
    members_ = {{kB, {}}, {kC, after}};
    EXPECT_TRUE(Step(ReplicaCheck::kAskAgainEvery));
    EXPECT_EQ(std::exchange(raised_, {}), std::vector<NodeId>{});
  }
}

TEST_F(ReplicaCheckTest, OneThatIsRemovedAfterItsResponseStillOutvotesTheLeader) {
  own_.hash = 8;
  Late(kB);
  Begin();
  Membership two;
  two.voters = {kSelf, kB};
  local_.replica.membership = std::make_shared<const Membership>(two);
  members_[kB] = {};
  EXPECT_TRUE(Step(ReplicaCheck::kAskAgainEvery));
  EXPECT_EQ(raised_, std::vector<NodeId>{kSelf});
}

TEST_F(ReplicaCheckTest, WhileOneIsUnderWayNothingElseIsPosted) {
  EXPECT_FALSE(Step(seconds(0)));
  now_ += seconds(60);
  check_.Step(now_);
  now_ += seconds(600);
  check_.Step(now_);
  EXPECT_EQ(executor_.background.size(), 1u);
  EXPECT_TRUE(Work());
  EXPECT_TRUE(Step(seconds(0))) << "the next one is overdue";
}

TEST_F(ReplicaCheckTest, ANodeThatLeadsNoMoreForgetsWhatItWaitedFor) {
  Late(kC);
  Begin();
  local_.leading_term = Term();
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery));
  local_.leading_term = Term(6);
  EXPECT_FALSE(Step(ReplicaCheck::kAskAgainEvery));
  EXPECT_EQ(members_[kC].asked, 1);
}

TEST(ReplicaCheckOffTest, AnIntervalOfNoneIsNever) {
  FakeMember leader;
  FakeExecutor executor;
  ReplicaCheck check(seconds(0), &leader, &executor);
  for (int i = 1; i < 5; ++i) check.Step(ReplicaCheck::Clock::time_point{} + seconds(i * 1000));
  EXPECT_TRUE(executor.background.empty());
}

}  // namespace
}  // namespace raftkv::server
