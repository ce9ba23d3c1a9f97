// raftkv-dump replay.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/formats/moment.h"
#include "common/identity.h"
#include "common/source_path.h"
#include "store/records/calendar.h"
#include "store/snapshot/restore.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/dump/dump_fixture.h"
#include "tools/dump/new_node.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using testing::HasSubstr;

class DumpReplayTest : public DumpTest {
 protected:
  // The entries of MakeNode, applied one by one to another node: what it holds after each.
  struct State {
    std::map<std::string, std::string> keys;
    int64_t revision = 0;
    uint32_t hash = 0;
  };
  std::vector<State> Model() {
    const std::vector<Entry> entries = Entries();
    Node node(temp_.path() + "/model");
    std::vector<State> states(1);
    for (const Entry& entry : entries) {
      node.Apply({entry});
      states.push_back(
          {KeysOf(*node.kv()), node.kv()->revision(), node.kv()->HashAt(0, nullptr).value().hash});
    }
    return states;
  }

  ProgramResult Replay(const std::string& to, const std::string& out,
                       std::vector<std::string> more = {}) {
    std::vector<std::string> arguments = {
        "replay", "--to", to, "--out", temp_.path() + "/" + out, "--name", "fresh", "-o", "json"};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return Dump(arguments);
  }

  void ExpectState(const std::string& out, const State& expected) {
    NewNode node(temp_.path() + "/" + out);
    EXPECT_EQ(node.Keys(), expected.keys);
    EXPECT_EQ(node.kv()->revision(), expected.revision);
    EXPECT_EQ(node.kv()->HashAt(0, nullptr).value().hash, expected.hash);
  }

  // What the node holds now, as a backup.
  std::string BackUp(const std::string& name) {
    const std::string checkpoint = temp_.path() + "/" + name + ".checkpoint";
    EXPECT_TRUE(node_->engine()->MakeCheckpoint(checkpoint).ok());
    store::EngineOptions options;
    options.path = checkpoint;
    auto source =
        store::SnapshotSource::Open(store::Engine::OpenReadOnly(options).value(), {}, 7).value();
    const std::string path = temp_.path() + "/" + name;
    std::ofstream out(path, std::ios::binary);
    EXPECT_TRUE(store::WriteSnapshotFile(source.get(), [&](std::string_view bytes) {
                  out << bytes;
                  return Status::Ok();
                }).ok());
    return path;
  }
};

// Puts "1", "2" and "3" into "a", at 3, 10 and 20 ms after kTimeMs by the cluster's clock.
// The wall clock is an hour ahead of that. Only the first value is flushed.
class DumpAtTest : public DumpReplayTest {
 protected:
  static constexpr int64_t kWallMs = kTimeMs + 3'600'000;

  DumpAtTest() {
    etcdserverpb::Member leader;
    leader.set_id(0xa1);
    leader.set_clock_note(store::EncodeClockNote({kWallMs - kTimeMs, 1, Index()}));
    std::vector<Entry> entries = {
        Noop(1, 1), CommandEntry(2, 1, store::CommandType::kMemberAttributes, leader)};
    for (const uint64_t index : {3, 10, 20}) {
      while (entries.size() + 1 < index) entries.push_back(Noop(entries.size() + 1, 1));
      entries.push_back(Put(index, 1, "a", std::to_string(index / 10 + 1)));
    }
    node_ = std::make_unique<Node>(directory_);
    node_->Append(entries, {Term(1), NodeId(0xa1), Index(10)});
    node_->Apply({entries.begin(), entries.begin() + 3});
    node_->FlushKv();
    node_->Apply({entries.begin() + 3, entries.end()});
  }

  static std::string At(int64_t ms) { return FormatMomentInUtc(kWallMs + ms); }

  ProgramResult Run(const std::string& input, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin() + 1, input);
    arguments.insert(arguments.end(), {"-o", "jsonl"});
    return RunProgram(BuildPath("bin/raftkv-dump"), arguments, temp_.path());
  }

  static std::vector<int64_t> Field(const ProgramResult& result, const std::string& type,
                                    const std::string& field) {
    EXPECT_EQ(result.exit_code, kExitFine) << result.out << result.err;
    std::vector<int64_t> values;
    for (const json& record : Lines(result.out)) {
      if (record["type"] == type) values.push_back(record.value(field, int64_t{0}));
    }
    return values;
  }

  const std::string out_ = temp_.path() + "/out";
};

