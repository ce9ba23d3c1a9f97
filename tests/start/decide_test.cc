// The decision of a start: a table of directories and surroundings, and rules for all combinations.

#include "start/decide.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "common/errors/reason.h"
#include "start/decide_restore.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kOwnDirectory = 11;
constexpr uint64_t kRestored = 77;
constexpr int64_t kRecoveredMs = 1'000'000;

std::vector<ClusterMember> Three() {
  return {{NodeId(1), "n1", {"u1"}}, {NodeId(2), "n2", {"u2"}}, {NodeId(3), "n3", {"u3"}}};
}

ClusterHistory Founded(uint64_t first) {
  return FoundedHistory(ClusterId(7),
                        {{NodeId(1), first}, {NodeId(2), first + 1}, {NodeId(3), first + 2}});
}

std::vector<std::string> Words(const std::string& text) {
  std::istringstream in(text);
  return {std::istream_iterator<std::string>(in), {}};
}

// n1's directory. Its last write is one that the recovered cluster lacks.
DirectoryFacts Directory(const std::string& kind) {
  const std::map<std::string, Contents> contents = {
      {"empty", Contents::kEmpty},      {"lost", Contents::kLost},
      {"broken", Contents::kBroken},    {"damaged", Contents::kDamaged},
      {"sound", Contents::kSound},      {"removed", Contents::kBroken},
      {"left-out", Contents::kSound},   {"went-on", Contents::kSound},
      {"given-up", Contents::kSound},   {"etcd", Contents::kEtcd},
      {"unusable", Contents::kUnusable}};
  DirectoryFacts directory{contents.at(kind)};
  directory.id = kOwnDirectory;
  directory.may_be_given_up = kind == "given-up";
  if (kind == "removed") directory.removal = Removal::kRemoved;
  if (kind == "left-out" || kind == "went-on") directory.removal = Removal::kLeftOut;
  if (directory.removal != Removal::kNone) {
    directory.fault = {Code::kFailedPrecondition, "it was removed"};
  } else if (kind != "empty" && directory.contents != Contents::kSound) {
    directory.fault = {Code::kCorruption, "it is " + kind};
  }
  if (!directory.has_data()) return directory;
  directory.standing = {"n1", NodeId(1), {"u1"}, Founded(50)};
  directory.standing.last = directory.standing.last_write = {Index(20), Term(2)};
  directory.standing.worked_ms = kRecoveredMs + (kind == "went-on" ? 5000 : -5000);
  for (const ClusterMember& member : Three()) {
    directory.membership.voters.insert(member.id);
    directory.membership.info[member.id].peer_urls = member.peer_urls;
  }
  return directory;
}

// What n2 or n3 answers.
Peer Other(uint64_t number, const std::string& kind) {
  Peer peer{"u" + std::to_string(number)};
  if (kind == "silent") peer.failure = {Code::kUnavailable, "no answer"};
  if (kind == "empty") peer.first_start = {number, false, 0};
  if (kind == "offers")
    peer.first_start = {number, false, 0, wal::RestoreOffer{kRestored, "has it"}};
  if (kind == "silent" || kind == "empty" || kind == "offers") return peer;
  Standing standing{"n" + std::to_string(number),
                    NodeId(number),
                    {peer.url},
                    Founded(kind.starts_with("twin") ? 60 : 50)};
  standing.leader = NodeId(2);
  if (kind != "minority") peer.members = Three();
  if (kind == "recovered") {
    standing.history = RecoveredHistory(Founded(50), {Index(10), Term(2)}, kRecoveredMs,
                                        ClusterId(8), HistoryId(99));
    peer.members[0].removed = true;
  } else {
    peer.first_start = {number, true, 50};
  }
  if (kind.ends_with("awaits")) peer.members[0] = {NodeId(44), "", {"u1"}, true};
  if (kind == "twin-told")
    peer.members[0] = {IdThatGivesUp(Founded(50), 5ull << 40), "", {"u1"}, true};
  if (kind == "stranger") peer.members[0].peer_urls = {"u1", "another"};
  peer.standing = standing;
  return peer;
}

backup::LostBackup Backup() { return {{"series"}, HistoryId(5), {"u1", "u2", "u3"}, "version"}; }

backup::Series SeriesAt(std::set<std::string> urls, std::set<std::string> removed = {}) {
  return {.name = "series",
          .cluster = ClusterId(7),
          .label = {.history = Founded(50),
                    .peer_urls = std::move(urls),
                    .removed_urls = std::move(removed)},
          .has_label = true};
}

