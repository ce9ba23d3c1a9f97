// The decision of a start: a table of directories and surroundings, and rules for all combinations.

#include "start/decide.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "start/rules.h"

namespace raftkv::start {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kOwnDirectory = 11;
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
  if (kind == "silent" || kind == "empty") return peer;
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

Facts Make(const std::string& directory, const std::string& flags, const std::string& others) {
  Facts facts{{"n1", "dir", {"u1"}, ClusterId(7), NodeId(1), Three()}, Directory(directory)};
  facts.peers = {Other(2, others), Other(3, others)};
  facts.backups = std::vector<std::string>();
  for (const std::string& word : Words(flags)) {
    if (word == "auto") facts.flags.state = InitialState::kAuto;
    if (word == "existing") facts.flags.state = InitialState::kExisting;
    if (word == "heal") facts.flags.heals = true;
    if (word == "force") facts.flags.forces_new_cluster = true;
    if (word == "recover") facts.directory.recover_request.emplace();
    if (word == "late") facts.waited_ms = kMajorityPatienceMs;
    if (word == "backup") facts.backups = std::vector<std::string>{"history 1"};
    if (word == "unlistable") facts.backups = Status(Code::kIoError, "it is down");
  }
  return facts;
}

std::string Decided(const Facts& facts) {
  const std::string name(ActionName(Decide(facts).action));
  return name == "bootstrap" ? "found" : name.substr(0, name.find("-recovery"));
}

struct Row {
  const char* directory;
  const char* flags;
  const char* actions;
};

// clang-format off
constexpr char kColumns[] =         "silent empty  minority ours    awaits  stranger twin   twin-awaits twin-told recovered";
constexpr Row kRows[] = {
    {"empty",    "",                "wait   found  refuse   refuse  join    refuse   refuse join        join      wait"},
    {"empty",    "backup",          "wait   found  refuse   refuse  join    refuse   refuse join        join      wait"},
    {"empty",    "heal",            "wait   found  wait     heal    join    refuse   heal   join        join      heal"},
    {"empty",    "existing",        "wait   wait   wait     refuse  join    refuse   refuse join        join      refuse"},
    {"empty",    "existing late",   "refuse refuse refuse   refuse  join    refuse   refuse join        join      refuse"},
    {"empty",    "auto late",       "wait   found  wait     refuse  join    wait     refuse join        join      wait"},
    {"empty",    "auto heal backup","wait   wait   wait     heal    join    wait     heal   join        join      heal"},
    {"empty",    "auto unlistable", "wait   wait   wait     refuse  join    wait     refuse join        join      wait"},
    {"empty",    "force",           "refuse refuse refuse   refuse  refuse  refuse   refuse refuse      refuse    refuse"},
    {"lost",     "",                "refuse refuse refuse   refuse  join    refuse   refuse join        join      refuse"},
    {"lost",     "heal",            "wait   wait   wait     heal    join    refuse   heal   join        join      heal"},
    {"broken",   "",                "refuse refuse refuse   refuse  join    refuse   refuse refuse      join      refuse"},
    {"broken",   "heal",            "wait   wait   wait     heal    join    refuse   wait   wait        join      heal"},
    {"broken",   "heal late",       "refuse refuse refuse   heal    join    refuse   wait   wait        join      heal"},
    {"damaged",  "",                "open   open   open     open    join    open     open   open        join      open"},
    {"damaged",  "heal",            "open   open   open     heal    join    open     open   open        join      heal"},
    {"sound",    "auto heal backup","open   open   open     open    open    open     open   open        open      open"},
    {"sound",    "force",           "force  force  force    refuse  refuse  refuse   force  force       force     refuse"},
    {"sound",    "recover",         "force  force  force    decline decline decline  force  force       force     decline"},
    {"given-up", "",                "open   open   open     open    open    open     open   open        join      open"},
    {"removed",  "",                "refuse refuse refuse   refuse  join    refuse   refuse join        join      refuse"},
    {"removed",  "auto late",       "wait   wait   wait     wait    join    wait     wait   join        join      wait"},
    {"left-out", "",                "refuse refuse refuse   open    open    open     refuse refuse      join      refuse"},
    {"left-out", "auto heal late",  "wait   wait   wait     open    open    open     wait   wait        join      heal"},
    {"went-on",  "heal",            "wait   wait   wait     open    open    open     wait   wait        join      open"},
    {"etcd",     "heal",            "convert convert convert convert convert convert convert convert    convert   convert"},
    {"unusable", "heal",            "refuse refuse refuse   refuse  refuse  refuse   refuse refuse      refuse    refuse"},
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

void CheckRules(const std::string& directory, const std::string& flags, const std::string& second,
                const std::string& third) {
  Facts facts = Make(directory, flags, second);
  facts.peers = {Other(2, second), Other(3, third)};
  const Decision decision = Decide(facts);
  const Action action = decision.action;
  bool is_allowed =
      !decision.why.empty() && (action != Action::kRefuse || decision.code != Code::kOk);
  if (action == Action::kBootstrap) {
    is_allowed &= directory == "empty" && second == "empty" && third == "empty";
  }
  if (action == Action::kOpen || action == Action::kForce) is_allowed &= facts.directory.opens();
  if (action == Action::kHeal) is_allowed &= facts.flags.heals;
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

TEST(Decide, AClusterThatOutlivedARecoveryByAnOlderVersionStaysAfterLosingItsMajority) {
  Peer survivor = Other(2, "recovered");
  survivor.standing = Standing{.history = {HistoryId(), ClusterId(8)}, .knows_histories = false};
  Facts facts = Make("went-on", "heal", "silent");
  facts.peers = {survivor};
  facts.now_ms = 2 * kRecoveredMs;
  EXPECT_EQ(Decided(facts), "heal");
  facts.directory.standing.met_recovery_ms = kRecoveredMs;
  EXPECT_EQ(Decided(facts), "open");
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

}  // namespace
}  // namespace raftkv::start