TEST_F(DumpAtTest, ATimeMeansTheSameInADirectoryAndInItsBackup) {
  using testing::ElementsAre;
  const std::string backup = BackUp("backup");
  Crash();
  for (const std::string& input : {directory_, backup}) {
    SCOPED_TRACE(input);
    EXPECT_THAT(Field(Run(input, {"keys", "--at", At(9)}), "key", "mod_revision"), ElementsAre(2));
    EXPECT_THAT(Field(Run(input, {"keys", "--at", At(10)}), "key", "mod_revision"), ElementsAre(3));
    EXPECT_THAT(Field(Run(input, {"export", "--to", "time:" + At(19), "--out", out_}), "exported",
                      "revision"),
                ElementsAre(3));
    EXPECT_THAT(Field(Run(input, {"history", "a"}), "version", "time_ms"),
                ElementsAre(kWallMs + 3, kWallMs + 10, kWallMs + 20));
    EXPECT_THAT(Field(Run(input, {"history", "a", "--at", At(19)}), "version", "revision"),
                ElementsAre(2, 3));
  }
}

TEST_F(DumpAtTest, EntriesThatAreOnlyInTheLogCount) {
  Crash();
  const auto before = Snapshot(directory_);
  const ProgramResult uncertain = Dump({"keys", "--at", "now"});
  EXPECT_EQ(uncertain.exit_code, kExitCouldNotRun);
  EXPECT_THAT(uncertain.err, HasSubstr("--through last"));
  EXPECT_THAT(Dump({"keys", "--at", "now", "--through", "last"}).out, HasSubstr("mod 4"));
  const ProgramResult replayed = Dump({"replay", "--at", At(15), "--out", out_});
  ASSERT_EQ(replayed.exit_code, kExitFine) << replayed.err;
  EXPECT_THAT(replayed.err, HasSubstr("is revision 3, made " + FormatMoment(kWallMs + 10)));
  EXPECT_EQ(NewNode(out_).Keys().at("a"), "2");
  EXPECT_THAT(Dump({"history", "a"}).out, HasSubstr("  at " + FormatMoment(kWallMs + 20)));
  EXPECT_THAT(Dump({"log"}).out, HasSubstr("clock offset 3600000 ms after revision 1"));
  EXPECT_EQ(Snapshot(directory_), before);
}

TEST_F(DumpAtTest, ARunningNodeAnswersOnlyForWhatItHasFlushed) {
  const ProgramResult early = Dump({"keys", "--live", "--at", At(15)});
  EXPECT_EQ(early.exit_code, kExitCouldNotRun);
  EXPECT_THAT(early.err, HasSubstr("ask the node"));
  node_->FlushKv();
  EXPECT_THAT(Dump({"keys", "--live", "--at", At(15)}).out, HasSubstr("mod 3"));
}

TEST_F(DumpAtTest, TheLogLeadsToATimeThatIsCompacted) {
  node_->Append({Compact(21, 1, 4)}, {Term(1), NodeId(0xa1), Index(21)});
  Crash();
  const ProgramResult keys = Dump({"keys", "--at", At(15)});
  EXPECT_EQ(keys.exit_code, kExitCouldNotRun);
  EXPECT_THAT(keys.err, HasSubstr("compacted"));
  const ProgramResult replayed = Dump({"replay", "--at", At(15), "--out", out_});
  ASSERT_EQ(replayed.exit_code, kExitFine) << replayed.err;
  EXPECT_EQ(NewNode(out_).Keys().at("a"), "2");
}

