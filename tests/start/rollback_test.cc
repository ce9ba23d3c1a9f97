// When a backup counts as newer than a log, and what the members then do.
#include <gtest/gtest.h>

#include "backup/histories.h"
#include "start/decide_rollback.h"

namespace raftkv::start {
namespace {

using Step = RollbackDecision::Action;

std::string UrlOfMember(uint64_t id) { return "http://n" + std::to_string(id) + ":2380"; }

Membership ThreeVoters() {
  Membership members;
  for (uint64_t id = 1; id <= 3; ++id) {
    members.voters.insert(NodeId(id));
    members.info[NodeId(id)].peer_urls = {UrlOfMember(id)};
  }
  return members;
}

Step StepFor(Rollback own, Rollback second, Rollback third, bool has_successor = false,
             bool restores_unasked = true) {
  const std::vector<Peer> peers{{.url = UrlOfMember(2), .without_data = second},
                                {.url = UrlOfMember(3), .without_data = third}};
  return DecideRollback({.member = NodeId(1), .rollback = own}, ThreeVoters(),
                        {.has_successor = has_successor}, peers, restores_unasked)
      .action;
}

TEST(RollbackTest, OnlyAllMembersTogetherSetTheirDataAside) {
  using enum Rollback;
  EXPECT_EQ(StepFor(kBehind, kNone, kNone), Step::kLag);
  EXPECT_EQ(StepFor(kBehind, kEmpty, kEmpty), Step::kLag);
  EXPECT_EQ(StepFor(kBehind, kNone, kNone, /*has_successor=*/true), Step::kWait);
  EXPECT_EQ(StepFor(kBehind, kBehind, kNone), Step::kWait);
  EXPECT_EQ(StepFor(kBehind, kBehind, kConflict), Step::kWait);
  EXPECT_EQ(StepFor(kBehind, kBehind, kEmpty), Step::kRestore);
  EXPECT_EQ(StepFor(kBehind, kSetAside, kSetAside), Step::kRestore);
}

TEST(RollbackTest, ALeaderThatAloneSeesALaterHistorySaysSo) {
  const auto step_under = [](uint64_t leader) {
    return DecideRollback(
               {.member = NodeId(1), .leader = NodeId(leader), .rollback = Rollback::kConflict},
               ThreeVoters(), {.has_successor = true}, {}, /*restores_unasked=*/true)
        .action;
  };
  EXPECT_EQ(step_under(2), Step::kLag);
  EXPECT_EQ(step_under(1), Step::kWait);
}

TEST(RollbackTest, WithoutTheFlagOnlyAnOperatorHasThemRestore) {
  using enum Rollback;
  EXPECT_EQ(StepFor(kBehind, kBehind, kBehind, false, /*restores_unasked=*/false), Step::kWait);
  EXPECT_EQ(StepFor(kBehind, kRejected, kBehind, false, /*restores_unasked=*/false),
            Step::kRestore);
  EXPECT_EQ(StepFor(kBehind, kSetAside, kBehind, false, /*restores_unasked=*/false),
            Step::kRestore);
}

TEST(RollbackTest, AChoiceAtOneMemberReachesAll) {
  using enum Rollback;
  EXPECT_EQ(StepFor(kBehind, kBehind, kAccepted), Step::kAccept);
  EXPECT_EQ(StepFor(kConflict, kRejected, kNone), Step::kReject);
  EXPECT_EQ(StepFor(kRejected, kRejected, kConflict), Step::kWait);
  EXPECT_EQ(StepFor(kRejected, kRejected, kBehind), Step::kRestore);
}

class NewerBackupTest : public testing::Test {
 protected:
  backup::Series SeriesOf(const std::string& name, const ClusterHistory& history,
                          uint64_t end) const {
    return {.name = name,
            .mark_name = {Index(end), 1},
            .label = {.history = history,
                      .owner = log_.site.addresses,
                      .lineage = log_.outline.lineage},
            .has_label = true};
  }
  bool IsNewer(const backup::Series& other) const {
    return FindNewerBackup(log_, {own_, other}).has_value();
  }