// Makes the offer that the decision asks for, if any.
Decision DecideAfterOffer(Facts facts) {
  if (const Decision first = Decide(facts); first.action == Action::kOffer)
    facts.restore.offer = first.offer;
  return Decide(facts);
}

Facts Make(const std::string& directory, const std::string& flags, const std::string& others) {
  Facts facts{{"n1", "dir", {"u1"}, ClusterId(7), NodeId(1), Three()}, Directory(directory)};
  facts.peers = {Other(2, others), Other(3, others)};
  facts.backups = std::vector<backup::Series>();
  for (const std::string& word : Words(flags)) {
    if (word == "auto") facts.flags.state = InitialState::kAuto;
    if (word == "existing") facts.flags.state = InitialState::kExisting;
    if (word == "heal") facts.flags.heals = true;
    if (word == "force") facts.flags.forces_new_cluster = true;
    if (word == "recover") facts.directory.record.mutable_go_on_alone();
    if (word == "late") facts.waited_ms = kMajorityPatienceMs;
    if (word == "backup" || word == "unlistable" || word == "restore")
      facts.flags.backup_place = "b";
    if (word == "backup") facts.backups = std::vector{SeriesAt({"u1", "u2", "u3"})};
    if (word == "begin-empty") facts.choice.emplace().set_kind(RecoverRequest::BEGIN_EMPTY);
    if (word == "unlistable") facts.backups = Status(Code::kIoError, "it is down");
    if (word == "restore") {
      facts.flags.restore = {.if_empty = true, .backup_lag_ms = 10'000};
      facts.restore = {.backup = backup::LostBackup(), .age_ms = 60'000, .unchanged_ms = 5000};
    }
    if (word == "backup") facts.restore.backup = Backup();
    if (word == "unlistable") facts.restore.backup = Status(Code::kIoError, "it is down");
    if (word == "read")
      facts.directory.prepared = {InputsOfRestore(facts, Backup()), {HistoryId(kRestored), "it"}};
  }
  return facts;
}

std::string Decided(const Facts& facts) {
  const std::string name(ActionName(DecideAfterOffer(facts).action));
  if (name == "prepare-restore") return "read";
  return name == "bootstrap" ? "found" : name.substr(0, name.find("-recovery"));
}

struct Row {
  const char* directory;
  const char* flags;
  const char* actions;
};

// clang-format off
constexpr char kColumns[] =         "silent empty  minority ours    awaits  stranger twin   twin-awaits twin-told recovered offers";
constexpr Row kRows[] = {
    {"empty",    "",                "wait   found  wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "backup",          "wait   wait   wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "unlistable",      "wait   found  wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "backup begin-empty",
                                    "wait   found  wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "heal",            "wait   found  wait     heal    join    wait     heal   join        join      heal      wait"},
    {"empty",    "existing",        "wait   wait   wait     wait    join    refuse   wait   join        join      refuse    wait"},
    {"empty",    "existing late",   "refuse refuse refuse   wait    join    refuse   wait   join        join      refuse    refuse"},
    {"empty",    "auto late",       "wait   found  wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "auto heal backup","wait   wait   wait     heal    join    wait     heal   join        join      heal      wait"},
    {"empty",    "auto unlistable", "wait   wait   wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "force",           "refuse refuse refuse   refuse  refuse  refuse   refuse refuse      refuse    refuse    refuse"},
    {"empty",    "restore",
                                    "wait   found  wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "restore unlistable",
                                    "wait   wait   wait     wait    join    wait     wait   join        join      wait      wait"},
    {"empty",    "restore heal backup",
                                    "wait   read   wait     heal    join    wait     heal   join        join      heal      read"},
    {"empty",    "restore auto heal backup read",
                                    "wait   wait   wait     heal    join    wait     heal   join        join      heal      restore"},
    {"empty",    "restore existing",
                                    "wait   wait   wait     wait    join    refuse   wait   join        join      refuse    wait"},
    {"empty",    "restore existing backup read",
                                    "wait   wait   wait     wait    join    refuse   wait   join        join      refuse    restore"},
    {"lost",     "",                "wait   wait   wait     wait    join    wait     wait   join        join      wait      wait"},
    {"lost",     "heal",            "wait   wait   wait     heal    join    wait     heal   join        join      heal      wait"},
    {"broken",   "",                "refuse refuse refuse   refuse  join    refuse   refuse refuse      join      refuse    refuse"},
    {"broken",   "heal",            "wait   wait   wait     heal    join    refuse   wait   wait        join      heal      wait"},
    {"broken",   "heal late",       "refuse refuse refuse   heal    join    refuse   wait   wait        join      heal      refuse"},
    {"damaged",  "",                "open   open   open     open    join    open     open   open        join      open      open"},
    {"damaged",  "heal",            "open   open   open     heal    join    open     open   open        join      heal      open"},
    {"sound",    "auto heal backup","open   open   open     open    open    open     open   open        open      open      open"},
    {"sound",    "force",           "force  force  force    refuse  refuse  refuse   force  force       force     refuse    force"},
    {"sound",    "recover",         "force  force  force    decline decline decline  force  force       force     decline   force"},
    {"given-up", "",                "open   open   open     open    open    open     open   open        join      open      open"},
    {"removed",  "",                "refuse refuse refuse   refuse  join    refuse   refuse join        join      refuse    refuse"},
    {"removed",  "auto late",       "wait   wait   wait     wait    join    wait     wait   join        join      wait      wait"},
    {"left-out", "",                "wait   wait   wait     open    open    open     wait   wait        join      heal      wait"},
    {"left-out", "auto heal late",  "wait   wait   wait     open    open    open     wait   wait        join      heal      wait"},
    {"went-on",  "heal",            "wait   wait   wait     open    open    open     wait   wait        join      open      wait"},
    {"etcd",     "heal",            "convert convert convert convert convert convert convert convert    convert   convert   convert"},
    {"unusable", "heal",            "refuse refuse refuse   refuse  refuse  refuse   refuse refuse      refuse    refuse    refuse"},
};
// clang-format on

TEST(Decide, FollowsTheTable) {
  for (const Row& row : kRows) {
    std::vector<std::string> actions;
    for (const std::string& others : Words(kColumns)) {
      actions.push_back(Decided(Make(row.directory, row.flags, others)));
    }
    EXPECT_EQ(actions, Words(row.actions)) << row.directory << ", " << row.flags;
  }
}

TEST(Decide, AVoterWithASiteLooksForATakeoverBeforeItRuns) {
  const auto at_site = [](Facts facts) {
    facts.directory.membership.info[NodeId(1)].site = "east";
    return facts;
  };
  Facts facts = at_site(Make("sound", "", "recovered"));
  EXPECT_EQ(Decided(facts), "note-left-out");
  facts.directory.standing.worked_ms = kRecoveredMs + 5000;
  EXPECT_EQ(Decided(facts), "open");
  facts.peers.reset();
  EXPECT_EQ(Decided(facts), "ask-peers");
  for (const char* others : {"silent", "ours", "twin"})
    EXPECT_EQ(Decided(at_site(Make("sound", "", others))), "open") << others;
}

void CheckRules(const std::string& directory, const std::string& flags, const std::string& second,
                const std::string& third) {
  Facts facts = Make(directory, flags, second);
  facts.peers = {Other(2, second), Other(3, third)};
  const Decision decision = DecideAfterOffer(facts);
  const Action action = decision.action;
  bool is_allowed =
      !decision.why.empty() && (action != Action::kRefuse || decision.code != Code::kOk);
  if (action == Action::kBootstrap) {
    is_allowed &= directory == "empty" && second == "empty" && third == "empty";
  }
  if (action == Action::kRestore)
    is_allowed &= directory == "empty" && second == "offers" && third == "offers";
  if (action == Action::kOpen || action == Action::kForce) is_allowed &= facts.directory.opens();
  if (action == Action::kHeal)
    is_allowed &= facts.flags.heals || facts.directory.removal == Removal::kLeftOut;
  if ((action == Action::kHeal || action == Action::kJoin) && facts.directory.has_data() &&
      directory != "removed") {
    const std::string& target = decision.peer == 0 ? second : third;
    is_allowed &= target == "ours" || target == "awaits" || target == "twin-told" ||
                  (target == "recovered" && directory != "went-on");
  }
  EXPECT_TRUE(is_allowed) << directory << ", " << flags << ", " << second << " and " << third
                          << ": " << ActionName(action) << ": " << decision.why;
}

TEST(Decide, NoCombinationGivesUpDataUnaskedOrFoundsOverIt) {
  std::set<std::string> directories, all_flags;
  for (const Row& row : kRows) {
    directories.insert(row.directory);
    all_flags.insert(row.flags);
  }
  const std::vector<std::string> columns = Words(kColumns);
  for (const std::string& directory : directories) {
    for (const std::string& flags : all_flags) {
      for (const std::string& second : columns) {
        for (const std::string& third : columns) CheckRules(directory, flags, second, third);
      }
    }
  }
}

TEST(Decide, AnOrdinaryRestartAsksNobodyAndIgnoresTheFlagsOfAFirstStart) {
  Facts facts = Make("sound", "auto heal", "silent");
  facts.peers.reset();
  facts.backups.reset();
  facts.flags = {"renamed", "dir", {"u1"}, ClusterId(70), NodeId(10)};
  EXPECT_EQ(Decided(facts), "open");
}

TEST(Decide, TwoNodesAreNeverOneMember) {
  Facts facts = Make("sound", "", "silent");
  facts.flags.peer_urls = {"elsewhere"};
  EXPECT_EQ(Decided(facts), "open");
  facts.peers.reset();
  EXPECT_EQ(Decided(facts), "ask-own-address");
  facts.peers = {Other(1, "twin")};
  EXPECT_EQ(Decided(facts), "open");
  facts.peers = {Other(1, "ours")};
  EXPECT_THAT(Decide(facts).why, HasSubstr("is running at u1"));
  facts.flags.name = "n2";
  EXPECT_THAT(Decide(facts).why, HasSubstr("belongs to node 'n1', not to node 'n2'"));
}

TEST(Decide, AFounderFollowsTheOthersAlthoughTheyHaveBegunTheBackup) {
  Facts facts = Make("empty", "auto backup", "empty");
  Peer begun = Other(2, "empty");
  begun.first_start = {2, true, kOwnDirectory};
  facts.peers = {begun, Other(3, "empty")};
  EXPECT_EQ(Decided(facts), "found");
}

TEST(Decide, ARestoreNeedsTheSameOfferFromAllAndItsOwnFirst) {
  Facts facts = Make("empty", "restore backup read", "offers");
  EXPECT_EQ(Decide(facts).action, Action::kOffer);
  Peer third = Other(3, "offers");
  third.first_start = {3, false, 0, wal::RestoreOffer{kRestored + 1, "has read less"}};
  facts.peers = {Other(2, "offers"), third};
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("n3 has read less"));
  third.first_start = {33, false, 0, wal::RestoreOffer{0, "has a new volume"}};
  facts.peers = {Other(2, "offers"), third};
  EXPECT_EQ(Decided(facts), "read");
  facts.restore.failure = {Code::kIoError, "the disk is full"};
  EXPECT_EQ(Decided(facts), "wait");
}

TEST(Decide, AMemberFollowsThoseThatRunWithWhatItHasRead) {
  Facts facts = Make("empty", "restore backup read unlistable", "offers");
  Peer begun = Other(2, "minority");
  begun.standing.reset();
  facts.peers = {begun, Other(3, "silent")};
  EXPECT_EQ(Decided(facts), "wait");
  begun.standing = Standing{.history = {HistoryId(kRestored), ClusterId(8)}};
  facts.peers = {begun, Other(3, "silent")};
  EXPECT_EQ(Decided(facts), "restore");
}

TEST(Decide, ABackupMustBeSilentForLongerThanAnIdleClusterIs) {
  Facts facts = Make("empty", "restore backup read", "offers");
  backup::LostBackup idle = Backup();
  idle.pause_ms = 60'000;
  const auto decided = [&](int64_t age_ms, int64_t unchanged_ms, bool has_changed) {
    facts.restore = {idle, age_ms, unchanged_ms, has_changed};
    return Decided(facts);
  };
  EXPECT_EQ(decided(69'000, 69'000, false), "wait");
  EXPECT_EQ(decided(70'000, 5000, false), "restore");
  // This node's clock is wrong.
  EXPECT_EQ(decided(900'000, 0, false), "wait");
  EXPECT_EQ(decided(900'000, 69'000, true), "wait");
  EXPECT_EQ(decided(-900'000, 70'000, true), "restore");
}

TEST(Decide, MembersThatOnlyTheBackupKnowsMayHaveData) {
  Facts facts = Make("empty", "restore", "offers");
  backup::LostBackup grown = Backup();
  grown.peer_urls.insert("u4");
  facts.restore.backup = grown;
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("also had members at u4"));
  facts.flags.restore.history = "5";
  EXPECT_EQ(Decided(facts), "read");
  facts.peers = {Other(2, "offers"), Other(3, "offers"), Other(4, "minority")};
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("u4 has data"));
}

TEST(Decide, ARestoreTakesTheMembersInTheBackupIfItShowsThatTheFlagsAreOutOfDate) {
  Facts facts = Make("empty", "backup", "silent");
  facts.backups = std::vector{SeriesAt({"u1", "u2", "u3", "u4"}, /*removed=*/{"u2"})};
  Peer third{.url = "u3", .waiting = Waiting{"n3", {"u3"}}};
  facts.peers = {Other(2, "silent"), third, Other(4, "silent")};
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("also had members at u4"));
  facts.peers = {Other(2, "silent"), third, {.url = "u4", .waiting = Waiting{"n4", {"u4"}}}};
  EXPECT_EQ(
      Decide(facts).members,
      (std::vector<ClusterMember>{{{}, "n1", {"u1"}}, {{}, "n3", {"u3"}}, {{}, "n4", {"u4"}}}));
  // After a recovery, the backup can't tell a member that was removed from one that has gone on.
  (**facts.backups)[0].label.history.ancestors = {
      {.id = HistoryId(9), .time_ms = (**facts.backups)[0].LastTimeMs(), .is_recovery = true}};
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("also had members at u2"));
  // A listed machine that the backup has never known is meant to be a member.
  facts.backups = std::vector{SeriesAt({"u1", "u3", "u4"})};
  EXPECT_THAT(DecideAfterOffer(facts).why, HasSubstr("waiting for n2"));
}

TEST(Decide, ATakeoverIsDeclinedIfAStandbyHasGoneSilentSinceItWasShown) {
  Facts facts = Make("sound", "recover", "silent");
  facts.directory.record.mutable_go_on_alone()->add_peer_urls("u2");
  EXPECT_EQ(Decided(facts), "decline");
  facts.peers = {Other(2, "minority")};
  EXPECT_EQ(Decided(facts), "force");
}

TEST(Decide, AnEmptyNodeDoesNotChooseBetweenTwoClusters) {
  Facts facts = Make("lost", "heal", "ours");
  facts.peers = {Other(2, "ours"), Other(3, "twin")};
  EXPECT_EQ(Decided(facts), "wait");
}

TEST(Decide, ADamagedMemberRunsUntilItIsItsTurn) {
  Facts facts = Make("damaged", "heal", "ours");
  facts.heal_failure = {Code::kUnavailable, "its vote is needed"};
  EXPECT_EQ(Decided(facts), "open");
}

TEST(Decide, BrokenDataOfAnotherHistoryIsReplacedOnlyIfAnOperatorHasAddedTheNode) {
  Facts facts = Make("broken", "", "twin-awaits");
  EXPECT_EQ(Decided(facts), "refuse");
  for (Peer& peer : *facts.peers) peer.members[0].id = IdThatGivesUp(Founded(60), 5ull << 40);
  EXPECT_EQ(Decided(facts), "join");
  facts.directory = Directory("given-up");
  EXPECT_EQ(Decided(facts), "open") << "intact data is given up only by name";
}

TEST(Decide, DamagedDataMakesWayForTheBackupOnlyOnceNoOtherMemberRuns) {
  Facts facts = Make("damaged", "backup", "ours");
  RecoverRequest& choice = *facts.directory.record.mutable_about_backup();
  choice.set_kind(RecoverRequest::RESTORE);
  for (const char* url : {"u1", "u2", "u3"}) choice.add_peer_urls(url);
  facts.peers->at(0).standing->is_damaged = true;
  facts.peers->at(1).standing->last = {Index(20), Term(2)};
  EXPECT_EQ(Decided(facts), "open") << "n3 is intact";
  facts.peers->at(1).standing->last = {};
  EXPECT_EQ(Decided(facts), "wait") << "n3 has just joined";
  facts.peers = {Other(2, "empty"), Other(3, "silent")};
  EXPECT_EQ(Decided(facts), "set-aside");
}

// n2 and n3 run 0.5.0 under a hold, which only n1's directory tells.
Facts InHeldCluster() {
  Facts facts = Make("sound", "", "ours");
  facts.directory.old_members = {{NodeId(2), {"n2", ""}}, {NodeId(3), {"n3", ""}}};
  for (Peer& peer : facts.peers.value()) peer.standing.value().tells_level = false;
  return facts;
}

TEST(Decide, ARollingUpgradeOfATooOldClusterIsRefused) {
  Facts facts = InHeldCluster();
  EXPECT_EQ(Decide(facts).action, Action::kRefuse);
  EXPECT_THAT(Decide(facts).why, HasSubstr("run raftkvctl upgrade finalize"));
  facts.peers = {Peer{.url = "u2", .failure = {Code::kUnimplemented, "no such call"}}};
  EXPECT_EQ(Decide(facts).action, Action::kRefuse);
  facts.peers.reset();
  EXPECT_EQ(Decide(facts).action, Action::kAskPeers);
}

TEST(Decide, TooOldMembersAreUpgradedTogether) {
  Facts facts = InHeldCluster();
  facts.peers = {Other(2, "silent"), Other(3, "silent")};
  EXPECT_EQ(Decided(facts), "open");
  facts = InHeldCluster();
  facts.peers.value().back() = Other(3, "minority");
  EXPECT_EQ(Decided(facts), "open") << "a forgotten member does not stop the upgraded ones";
}

TEST(Decide, ANodeDoesNotJoinOrOutvoteATooOldCluster) {
  const Peer old{.url = "u2", .failure = {Code::kFailedPrecondition, "too old", Reason::kTooOld}};
  for (const char* flags : {"", "auto", "existing", "restore backup"}) {
    Facts facts = Make("empty", flags, "silent");
    facts.peers = {old};
    EXPECT_EQ(Decide(facts).why, "too old. The data in dir is unchanged") << flags;
  }
  Facts facts = Make("sound", "recover", "silent");
  facts.peers = {old};
  EXPECT_EQ(Decide(facts).action, Action::kDeclineRecovery);
}

TEST(OldMembers, AreKnownByTheirLastRecordOnceThisMemberHasOne) {
  std::vector<etcdserverpb::Member> published;
  const auto publish = [&published](uint64_t id, uint32_t level, uint32_t supported = 0) {
    etcdserverpb::Member& member = published.emplace_back();
    member.set_id(id);
    member.set_name("n" + std::to_string(id));
    member.set_feature_level(level);
    member.set_supported_level(supported);
    return datadir::FindOldMembers(published, NodeId(1));
  };
  EXPECT_TRUE(publish(2, 7).empty());
  EXPECT_EQ(publish(1, 7).at(NodeId(2)).version, "0.4.0");
  EXPECT_EQ(publish(2, 7, 11).at(NodeId(2)).version, "");
  EXPECT_TRUE(publish(2, 11).empty());
}

TEST(Decide, TheSurvivorsClockDoesNotDecideWhoWasLost) {
  for (const int64_t ahead_ms : {-600'000, 600'000}) {
    Peer survivor = Other(2, "recovered");
    Standing standing = survivor.standing.value_or(Standing());
    standing.history.ancestors.at(0).time_ms += ahead_ms;
    survivor.standing = standing;
    survivor.clock_ahead_ms = ahead_ms;
    Facts lost = Make("left-out", "heal", "silent"), working = Make("went-on", "heal", "silent");
    lost.peers = working.peers = {survivor};
    EXPECT_EQ(Decided(lost), "heal");
    EXPECT_EQ(Decided(working), "open");
    // Without writes that the survivor lacks, there is nothing to lose.
    working.directory.standing.last_write = {Index(10), Term(2)};
    EXPECT_EQ(Decided(working), "heal");
  }
}

TEST(Decide, AWriteThatTheCalendarDatesJustBeforeARecoveryIsKept) {
  Facts facts = Make("left-out", "heal", "silent");
  facts.peers = {Other(2, "recovered")};
  facts.directory.standing.worked_ms = kRecoveredMs - 100;
  EXPECT_EQ(Decided(facts), "open");
  facts.directory.standing.worked_ms = kRecoveredMs - 101;
  EXPECT_EQ(Decided(facts), "heal");
}

TEST(Rules, OnlyTheLeaderCanTellALearnerThatItsAdditionWasLost) {
  Standing own = Directory("sound").standing;
  Standing other = own;
  own.member = NodeId(9);
  other.member = other.leader = NodeId(2);
  const Peer leader{.standing = other, .members = Three()};
  EXPECT_THAT(FindRemoval(leader, own, false).value_or(""), HasSubstr("member heal n1"));
  EXPECT_FALSE(FindRemoval(leader, own, /*is_in_own_state=*/true));
  EXPECT_FALSE(FindRemoval({.standing = other}, own, false)) << "it has no majority";
  other.leader = NodeId(3);
  EXPECT_FALSE(FindRemoval({.standing = other, .members = Three()}, own, false));
}

}  // namespace
}  // namespace raftkv::start