TEST_F(DumpAtTest, EachFlagTakesARevisionOrATime) {
  Crash();
  for (const std::string& point : {std::string("revision:3"), At(15), "time:" + At(15)}) {
    EXPECT_THAT(Dump({"keys", "--at", point}).out, HasSubstr("mod 3")) << point;
    for (const char* flag : {"--at", "--to"}) {
      const ProgramResult history = Dump({"history", "a", flag, point, "-o", "jsonl"});
      EXPECT_EQ(history.out, Dump({"history", "a", "--to", "revision:3", "-o", "jsonl"}).out)
          << point;
      EXPECT_EQ(history.exit_code, kExitFine) << history.err;
    }
  }
}

TEST_F(DumpAtTest, BadTimesAreRefused) {
  Crash();
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"keys", "--at", "1M"}, "is no time"},
      {{"keys", "--at", ""}, "is no time"},
      {{"keys", "--at", "now", "--revision", "2"}, "excludes"},
      {{"history", "a", "--at", "2999-01-01 00:00"}, "in the future"},
      {{"export", "--out", out_, "--at", "now", "--to", "last"}, "--to"},
      {{"export", "--out", out_, "--rev", "2", "--to", "last"}, "excludes"},
      {{"export", "--out", out_, "--rev", ""}, "--revision"},
      {{"replay", "--out", out_}, "--to is required"}};
  for (const auto& [arguments, message] : cases) {
    const ProgramResult result = Dump(arguments);
    EXPECT_EQ(result.exit_code, kExitCouldNotRun) << message;
    EXPECT_THAT(result.err, HasSubstr(message));
  }
}

TEST_F(DumpReplayTest, WithoutANoteOfTheClockThereAreNoTimes) {
  MakeNode();
  Crash();
  const ProgramResult result = Dump({"keys", "--at", "now"});
  EXPECT_EQ(result.exit_code, kExitCouldNotRun);
  EXPECT_THAT(result.err, HasSubstr("give a revision instead"));
  EXPECT_FALSE(Lines(Dump({"history", "a", "-o", "jsonl"}).out).at(1).contains("time_ms"));
}

TEST_F(DumpReplayTest, EveryPointOfALogThatBeginsAtOne) {
  MakeNode();
  Crash();
  const std::vector<State> states = Model();
  const auto before = Snapshot(directory_);
  for (size_t index = 1; index < states.size(); ++index) {
    const std::string out = "at-" + std::to_string(index);
    const ProgramResult result =
        Replay("index:" + std::to_string(index), out, {"--no-bump-revision"});
    ASSERT_EQ(result.exit_code, kExitFine) << index << result.out << result.err;
    // What was flushed is of index 5.
    EXPECT_EQ(json::parse(result.out)["base"], index < 5 ? "an empty store" : "the stored state");
    ExpectState(out, states[index]);
  }
  EXPECT_EQ(Snapshot(directory_), before);
}

TEST_F(DumpReplayTest, EveryRevision) {
  MakeNode();
  Crash();
  const std::vector<State> states = Model();
  for (size_t index = 1; index < states.size(); ++index) {
    if (states[index].revision == states[index - 1].revision || index == 1) continue;
    const int64_t revision = states[index].revision;
    const std::string out = "revision-" + std::to_string(revision);
    const ProgramResult result =
        Replay("revision:" + std::to_string(revision), out, {"--no-bump-revision"});
    ASSERT_EQ(result.exit_code, kExitFine) << revision << result.out << result.err;
    EXPECT_EQ(json::parse(result.out)["index"], index);
    ExpectState(out, states[index]);
  }
}

TEST_F(DumpReplayTest, TheResultIsANodeOfANewCluster) {
  MakeNode();
  Crash();
  const ProgramResult result =
      Replay("last", "out",
             {"--initial-cluster", "fresh=http://127.0.0.1:2380,other=http://127.0.0.1:2381",
              "--initial-cluster-token", "token"});
  ASSERT_EQ(result.exit_code, kExitFine) << result.out << result.err;
  NewNode node(temp_.path() + "/out");
  EXPECT_EQ(node.identity().cluster, DeriveClusterId("token", {"fresh", "other"}));
  EXPECT_EQ(node.identity().node, DeriveNodeId("token", "fresh"));
  EXPECT_EQ(node.log().membership.voters.size(), 2u);
  EXPECT_EQ(node.kv()->revision(), 7 + store::kRevisionBump);
  const json report = json::parse(result.out);
  EXPECT_EQ(report["new_revision"], node.kv()->revision());
  // Eight entries were known to be committed.
  EXPECT_EQ(report["beyond_commit"], 1);
  EXPECT_EQ(json::parse(Replay("commit", "committed").out)["index"], 8);
}