  const backup::OwnLog log_{{HistoryId(1), ClusterId(7)},
                            {ThreeVoters(), NodeId(1), {UrlOfMember(1)}},
                            {raft::Lineage().With({Index(1), Term(1), 11}), Index(20)},
                            Index(20),
                            Index(18)};
  backup::Series own_ = SeriesOf("own", log_.history, 20);
};

TEST_F(NewerBackupTest, ThePositionDecidesWithinAHistory) {
  EXPECT_FALSE(IsNewer(SeriesOf("other", log_.history, 15)));
  EXPECT_TRUE(IsNewer(SeriesOf("other", log_.history, 21)));
  backup::Series forked = SeriesOf("other", log_.history, 15);
  forked.label.lineage = forked.label.lineage.With({Index(10), Term(2), 22});
  EXPECT_TRUE(IsNewer(forked));
  forked.label.owner = {"clone:2380"};
  EXPECT_FALSE(IsNewer(forked));
}

TEST_F(NewerBackupTest, AMemberThatIsBehindWaitsUnlessItsClusterWorksOrAnOperatorHasChosen) {
  using enum ComparisonResult::Action;
  EXPECT_EQ(CompareWithBackup({log_, {own_}}).action, kPass);
  Comparison facts{log_, {SeriesOf("own", log_.history, 21)}};
  EXPECT_EQ(CompareWithBackup(facts).action, kHold);
  EXPECT_EQ(CompareWithBackup(facts).state, Rollback::kBehind);
  facts.record.mutable_about_backup()->set_kind(RecoverRequest::RESTORE);
  EXPECT_EQ(CompareWithBackup(facts).state, Rollback::kRejected);
  facts.record.mutable_about_backup()->set_kind(RecoverRequest::KEEP_DATA);
  EXPECT_EQ(CompareWithBackup(facts).action, kBeginHistory);
  NoteChoice(facts.record.about_backup(), log_.history.id, &facts.record);
  EXPECT_FALSE(HasOutdatedChoice(facts.record, log_.history.id));
  EXPECT_TRUE(HasOutdatedChoice(facts.record, HistoryId(99)));

  facts.record.Clear();
  facts.is_checked = true;
  EXPECT_EQ(CompareWithBackup(facts).action, kFollow);
  facts.leads = true;
  EXPECT_EQ(CompareWithBackup(facts).action, kBeginHistory);
}

TEST_F(NewerBackupTest, AMissingBackupIsLookedForDuringAnHour) {
  Comparison facts{log_, {}};
  facts.log.site.series = {"own"};
  EXPECT_EQ(CompareWithBackup(facts).action, ComparisonResult::Action::kPassForNow);
  facts.ran_ms = 3'600'000;
  EXPECT_EQ(CompareWithBackup(facts).action, ComparisonResult::Action::kPass);
}

TEST_F(NewerBackupTest, AClusterWithoutASeriesWaitsForOneThatItDidNotSeeWhenItBegan) {
  using enum ComparisonResult::Action;
  const auto finished = [this](const std::string& name, uint64_t history) {
    backup::Series series = SeriesOf(name, {HistoryId(history), ClusterId(7)}, 9);
    series.cluster = ClusterId(7);
    return series;
  };
  Comparison facts{log_, {finished("seen", 5)}};
  facts.record.mutable_origin()->set_history(log_.history.id.value());
  facts.record.mutable_origin()->add_series("seen");
  EXPECT_EQ(CompareWithBackup(facts).action, kPass);

  facts.series.push_back({.name = "without a mark", .cluster = ClusterId(7)});
  EXPECT_EQ(CompareWithBackup(facts).action, kPass);

  Comparison locked = facts;
  locked.series.push_back(
      {.name = "other key", .cluster = ClusterId(7), .mark_name = {Index(4), 1}});
  EXPECT_EQ(CompareWithBackup(locked).action, kHold);

  facts.series.push_back(finished("later", 6));
  EXPECT_EQ(CompareWithBackup(facts).action, kHold);
  facts.series.push_back(own_);
  EXPECT_EQ(CompareWithBackup(facts).action, kPass);
}

TEST_F(NewerBackupTest, TheSeriesThatGoesFurtherInALogIsTheLaterOneWhateverTheClocksSay) {
  backup::Series further = SeriesOf("further", log_.history, 30);
  own_.calendar.Add({}, /*clock_ms=*/1000, /*revision=*/1);
  further.calendar = own_.calendar;
  own_.changes = {{Index(1), Index(20)}};
  further.changes = {{Index(25), Index(30)}};
  own_.mark_name.time_ms = further.mark_name.time_ms + 3'600'000;
  EXPECT_TRUE(further.Supersedes(own_));
  EXPECT_FALSE(own_.Supersedes(further));
  further.changes.clear();  // it has only a full copy
  EXPECT_TRUE(further.Supersedes(own_));
  EXPECT_FALSE(own_.Supersedes(further));
  EXPECT_FALSE(LeadsTo(further, own_));
  further.calendar.Add({.offset_ms = 5000, .after_revision = 9, .after_index = Index(22)},
                       /*clock_ms=*/2000, /*revision=*/9);
  EXPECT_TRUE(further.Supersedes(own_));
  further.label.owner = {"clone:2380"};
  EXPECT_FALSE(further.Supersedes(own_));
}

TEST_F(NewerBackupTest, ChangesAfterTheLastMarkCount) {
  own_.changes = {{Index(21), Index(22)}};
  EXPECT_TRUE(FindNewerBackup(log_, {own_}));
}

TEST_F(NewerBackupTest, ADescendantIsNewerUnlessTheClusterHasRunBesideIt) {
  ClusterHistory restored =
      RestoredHistory(log_.history, {Index(18), Term(1)}, 9, ClusterId(7), {});
  restored.id = HistoryId(2);
  EXPECT_TRUE(IsNewer(SeriesOf("child", restored, 3)));
  own_.label.known["child"] = 1;
  EXPECT_FALSE(IsNewer(SeriesOf("child", restored, 3)));
}

}  // namespace
}  // namespace raftkv::start