TEST_F(DumpReplayTest, WhereTheLogWasCutABackupIsNeeded) {
  MakeNode();
  const std::string at_9 = BackUp("at-9");
  node_->FlushAll();
  node_->Cut(4, 1);
  Crash();
  const ProgramResult without = Replay("index:7", "without");
  EXPECT_EQ(without.exit_code, kExitCouldNotRun);
  EXPECT_THAT(without.err, HasSubstr("the stored state is of index 9, revision 7"));
  EXPECT_THAT(without.err, HasSubstr("the log, which was cut, begins at index 5"));
  EXPECT_THAT(without.err, HasSubstr("--from-snapshot"));
  EXPECT_FALSE(fs::exists(temp_.path() + "/without"));
  const ProgramResult late = Replay("index:7", "late", {"--from-snapshot", at_9});
  EXPECT_EQ(late.exit_code, kExitCouldNotRun);
  EXPECT_THAT(late.err, HasSubstr("that is after the target"));

  const std::vector<State> states = Model();
  const std::vector<Entry> entries = Entries();
  const auto backup_at = [&](size_t index) {
    node_ = std::make_unique<Node>(temp_.path() + "/to-" + std::to_string(index));
    node_->Apply({entries.begin(), entries.begin() + static_cast<std::ptrdiff_t>(index)});
    std::string path = BackUp("at-" + std::to_string(index));
    Crash();
    return path;
  };
  const std::string at_5 = backup_at(5);
  const ProgramResult good =
      Replay("index:7", "good", {"--from-snapshot", at_5, "--no-bump-revision"});
  ASSERT_EQ(good.exit_code, kExitFine) << good.out << good.err;
  ExpectState("good", states[7]);
  const ProgramResult early = Replay("index:7", "early", {"--from-snapshot", backup_at(3)});
  EXPECT_EQ(early.exit_code, kExitCouldNotRun);
  EXPECT_THAT(early.err, HasSubstr("does not join it"));
}

TEST_F(DumpReplayTest, ABackupOfAnotherHistoryIsRefused) {
  MakeNode();
  Crash();
  node_ = std::make_unique<Node>(temp_.path() + "/other");
  node_->Apply({Noop(1, 1), Noop(2, 1), Noop(3, 1), Put(4, 3, "k", "of term 3")});
  const std::string backup = BackUp("other.snap");
  Crash();
  const ProgramResult result = Replay("index:7", "out", {"--from-snapshot", backup});
  EXPECT_EQ(result.exit_code, kExitCouldNotRun);
  EXPECT_THAT(result.err, HasSubstr("of another history"));
}

TEST_F(DumpReplayTest, WhatCanNotBeHad) {
  MakeNode();
  Crash();
  for (const auto& [to, what] : std::map<std::string, std::string>{
           {"7", "is ambiguous"},
           {"revision:0", "revisions begin at 1"},
           {"index:", "is no index"},
           {"index:0", "is no index"},
           {"revision:x", "is no time"},
           {"index:10", "the log ends at index 9"},
           {"revision:8", "the log ends at index 9, which made revision 7"}}) {
    const ProgramResult result = Replay(to, "out");
    EXPECT_EQ(result.exit_code, kExitCouldNotRun) << to;
    EXPECT_THAT(result.err, HasSubstr(what));
    EXPECT_FALSE(fs::exists(temp_.path() + "/out")) << to;
  }
  fs::create_directories(temp_.path() + "/there/something");
  EXPECT_EQ(Replay("last", "there").exit_code, kExitCouldNotRun);
  EXPECT_EQ(Replay("last", "n1/inside").exit_code, kExitCouldNotRun);
}

}  // namespace
}  // namespace raftkv::tools::dump
